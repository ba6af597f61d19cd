//! Follows the symlinks in the paths of playbooks. A link that belongs to root or to the owner of its target gives its owner
//! nothing that this user did not have. All others are refused, also in the target of another link.

use super::RootFs;
use super::walk::{FOLDER_FLAGS, is_link};
use crate::{ApplyError, Result};
use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag, openat, readlinkat};
use nix::sys::stat::{Mode, fstat, fstatat};
use std::ffi::OsStr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::{Component, Path, PathBuf};

/// As in the kernel.
const MAX_LINKS: u32 = 40;

/// The resolution of one link.
struct Walk<'a> {
    root: BorrowedFd<'a>,
    /// For errors.
    path: &'a Path,
    links: u32,
}

impl RootFs {
    /// Whether this process may follow a link of the user `owner` to a file of `target_owner`.
    pub fn may_follow(owner: u32, target_owner: u32) -> bool {
        owner == 0 || owner == target_owner || !nix::unistd::geteuid().is_root()
    }

    /// Opens the folder to which the link `name` leads. `link` is its full path, and a part of `path`.
    pub(super) fn open_link(
        &self,
        parent: BorrowedFd<'_>,
        name: &OsStr,
        link: &Path,
        path: &Path,
    ) -> Result<OwnedFd> {
        Walk { root: self.root.as_fd(), path, links: 0 }.open(parent, name, link)
    }
}

impl Walk<'_> {
    fn open(&mut self, parent: BorrowedFd<'_>, name: &OsStr, shown: &Path) -> Result<OwnedFd> {
        let fail = |errno: Errno| ApplyError::errno("open", shown)(errno);
        let stat = || fstatat(parent, name, AtFlags::AT_SYMLINK_NOFOLLOW).map_err(fail);
        let link = stat()?;
        if !is_link(&link) {
            return openat(parent, name, FOLDER_FLAGS | OFlag::O_NOFOLLOW, Mode::empty())
                .map_err(fail);
        }
        self.links += 1;
        if self.links > MAX_LINKS {
            return Err(fail(Errno::ELOOP));
        }
        let target = PathBuf::from(readlinkat(parent, name).map_err(fail)?);
        // The owner of the folder could have swapped the link after its owner was read.
        let again = stat()?;
        if (again.st_ino, again.st_ctime, again.st_ctime_nsec)
            != (link.st_ino, link.st_ctime, link.st_ctime_nsec)
        {
            return Err(fail(Errno::EAGAIN));
        }
        let start = if target.is_absolute() { self.root } else { parent };
        let mut folder = start.try_clone_to_owned().map_err(ApplyError::io("open", shown))?;
        let mut folder_path = shown.parent().unwrap_or(shown).to_owned();
        for part in target.components() {
            folder_path.push(part);
            if part != Component::RootDir {
                folder = self.open(folder.as_fd(), part.as_os_str(), &folder_path)?;
            }
        }
        if !RootFs::may_follow(link.st_uid, fstat(&folder).map_err(fail)?.st_uid) {
            return Err(ApplyError::ForeignLink {
                path: self.path.to_owned(),
                link: shown.to_owned(),
            });
        }
        Ok(folder)
    }
}
