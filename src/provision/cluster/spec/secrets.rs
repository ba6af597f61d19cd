//! Reads the folder whose path is in the variable `mesoform_secrets`. Apps can refer to its files,
//! and hosts with schedulers get a copy.

use super::paths::resolve_path;
use super::reader::Reader;
use mesoform_identity::{Secret, read_secret_up_to};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

const SECRETS: &str = "mesoform_secrets";
/// Size limit in bytes. Schedulers refuse larger secrets.
const MAX_SIZE: u64 = 256 * 1024;
/// Maximum number of secrets. There is a limit since all files are sent to a host in one request.
const MAX_FILES: usize = 1000;
/// Maximum depth of subfolders.
const MAX_DEPTH: usize = 8;

/// A folder with secrets on the operator's machine.
#[derive(Debug, Clone)]
pub struct SecretsFolder {
    pub path: PathBuf,
    /// By path relative to the folder.
    pub files: BTreeMap<String, Secret>,
}

/// Reads all files in the folder with secrets. Its path may be relative to `folder`, the
/// inventory's folder.
pub(super) fn read(reader: &mut Reader, folder: &Path) -> Option<SecretsFolder> {
    let var = reader.get(SECRETS)?;
    let Some(text) = var.as_text().filter(|text| !text.trim().is_empty()) else {
        let cause = format!("{SECRETS} is {}", var.value);
        reader.spec_errors.add(&var.origin, cause, "set it to a folder with one file per secret");
        return None;
    };
    // Make the path absolute, since services of a local cluster run in other folders.
    let path = resolve_path(text.trim(), folder);
    let path = std::path::absolute(&path).unwrap_or(path);
    let mut found = SecretsReader { files: BTreeMap::new(), errors: Vec::new() };
    found.read_folder(&path, "", 0);
    if found.files.len() > MAX_FILES {
        let cause = format!("{} has more than {MAX_FILES} files", path.display());
        found.errors.push((cause, "keep only files that apps refer to"));
    }
    for (cause, remedy) in found.errors {
        reader.spec_errors.add(&var.origin, cause, remedy);
    }
    Some(SecretsFolder { path, files: found.files })
}

struct SecretsReader {
    files: BTreeMap<String, Secret>,
    /// Each error's cause and suggested fix.
    errors: Vec<(String, &'static str)>,
}

impl SecretsReader {
    /// Reads the files in a folder and its subfolders, except for hidden ones, such as
    /// `.gitignore`.
    fn read_folder(&mut self, path: &Path, prefix: &str, depth: usize) {
        let entries = match fs::read_dir(path) {
            Ok(entries) => entries,
            Err(error) => {
                let cause = format!("{}: {error}", path.display());
                return self.errors.push((cause, "use a readable folder"));
            }
        };
        for entry in entries.flatten() {
            // Stop early. `read` reports the errors.
            if self.files.len() + self.errors.len() > MAX_FILES {
                return;
            }
            let path = entry.path();
            let Some(name) = entry.file_name().to_str().map(str::to_owned) else {
                let cause = format!("{}: its name is not UTF-8", path.display());
                self.errors.push((cause, "rename it"));
                continue;
            };
            if name.starts_with('.') {
                continue;
            }
            let name = if prefix.is_empty() { name } else { format!("{prefix}/{name}") };
            match path.is_dir() {
                true if depth < MAX_DEPTH => self.read_folder(&path, &name, depth + 1),
                true => {
                    let cause = format!("{} is more than {MAX_DEPTH} folders deep", path.display());
                    self.errors.push((cause, "move it to a higher folder"));
                }
                false => self.read_file(&path, name),
            }
        }
    }

    fn read_file(&mut self, path: &Path, name: String) {
        match read_secret_up_to(path, MAX_SIZE) {
            Ok(secret) => drop(self.files.insert(name, secret)),
            Err(error) => self.errors.push((error.to_string(), "")),
        }
    }
}
