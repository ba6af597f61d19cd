use super::unusable;
use crate::error::{QuorumError, Result};
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use nix::unistd::geteuid;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown, lchown};
use std::path::Path;

pub(super) const LOCK: &str = "lock";

/// Locks a data directory for this process.
///
/// # Errors
/// Another process has locked the directory, or the lock file cannot be written.
pub fn lock(path: &Path) -> Result<Flock<File>> {
    lock_file(path, LOCK)
}

/// Locks the file `name` in a data directory.
pub(super) fn lock_file(path: &Path, name: &str) -> Result<Flock<File>> {
    let lock = path.join(name);
    let file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(&lock)
        .and_then(|file| chown_lock_file(path, file))
        .map_err(unusable(&lock))?;
    Flock::lock(file, FlockArg::LockExclusiveNonblock).map_err(|(_, errno)| match errno {
        Errno::EAGAIN => QuorumError::Locked { path: path.to_owned() },
        errno => unusable(&lock)(errno.into()),
    })
}

/// Gives the lock file to the owner of `folder`. Commands that recover a voter run as root, and the
/// voter's user could not open a lock file that belongs to root.
fn chown_lock_file(folder: &Path, file: File) -> io::Result<File> {
    if geteuid().is_root() {
        let owner = fs::metadata(folder)?;
        fchown(&file, Some(owner.uid()), Some(owner.gid()))?;
    }
    Ok(file)
}

/// Changes the owner of the files that root has created in a data directory to the directory's owner.
pub(super) fn chown_entries(data: &Path) -> io::Result<()> {
    let owner = fs::metadata(data)?;
    change_owner_of_entries(data, owner.uid(), owner.gid())
}

/// Recursively changes the owner of `folder` to the owner of the data directory.
pub(super) fn chown_recursively(data: &Path, folder: &Path) -> io::Result<()> {
    let owner = fs::metadata(data)?;
    lchown(folder, Some(owner.uid()), Some(owner.gid()))?;
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            chown_recursively(data, &entry.path())?;
        }
    }
    change_owner_of_entries(folder, owner.uid(), owner.gid())
}

fn change_owner_of_entries(folder: &Path, uid: u32, gid: u32) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let (path, found) = entry.and_then(|entry| Ok((entry.path(), entry.metadata()?)))?;
        if (found.uid(), found.gid()) != (uid, gid) {
            lchown(path, Some(uid), Some(gid))?;
        }
    }
    Ok(())
}
