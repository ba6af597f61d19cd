use nix::fcntl::{OFlag, PosixFadviseAdvice, posix_fadvise};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::statvfs::{FsFlags, statvfs};
use socket2::Socket;
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Opens a file or folder only to refer to it, not to read it.
pub const OPEN_AS_REFERENCE: OFlag = OFlag::O_PATH;

/// The number of groups that a process can have.
pub(crate) const MAX_GROUPS: usize = 65_536;

/// A path that leads to an open file, even if the file was moved or replaced after it was opened.
///
/// # Errors
/// None on Linux.
pub fn path_of(file: &OwnedFd) -> io::Result<PathBuf> {
    Ok(format!("/proc/self/fd/{}", file.as_raw_fd()).into())
}

/// Starts writing a file to the disk without waiting, so that a later flush takes less time.
pub fn start_writeback(file: &File) {
    let _ = posix_fadvise(file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED);
}

/// Whether programs in a folder can run. Many hosts mount `/tmp` with `noexec`.
pub fn allows_exec(folder: &Path) -> bool {
    statvfs(folder).is_ok_and(|found| !found.flags().contains(FsFlags::ST_NOEXEC))
}

/// Ends a TCP connection whose peer has not acknowledged sent data for this long.
///
/// # Errors
/// The socket is not one for TCP.
pub fn set_acknowledge_timeout(socket: &Socket, limit: Duration) -> io::Result<()> {
    socket.set_tcp_user_timeout(Some(limit))
}

/// # Errors
/// Those of mount(2).
pub fn mount_overlay(folder: &Path, options: &str) -> nix::Result<()> {
    mount(Some("overlay"), folder, Some("overlay"), MsFlags::empty(), Some(options))
}

/// Follows no symlink.
///
/// # Errors
/// Those of umount(2).
pub fn unmount(folder: &Path) -> nix::Result<()> {
    umount2(folder, MntFlags::UMOUNT_NOFOLLOW)
}

/// Unmounts a file system even if it is in use.
///
/// # Errors
/// Those of umount(2).
pub fn detach_mount(folder: &Path) -> nix::Result<()> {
    umount2(folder, MntFlags::MNT_DETACH)
}
