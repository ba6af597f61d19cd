use super::RootFs;
use crate::{ApplyError, Result};
use mesoform_plan::FileKind;
use nix::unistd::{UnlinkatFlags, unlinkat};
use std::io;
use std::path::Path;

impl RootFs {
    /// Removes the file, symlink or empty folder at `path`. Does not follow a symlink.
    pub fn remove(&self, path: &Path) -> Result<()> {
        self.remove_entry(path, false)
    }

    /// Same as [`RootFs::remove`], but also removes a non-empty folder. A mount point in it is
    /// emptied, and stays with its parents.
    pub fn remove_recursively(&self, path: &Path) -> Result<()> {
        self.remove_entry(path, true)
    }

    fn remove_entry(&self, path: &Path, recursive: bool) -> Result<()> {
        let Some(location) = self.open_parent(path)? else { return Ok(()) };
        let Some(entry) = location.entry()? else { return Ok(()) };
        let name = location.name.as_os_str();
        self.inject_fault("remove", path).map_err(ApplyError::io("remove", path))?;
        let removed = match (entry.kind, recursive) {
            (FileKind::Directory, true) => {
                // The standard library follows no symlinks below the folder.
                let folder = mesoform_platform::path_of(&location.folder);
                folder.and_then(|folder| remove_all(&folder.join(name)))
            }
            (FileKind::Directory, false) => {
                unlinkat(&location.folder, name, UnlinkatFlags::RemoveDir).map_err(io::Error::from)
            }
            _ => unlinkat(&location.folder, name, UnlinkatFlags::NoRemoveDir)
                .map_err(io::Error::from),
        };
        removed.and_then(|()| location.sync()).map_err(ApplyError::io("remove", path))
    }
}

/// How often to try to remove a folder in which another process is still creating files.
const MAX_ATTEMPTS: usize = 5;

fn remove_all(path: &Path) -> io::Result<()> {
    for _ in 1..MAX_ATTEMPTS {
        match std::fs::remove_dir_all(path) {
            Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => {}
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy => {
                return remove_content(path);
            }
            done => return done,
        }
    }
    std::fs::remove_dir_all(path)
}

/// Empties a folder that is a mount point, or contains one.
fn remove_content(folder: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => remove_all(&entry.path())?,
            false => std::fs::remove_file(entry.path())?,
        }
    }
    Ok(())
}
