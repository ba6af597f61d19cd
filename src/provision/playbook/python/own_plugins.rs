//! The operator's own plugins: those beside playbooks, in roles, and in the folders of `ansible.cfg`.

use super::{PluginKind, Python, State};
use mesoform_inventory::{PluginSettings, VaultPasswords};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The files of plugins by kind, such as `action`, and by name.
#[derive(Default)]
pub(super) struct OwnPlugins {
    files: BTreeMap<&'static str, BTreeMap<String, PathBuf>>,
    folders: BTreeSet<(&'static str, PathBuf)>,
}

impl Python {
    /// Adds the configured folders of plugins, and the passwords for the files that plugins read.
    pub(crate) fn configure(&self, settings: &PluginSettings, vault: &VaultPasswords) {
        let mut state = self.lock();
        state.input.vault = vault.clone();
        settings.folders.iter().for_each(|(kind, folder)| state.add_plugins(kind, folder));
    }

    /// The files of one of [`PluginSettings::KINDS`], by the names of their plugins.
    pub(crate) fn own_plugins(&self, kind: &str) -> BTreeMap<String, PathBuf> {
        self.lock().own.files.get(kind).cloned().unwrap_or_default()
    }

    /// The filters, tests and lookups, with their files.
    pub(crate) fn own_template_plugins(&self) -> BTreeMap<(PluginKind, String), PathBuf> {
        let of_kind = |kind: PluginKind| {
            let files = self.own_plugins(&kind.to_string()).into_iter();
            files.map(move |(name, file)| ((kind, name), file))
        };
        [PluginKind::Filter, PluginKind::Test, PluginKind::Lookup]
            .into_iter()
            .flat_map(of_kind)
            .collect()
    }

    /// The file of the action plugin that a task with this action runs.
    pub(crate) fn own_action(&self, name: &str) -> Option<PathBuf> {
        let name = name.trim_start_matches("ansible.legacy.");
        // These actions of Ansible call another one.
        let called = match name.trim_start_matches("ansible.builtin.") {
            "shell" => "command",
            "template" => "copy",
            _ => name,
        };
        let state = self.lock();
        let files = state.own.files.get("action")?;
        files.get(name).or_else(|| files.get(called)).cloned()
    }
}

impl State {
    pub(super) fn add_plugins(&mut self, kind: &'static str, folder: &Path) {
        if !self.own.folders.insert((kind, folder.to_owned())) {
            return;
        }
        for file in std::fs::read_dir(folder).into_iter().flatten().flatten() {
            let names = match file.file_name().to_string_lossy().strip_suffix(".py") {
                None | Some("__init__") => continue,
                Some(_) if matches!(kind, "filter" | "test") => self.names_in(kind, &file.path()),
                Some(name) => vec![name.to_owned()],
            };
            let files = self.own.files.entry(kind).or_default();
            files.extend(names.into_iter().map(|name| (name, file.path())));
        }
    }

    /// The filters or tests of a file. If Python cannot load it, takes the quoted words after `def filters` or `def
    /// tests` in the source, since these methods return a dictionary by name.
    fn names_in(&mut self, kind: &str, file: &Path) -> Vec<String> {
        let query = json!({ "kind": kind, "path": file.display().to_string() });
        self.call("function_names", query).unwrap_or_else(|_| {
            let source = std::fs::read_to_string(file).unwrap_or_default();
            let (_, method) = source.split_once(&format!("def {kind}s(")).unwrap_or_default();
            let method = method.split("def ").next().unwrap_or_default();
            let is_name = |text: &&str| text.chars().all(|c| c.is_alphanumeric() || c == '_');
            let names = method.split(['\'', '"']).filter(|text| !text.is_empty()).filter(is_name);
            names.map(str::to_owned).collect()
        })
    }
}
