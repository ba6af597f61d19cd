//! Resolves symlinks on a host.

use crate::host_state::{FileStatus, HostReader, PathKind};
use crate::{CloudInitError, Result};
use mesoform_files::normalize;
use std::path::{Path, PathBuf};

/// A longer chain of symlinks is treated as a loop.
const MAX_LINKS: usize = 16;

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
