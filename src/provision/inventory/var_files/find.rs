use crate::source::sorted_names;
use crate::{InventoryError, InventoryErrorKind, InventoryErrors, Origin};
use std::collections::HashSet;
use std::io;
use std::path::{Path, PathBuf};

/// Limit for nested folders in `group_vars/NAME/`.
const MAX_DEPTH: usize = 32;

const EXTENSIONS: [&str; 3] = ["yml", "yaml", "json"];

/// The file names in `group_vars` or `host_vars`. They are read once for all groups or hosts.
pub(super) struct Listing {
    folder: PathBuf,
    names: HashSet<String>,
}

impl Listing {
    /// Lists a folder. Returns `None` if it does not exist.
    pub fn of(folder: &Path) -> io::Result<Option<Self>> {
        if !folder.is_dir() {
            return Ok(None);
        }
        let mut names = HashSet::new();
        for entry in std::fs::read_dir(folder)? {
            names.extend(entry?.file_name().into_string());
        }
        Ok(Some(Self { folder: folder.to_owned(), names }))
    }

    /// Files for a group or host. Only the first match is used: `NAME` (folder or file), `.yml`,
    /// `.yaml`, `.json`.
    pub fn files_of(&self, name: &str) -> Result<Vec<PathBuf>, InventoryErrors> {
        let mut candidate = name.to_owned();
        for extension in ["", ".yml", ".yaml", ".json"] {
            candidate.truncate(name.len());
            candidate.push_str(extension);
            if !self.names.contains(&candidate) {
                continue;
            }
            let path = self.folder.join(&candidate);
            let Ok(found) = path.metadata() else { continue };
            if !found.is_dir() {
                return Ok(vec![path]);
            }
            let mut files = Vec::new();
            collect(&path, &mut files, 0)?;
            return Ok(files);
        }
        Ok(Vec::new())
    }
}

/// Collects all files in a folder and its subfolders, sorted, without hidden files and backups. As in Ansible, also
/// skips subfolders with an extension, and files whose extension is not in [`EXTENSIONS`].
fn collect(folder: &Path, files: &mut Vec<PathBuf>, depth: usize) -> Result<(), InventoryErrors> {
    let failed = |error_kind| -> InventoryErrors {
        InventoryError { origin: Origin::file(&folder.into()), kind: error_kind }.into()
    };
    if depth == MAX_DEPTH {
        return Err(failed(InventoryErrorKind::Nesting { limit: MAX_DEPTH }));
    }
    let names = sorted_names(folder).map_err(|e| failed(InventoryErrorKind::Read(e)))?;
    for name in names {
        let text = name.to_string_lossy();
        if text.starts_with('.') || text.ends_with('~') {
            continue;
        }
        let path = folder.join(&name);
        let extension = Path::new(&*text).extension().and_then(|extension| extension.to_str());
        if path.is_dir() {
            if extension.is_none() {
                collect(&path, files, depth + 1)?;
            }
        } else if path.is_file() && extension.is_none_or(|e| EXTENSIONS.contains(&e)) {
            files.push(path);
        }
    }
    Ok(())
}
