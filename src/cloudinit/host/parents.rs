//! Creates parent folders and resolves symlinks.

use super::{FileStatus, HostReader, PathKind};
use crate::{CloudInitError, Result};
use mesoform_apply::{OwnerIds, RootFs};
use std::path::{Path, PathBuf};

/// A longer chain of symlinks is treated as a loop.
const MAX_LINKS: usize = 16;

/// Creates the missing parent folders of `path`, owned by root and with mode 0755.
pub fn create_parents(tree: &RootFs, path: &Path) -> Result<()> {
    let missing: Vec<&Path> =
        path.ancestors().skip(1).take_while(|folder| !folder.exists()).collect();
    for folder in missing.into_iter().rev() {
        tree.create_folder(folder, 0o755, OwnerIds { uid: Some(0), gid: Some(0) })?;
    }
    Ok(())
}

/// Resolves the symlink `path`, so that a change replaces the target and not the symlink. Rejects
/// symlinks that root does not own, including those in parent folders, since other users could
/// redirect the access.
pub fn resolve_links(reader: &dyn HostReader, path: &Path) -> Result<PathBuf> {
    let mut path = path.to_owned();
    for _ in 0..MAX_LINKS {
        for folder in path.ancestors().skip(1) {
            // Only checks the owner: the kernel resolves symlinks in parent folders.
            link_target(reader, folder)?;
        }
        match link_target(reader, &path)? {
            None => return Ok(path),
            Some(target) => path = normalize(&path.parent().unwrap_or(Path::new("/")).join(target)),
        }
    }
    Err(CloudInitError::host(path.display().to_string(), "its links form a loop", "remove them"))
}

/// Target of a symlink, or `None` for other files.
fn link_target(reader: &dyn HostReader, path: &Path) -> Result<Option<PathBuf>> {
    let Some(FileStatus { kind: PathKind::Link(target), uid, .. }) = reader.status(path)? else {
        return Ok(None);
    };
    if uid == 0 {
        return Ok(Some(target));
    }
    let cause = "it is a link that root does not own";
    let remedy = "remove the link, or make root its owner";
    Err(CloudInitError::host(path.display().to_string(), cause, remedy))
}

/// Removes `.` and `..` like Python's `os.path.abspath`.
pub fn normalize(path: &Path) -> PathBuf {
    let mut normalized = PathBuf::from("/");
    for part in path.components() {
        match part {
            std::path::Component::Normal(name) => normalized.push(name),
            std::path::Component::ParentDir => drop(normalized.pop()),
            _ => {}
        }
    }
    normalized
}
