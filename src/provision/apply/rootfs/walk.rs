use super::RootFs;
use crate::{ApplyError, Result};
use mesoform_platform::OPEN_AS_REFERENCE;
use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag, openat};
use nix::sys::stat::{FileStat, Mode, SFlag, fstat, fstatat};
use std::ffi::{OsStr, OsString};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::{Component, Path, PathBuf};

/// An open folder, and the name of an entry in it.
pub struct OpenParent {
    pub folder: OwnedFd,
    pub name: OsString,
    /// The full path, for errors.
    pub path: PathBuf,
}

pub(super) const FOLDER_FLAGS: OFlag =
    OPEN_AS_REFERENCE.union(OFlag::O_DIRECTORY).union(OFlag::O_CLOEXEC);

impl RootFs {
    /// Opens the parent folder of `path`. `None` if it does not exist.
    pub fn open_parent(&self, path: &Path) -> Result<Option<OpenParent>> {
        let mut components = components(path)?;
        let Some(name) = components.pop() else { return Err(invalid_path(path)) };
        let mut folder = self.root.try_clone().map_err(ApplyError::io("open", path))?;
        let mut folder_path = PathBuf::from("/");
        for folder_name in components {
            folder_path.push(folder_name);
            match self.open_folder(folder.as_fd(), folder_name, &folder_path, path) {
                Ok(next) => folder = next,
                Err(ApplyError::Io { source, .. }) if is_missing(&source) => return Ok(None),
                Err(error) => return Err(error),
            }
        }
        Ok(Some(OpenParent { folder, name: name.to_owned(), path: path.to_owned() }))
    }

    /// Opens the folder `name` in `parent`. Follows a trusted symlink. The paths are for error messages:
    /// `folder_path` is this folder, and `path` is the full path that the caller is resolving.
    fn open_folder(
        &self,
        parent: BorrowedFd<'_>,
        name: &OsStr,
        folder_path: &Path,
        path: &Path,
    ) -> Result<OwnedFd> {
        let fail = |errno: Errno| ApplyError::errno("open", folder_path)(errno);
        match openat(parent, name, FOLDER_FLAGS | OFlag::O_NOFOLLOW, Mode::empty()) {
            Ok(next) => return Ok(next),
            Err(Errno::ENOTDIR | Errno::ELOOP) => {}
            Err(errno) => return Err(fail(errno)),
        }
        let found = fstatat(parent, name, AtFlags::AT_SYMLINK_NOFOLLOW).map_err(fail)?;
        if !is_link(&found) {
            return Err(fail(Errno::ENOTDIR));
        }
        if self.follows_users_links {
            return self.open_link(parent, name, folder_path, path);
        }
        let parent_stat = fstat(parent).map_err(fail)?;
        if !self.is_system_root || !is_trusted_link(&found, &parent_stat) {
            return Err(ApplyError::UntrustedLink {
                path: path.to_owned(),
                link: folder_path.to_owned(),
            });
        }
        openat(parent, name, FOLDER_FLAGS, Mode::empty()).map_err(fail)
    }
}

/// Allows system symlinks such as `/var/run`. A symlink is trusted if root or the current user owns
/// it. When running as root, its folder must also be writable only by root.
fn is_trusted_link(link: &FileStat, folder: &FileStat) -> bool {
    let own_uid = nix::unistd::geteuid();
    let is_trusted_user = |uid: u32| uid == 0 || uid == own_uid.as_raw();
    let is_folder_safe =
        !own_uid.is_root() || (is_trusted_user(folder.st_uid) && folder.st_mode & 0o022 == 0);
    is_trusted_user(link.st_uid) && is_folder_safe
}

pub fn is_link(stat: &FileStat) -> bool {
    SFlag::from_bits_truncate(stat.st_mode & SFlag::S_IFMT.bits()) == SFlag::S_IFLNK
}

fn components(path: &Path) -> Result<Vec<&OsStr>> {
    let mut components = Vec::new();
    for part in path.components() {
        match part {
            Component::RootDir => {}
            Component::Normal(name) => components.push(name),
            _ => return Err(invalid_path(path)),
        }
    }
    if path.is_absolute() { Ok(components) } else { Err(invalid_path(path)) }
}

fn invalid_path(path: &Path) -> ApplyError {
    ApplyError::errno("use", path)(Errno::EINVAL)
}

fn is_missing(error: &std::io::Error) -> bool {
    error.kind() == std::io::ErrorKind::NotFound
}
