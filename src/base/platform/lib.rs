//! The system calls that differ between Linux and macOS, where the operator's commands also run.
//!
//! The tests run on Linux, so prefer a call that both systems have. If there is none, add a function of the same name to
//! `linux.rs`, which documents it, and to `macos.rs`.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;

#[cfg(target_os = "linux")]
pub use linux::*;
#[cfg(target_os = "macos")]
pub use macos::*;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Gid, Uid, setgid, setuid};

/// Whether this system can run the services.
pub const IS_LINUX: bool = cfg!(target_os = "linux");

/// The name of this machine; empty if it is not known.
pub fn host_name() -> String {
    nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned()
}

/// Changes the user of this process from root to another one, permanently.
///
/// # Errors
/// The process may not do this.
pub fn switch_user(uid: u32, gid: u32, groups: &[u32]) -> nix::Result<()> {
    let count = groups.len().min(MAX_GROUPS);
    // SAFETY: the call only reads `count` ids, and the slice has as many.
    Errno::result(unsafe { libc::setgroups(count as _, groups.as_ptr()) })?;
    setgid(Gid::from_raw(gid))?;
    setuid(Uid::from_raw(uid))
}
