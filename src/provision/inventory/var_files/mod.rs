//! Reads the folders `group_vars` and `host_vars` beside inventories and playbooks.

mod find;
mod plugins;

pub use plugins::VarsPlugins;

use crate::diagnostics::Diagnostics;
use crate::draft::Draft;
use crate::hash_behaviour::HashBehaviour;
use crate::notice::NoticeKind;
use crate::source::read_text;
use crate::vault::{VaultPasswords, is_encrypted};
use crate::{InventoryErrorKind, Origin, Vars, yaml};
use find::Listing;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub(crate) const GROUP_VARS: &str = "group_vars";
pub(crate) const HOST_VARS: &str = "host_vars";

/// The variables from one folder's `group_vars` and `host_vars`, keyed by group or host name.
#[derive(Clone, Debug, Default)]
pub(crate) struct VarFiles {
    /// The folder that contains `group_vars` and `host_vars`.
    folder: PathBuf,
    /// The vars plugin that is asked in place of the files, with its name.
    plugin: Option<(Arc<dyn VarsPlugins>, String)>,
    groups: HashMap<String, Vars>,
    hosts: HashMap<String, Vars>,
}

impl VarFiles {
    /// Reads the files for all groups and hosts of the inventory.
    pub fn read(
        folder: &Path,
        draft: &Draft,
        vault: &VaultPasswords,
        diagnostics: &mut Diagnostics,
    ) -> Self {
        let groups = draft.groups.keys().map(String::as_str);
        let hosts = draft.hosts.keys().map(String::as_str);
        let behaviour = draft.hash_behaviour;
        Self {
            groups: read_all(&folder.join(GROUP_VARS), groups, behaviour, vault, diagnostics),
            hosts: read_all(&folder.join(HOST_VARS), hosts, behaviour, vault, diagnostics),
            folder: folder.to_owned(),
            plugin: None,
        }
    }

    /// Reads the files of groups that are new in the inventory.
    pub fn add_groups(
        &mut self,
        names: &[&str],
        hash_behaviour: HashBehaviour,
        vault: &VaultPasswords,
        diagnostics: &mut Diagnostics,
    ) {
        if self.plugin.is_some() {
            return self.ask_plugin(names, &[], diagnostics);
        }
        let (folder, names) = (self.folder.join(GROUP_VARS), names.iter().copied());
        self.groups.extend(read_all(&folder, names, hash_behaviour, vault, diagnostics));
    }

    /// Reads the files of a host that is new in the inventory.
    pub fn add_host(
        &mut self,
        name: &str,
        hash_behaviour: HashBehaviour,
        vault: &VaultPasswords,
        diagnostics: &mut Diagnostics,
    ) {
        if self.plugin.is_some() {
            return self.ask_plugin(&[], &[name], diagnostics);
        }
        let (folder, names) = (self.folder.join(HOST_VARS), std::iter::once(name));
        self.hosts.extend(read_all(&folder, names, hash_behaviour, vault, diagnostics));
    }

    pub fn of_group(&self, name: &str) -> Option<&Vars> {
        self.groups.get(name)
    }

    pub fn of_host(&self, name: &str) -> Option<&Vars> {
        self.hosts.get(name)
    }
}

/// Reads the files in `folder` for the groups or hosts `names`. Returns the variables by these names.
fn read_all<'a>(
    folder: &Path,
    names: impl Iterator<Item = &'a str>,
    hash_behaviour: HashBehaviour,
    vault: &VaultPasswords,
    diagnostics: &mut Diagnostics,
) -> HashMap<String, Vars> {
    let listing = match Listing::of(folder) {
        Ok(Some(listing)) => listing,
        Ok(None) => return HashMap::new(),
        Err(e) => {
            diagnostics.error(Origin::file(&folder.into()), InventoryErrorKind::Read(e));
            return HashMap::new();
        }
    };
    let mut found = HashMap::new();
    for name in names {
        let files = match listing.files_of(name) {
            Ok(files) => files,
            Err(errors) => {
                errors.into_iter().for_each(|e| diagnostics.error(e.origin, e.kind));
                continue;
            }
        };
        let owner = || format!("{}/{name}", folder.file_name().unwrap_or_default().display());
        let read = |file: &PathBuf| read_optional(file, owner(), vault, diagnostics);
        let files: Vec<Vars> = files.iter().map(read).collect();
        let vars = hash_behaviour.combined(&files);
        if !vars.is_empty() {
            found.insert(name.to_owned(), vars);
        }
    }
    found
}

/// Reads a file. If no password decrypts it, its variables are missing, which is only an error if
/// one of them is needed.
fn read_optional(
    path: &Path,
    owner: String,
    vault: &VaultPasswords,
    diagnostics: &mut Diagnostics,
) -> Vars {
    let origin = Origin::file(&path.into());
    let Some(text) = read_or_report(path, &origin, diagnostics) else { return Vars::new() };
    if !is_encrypted(&text) {
        return yaml::variables(&text, &origin, diagnostics);
    }
    match vault.decrypt(&text) {
        Ok(plaintext) => yaml::variables(&plaintext, &origin, diagnostics),
        Err(cause) => {
            diagnostics.notice(origin, NoticeKind::UndecryptableFile { owner, cause });
            Vars::new()
        }
    }
}

/// Reads the file of `-e @file`.
pub(crate) fn read_file(
    path: &Path,
    vault: &VaultPasswords,
    diagnostics: &mut Diagnostics,
) -> Vars {
    let origin = Origin::file(&path.into());
    let Some(text) = read_or_report(path, &origin, diagnostics) else { return Vars::new() };
    let plaintext = if is_encrypted(&text) { vault.decrypt(&text) } else { Ok(text) };
    match plaintext {
        Ok(plaintext) => yaml::variables(&plaintext, &origin, diagnostics),
        Err(cause) => {
            diagnostics.error(origin, InventoryErrorKind::Vault { cause });
            Vars::new()
        }
    }
}

fn read_or_report(path: &Path, origin: &Origin, diagnostics: &mut Diagnostics) -> Option<String> {
    let error_kind = match read_text(path).map(String::from_utf8) {
        Ok(Ok(text)) => return Some(text),
        Ok(Err(_)) => InventoryErrorKind::NotUtf8,
        Err(InventoryErrorKind::Read(e)) if e.kind() == std::io::ErrorKind::NotFound => {
            InventoryErrorKind::NoVarFile
        }
        Err(error_kind) => error_kind,
    };
    diagnostics.error(origin.clone(), error_kind);
    None
}
