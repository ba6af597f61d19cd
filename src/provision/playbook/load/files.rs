//! Finds and reads the files of playbooks.

use super::Loader;
use crate::paths::expanded;
use crate::yaml::{Document, Node, Yaml, document};
use crate::{PlaybookError, SourceLocation};
use mesoform_inventory::decode_text;
use mesoform_inventory::vault::is_encrypted;
use mesoform_value::text::from_bytes;
use serde_json::{Map, Value};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Maximum size in bytes of a file that is read as YAML.
const MAX_FILE_SIZE: u64 = 64 * 1024 * 1024;

/// Extensions of files with variables or tasks, by priority.
const EXTENSIONS: [&str; 4] = ["", ".yml", ".yaml", ".json"];

impl Loader<'_> {
    /// Reads a file as YAML. `None` if it is empty or has errors.
    pub(super) fn read_file(&mut self, path: &Path) -> Option<Node> {
        let read_error = |cause: String| PlaybookError::Read { file: path.to_owned(), cause };
        let bytes = match std::fs::metadata(path) {
            Ok(found) if found.len() > MAX_FILE_SIZE => Err("it is larger than 64 MiB".to_owned()),
            _ => std::fs::read(path).map_err(|error| error.to_string()),
        };
        let not_text = || "it is not UTF-8 or UTF-16 text; save it as UTF-8".to_owned();
        let text = bytes.and_then(|bytes| decode_text(&bytes).ok_or_else(not_text));
        let text = text.and_then(|text| match is_encrypted(&text) {
            true => self.options.secrets.decrypt(&text),
            false => Ok(text),
        });
        let file: Arc<Path> = path.into();
        match text.map_err(read_error).and_then(|text| document(&text, &file)) {
            Ok(found) => {
                let Document { top: mut node, warnings } = found?;
                // Values that no Vault password decrypts cause an error only when they are used.
                let decrypt = |text: &str| {
                    Some(from_bytes(&self.options.secrets.decrypt_value(text)?).into_owned())
                };
                node.decrypt(&decrypt);
                // At the top level of a file, strings are not bare Jinja2 expressions.
                let is_code = false;
                self.find_old_filters(&node, is_code);
                self.find_plugins(&node, is_code);
                self.find_decimal_modes(&node);
                warnings.into_iter().for_each(|warning| self.warn_once(warning));
                Some(node)
            }
            Err(error) => {
                self.errors.push(error);
                None
            }
        }
    }

    /// Reads a file of variables.
    pub(super) fn read_vars(&mut self, path: &Path) -> Map<String, Value> {
        let Some(node) = self.read_file(path) else { return Map::new() };
        for entry in node.entries().unwrap_or_default() {
            self.check_variable_name(&entry.key, &entry.location);
        }
        match node.yaml {
            Yaml::Map(_) => node.value().as_object().cloned().unwrap_or_default(),
            _ if node.is_null() => Map::new(),
            _ => {
                self.report_wrong_type(&node, "a file of variables", "a mapping");
                Map::new()
            }
        }
    }

    /// The path of the file in the first of these folders that contains it. Reports an error if there is none.
    pub(super) fn find(
        &mut self,
        name: &str,
        folders: &[PathBuf],
        location: &SourceLocation,
    ) -> Option<PathBuf> {
        match search(name, folders) {
            Ok(path) => Some(path),
            Err(tried) => {
                let (location, what) = (location.clone(), format!("'{name}'"));
                self.errors.push(PlaybookError::NotFound { location, what, tried });
                None
            }
        }
    }

    /// The folders with collections, by priority.
    pub(super) fn collection_folders(&self, playbook_dir: &Path) -> Vec<PathBuf> {
        let mut folders = vec![playbook_dir.join("collections")];
        folders.extend(self.options.collections_path.iter().cloned());
        folders
            .extend([expanded("~/.ansible/collections"), "/usr/share/ansible/collections".into()]);
        // A playbook of a collection also finds the collections beside its own.
        let own = playbook_dir.ancestors().find(|folder| folder.ends_with("ansible_collections"));
        folders
            .iter()
            .map(|folder| folder.join("ansible_collections"))
            .chain(own.map(Path::to_owned))
            .collect()
    }
}

/// The path of the file in the first of these folders that contains it.
///
/// # Errors
/// No folder contains the file. The error lists the paths that were tried.
pub fn search(name: &str, folders: &[PathBuf]) -> Result<PathBuf, Vec<PathBuf>> {
    let mut tried: Vec<PathBuf> =
        folders.iter().map(|folder| folder.join(expanded(name))).collect();
    match tried.iter().position(|path| path.is_file()) {
        Some(found) => Ok(tried.swap_remove(found)),
        None => {
            tried.dedup();
            Err(tried)
        }
    }
}

/// The file that a role has for a name such as `main`, for example `main.yml`.
pub fn role_file(folder: &Path, name: &str) -> Option<PathBuf> {
    role_paths(folder, name).find(|path| path.is_file())
}

/// The files with variables that a role has for a name such as `main`: `main.yml`, or all files in the folder `main`.
pub fn role_vars_files(folder: &Path, name: &str) -> Vec<PathBuf> {
    let found = role_paths(folder, name).find(|path| path.is_file() || path.is_dir());
    let is_wanted = |path: &Path| {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let extension = path.extension().and_then(|extension| extension.to_str());
        let is_temporary = name.starts_with('.') || name.ends_with('~');
        !is_temporary && matches!(extension, None | Some("yml" | "yaml" | "json"))
    };
    match found {
        Some(path) if path.is_dir() => files_below(&path, usize::MAX, &is_wanted),
        path => path.into_iter().collect(),
    }
}

/// The paths that a file or folder of a role can have, by priority.
fn role_paths(folder: &Path, name: &str) -> impl Iterator<Item = PathBuf> {
    let mut extensions = EXTENSIONS;
    if name == "main" {
        // As in Ansible, `main.yml` has priority over `main`. Other names can contain their extension already.
        extensions.rotate_left(1);
    }
    extensions.into_iter().map(move |extension| folder.join(format!("{name}{extension}")))
}

/// Lists the files of a folder, sorted by name, and then those of its subfolders, up to `depth` levels.
pub fn files_below(folder: &Path, depth: usize, is_wanted: &dyn Fn(&Path) -> bool) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    let (folders, mut files): (Vec<_>, Vec<_>) = paths.into_iter().partition(|path| path.is_dir());
    files.retain(|path| path.is_file() && is_wanted(path));
    if depth > 1 {
        let below = |folder: &PathBuf| files_below(folder, depth - 1, is_wanted);
        files.extend(folders.iter().flat_map(below));
    }
    files
}

/// Reads a file of variables during the run.
///
/// # Errors
/// The file cannot be read, or is not a mapping.
pub fn read_vars(
    path: &Path,
    options: &super::LoadOptions,
) -> Result<Map<String, Value>, crate::PlaybookErrors> {
    let mut loader = Loader::new(options);
    let vars = loader.read_vars(path);
    loader.fail_on_errors().map(|()| vars)
}
