//! File access below a root folder. Never follows a symlink with which a user could lead root to the files of another one.
//!
//! Each path is opened one component at a time from the root, so that a folder cannot be swapped
//! between its check and its use.

mod entry;
mod remove;
mod users_links;
mod walk;
mod write;

pub use entry::Entry;

use crate::{ApplyError, Result};
use mesoform_platform::OPEN_AS_REFERENCE;
use nix::fcntl::{OFlag, open};
use nix::sys::stat::Mode;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::OnceLock;

/// Ids of a user and a group. `None` keeps the current owner.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OwnerIds {
    pub uid: Option<u32>,
    pub gid: Option<u32>,
}

/// A fault injection hook for tests. Receives the operation (`write`, `rename`, …) and its path.
#[cfg(test)]
pub type Fault = Box<dyn Fn(&'static str, &Path) -> std::io::Result<()> + Send + Sync>;

/// The root file system of this machine, or a folder used as one.
pub struct RootFs {
    root: OwnedFd,
    /// Whether this is the file system of this machine. Under any other root folder, symlinks are
    /// never followed, since they could lead out of that folder.
    is_system_root: bool,
    /// Follow the links of users to their own files, as playbooks need it.
    follows_users_links: bool,
    /// The hash of this process's executable, taken from a plan by [`Self::cache_sha256_if_current_exe`].
    own_sha256: OnceLock<String>,
    #[cfg(test)]
    pub fault: Option<Fault>,
}

impl RootFs {
    /// The file system of this machine.
    pub fn of_this_machine() -> Result<Self> {
        Self::open(Path::new("/"), true)
    }

    /// The same for the files of playbooks. Root then follows a link if it belongs to root or to the owner of its target.
    pub fn for_playbooks() -> Result<Self> {
        Ok(Self { follows_users_links: true, ..Self::of_this_machine()? })
    }

    /// Uses the folder `root` as `/`.
    pub fn in_folder(root: &Path) -> Result<Self> {
        Self::open(root, false)
    }

    fn open(root: &Path, is_system_root: bool) -> Result<Self> {
        let flags = OPEN_AS_REFERENCE | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC;
        let fd = open(root, flags, Mode::empty()).map_err(ApplyError::errno("open", root))?;
        Ok(Self {
            root: fd,
            is_system_root,
            follows_users_links: false,
            own_sha256: OnceLock::new(),
            #[cfg(test)]
            fault: None,
        })
    }

    pub fn is_system_root(&self) -> bool {
        self.is_system_root
    }

    /// Fails if a test wants this operation to fail.
    #[cfg(test)]
    fn inject_fault(&self, operation: &'static str, path: &Path) -> std::io::Result<()> {
        self.fault.as_ref().map_or(Ok(()), |fault| fault(operation, path))
    }

    #[cfg(not(test))]
    #[allow(clippy::unused_self, reason = "only tests have faults")]
    fn inject_fault(&self, _operation: &'static str, _path: &Path) -> std::io::Result<()> {
        Ok(())
    }
}
