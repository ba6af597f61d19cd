//! An entry of `sources`.

use super::entries::{self, FOLDER, NAMES};
use super::files::RepositoryFiles;
use super::key::{Key, TRUSTED_FOLDER};
use crate::document_error::ErrorCollector;
use crate::fields::Fields;
use crate::modules::placeholders::{self, Values};
use crate::yaml::Entry;
use crate::{Action, Command, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Resolves shortcuts.
pub const ADD_PROGRAM: &str = "add-apt-repository";
const ADD_TIMEOUT: Duration = Duration::from_secs(600);
/// Keys in this folder are valid only for the sources that name them.
const KEY_FILE_FOLDER: &str = "/etc/apt/cloud-init.gpg.d";
/// The default of `add_apt_repo_match`, which documents often repeat.
const SHORTCUT_PATTERN: &str = r"^[\w-]+:\w";

pub struct Source {
    location: String,
    filename: String,
    /// Entries for the file.
    text: Option<String>,
    /// For example `ppa:owner/name`.
    shortcut: Option<String>,
    key: Option<Key>,
    appends: bool,
}

impl Source {
    pub fn read_all(apt: &mut Fields<'_>) -> Vec<Self> {
        if apt.text("add_apt_repo_match").is_some_and(|pattern| pattern != SHORTCUT_PATTERN) {
            apt.unsupported(
                "add_apt_repo_match",
                "remove it; add-apt-repository gets sources such as ppa:OWNER/NAME",
            );
        }
        apt.entries_of("sources").iter().filter_map(|entry| Self::read(entry, apt.errors)).collect()
    }

    fn read(entry: &Entry, errors: &ErrorCollector) -> Option<Self> {
        let location = format!("apt: sources: {}", entry.key);
        let mut fields = Fields::of(&entry.node, location.as_str(), errors)?;
        let key = Key::read(&mut fields);
        let mut text = fields.text("source");
        if fields.node("source").is_none() && key.is_none() {
            errors.add(entry.line, format!("{location} has no effect"), "add source, key or keyid");
        }
        let shortcut = text.take_if(|text| is_shortcut(text.trim()));
        if let Some(text) = &text {
            let names: Vec<_> = NAMES.into_iter().chain(key.as_ref().map(|_| "KEY_FILE")).collect();
            entries::check(&fields, "source", text, &names);
        }
        let filename = fields.text("filename").unwrap_or_else(|| entry.key.clone());
        if (text.is_some() || key.is_some()) && !is_filename(&filename) {
            let remedy =
                "set filename to a name of letters, digits and -_., or to an absolute path";
            fields.invalid(
                "filename",
                &format!("{filename:?} is not a file that apt reads"),
                remedy,
            );
        }
        let appends = fields.flag("append").unwrap_or(true);
        fields.finish();
        Some(Self { location, filename, text, shortcut, key, appends })
    }

    /// # Errors
    /// The key cannot be downloaded, or the host has no value for a placeholder.
    pub fn add_to(&self, files: &mut RepositoryFiles<'_>, values: &Values) -> Result<()> {
        let mut values = values.clone();
        if let Some(key) = &self.key {
            let path = self.key_path();
            files.add_key(Path::new(&path), key)?;
            values.insert("KEY_FILE", path);
        }
        let Some(text) = &self.text else { return Ok(()) };
        let text = entries::render(&self.location, text, &values)? + "\n";
        let path = self.list_path(&text);
        if !self.appends {
            files.replace(path.clone(), String::new());
        }
        files.append(path, text);
        Ok(())
    }

    /// The command that adds the shortcut.
    ///
    /// # Errors
    /// The host has no value for a placeholder.
    pub fn command(&self, values: &Values) -> Result<Option<Action>> {
        let Some(shortcut) = &self.shortcut else { return Ok(None) };
        let shortcut = entries::render(&self.location, shortcut.trim(), values)?;
        let command =
            Command::new(ChangeKind::Create, ResourceKind::Package, format!("source {shortcut}"));
        let command = command.program(ADD_PROGRAM, &["--yes", "--no-update", &shortcut]);
        Ok(Some(Action::Run(command.with_env("LC_ALL", "C.UTF-8").with_timeout(ADD_TIMEOUT))))
    }

    fn key_path(&self) -> String {
        let names = placeholders::names(self.text.as_deref().unwrap_or_default());
        let folder = if names.iter().any(|name| name == "KEY_FILE") {
            KEY_FILE_FOLDER
        } else {
            TRUSTED_FOLDER
        };
        format!(
            "{folder}/{}.gpg",
            Path::new(&self.filename).file_stem().unwrap_or_default().display()
        )
    }

    /// apt takes the format of a file from its extension.
    fn list_path(&self, text: &str) -> PathBuf {
        let name = self.filename.strip_suffix(".list").unwrap_or(&self.filename);
        Path::new(FOLDER).join(match entries::is_deb822(text) {
            true => format!("{}.sources", name.strip_suffix(".sources").unwrap_or(name)),
            false => format!("{name}.list"),
        })
    }
}

fn is_shortcut(text: &str) -> bool {
    let is_word = |part: &str| {
        part.starts_with(|c: char| c.is_ascii_alphanumeric()) && !part.contains(char::is_whitespace)
    };
    text.split_once(':').is_some_and(|(kind, name)| is_word(kind) && is_word(name))
}

fn is_filename(text: &str) -> bool {
    let is_name = |name: &str| {
        !name.is_empty()
            && !name.starts_with('.')
            && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.:".contains(c))
    };
    text.strip_prefix('/').map_or(is_name(text), |path| path.split('/').all(is_name))
}
