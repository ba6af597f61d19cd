use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::mount::{self, MntFlags};
use socket2::Socket;
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Needs the permission to read. Without `O_NONBLOCK`, opening a FIFO would wait for a writer.
pub const OPEN_AS_REFERENCE: OFlag = OFlag::O_RDONLY.union(OFlag::O_NONBLOCK);

pub(crate) const MAX_GROUPS: usize = 16;

/// The path that the file has at this moment.
///
/// # Errors
/// The file has no path.
pub fn path_of(file: &OwnedFd) -> io::Result<PathBuf> {
    let mut path = PathBuf::new();
    fcntl(file, FcntlArg::F_GETPATH(&mut path))?;
    Ok(path)
}

/// macOS has no such call; the flush writes everything.
pub fn start_writeback(_file: &File) {}

/// macOS does not mount temporary or home folders with `noexec`.
pub fn allows_exec(folder: &Path) -> bool {
    folder.is_dir()
}

/// The system's own limit on retransmissions ends the connection instead.
///
/// # Errors
/// None.
pub fn set_acknowledge_timeout(_socket: &Socket, _limit: Duration) -> io::Result<()> {
    Ok(())
}

/// # Errors
/// Always: macOS has no overlay file system.
pub fn mount_overlay(_folder: &Path, _options: &str) -> nix::Result<()> {
    Err(nix::Error::ENOTSUP)
}

/// # Errors
/// Those of unmount(2).
pub fn unmount(folder: &Path) -> nix::Result<()> {
    mount::unmount(folder, MntFlags::empty())
}

/// # Errors
/// Those of unmount(2).
pub fn detach_mount(folder: &Path) -> nix::Result<()> {
    mount::unmount(folder, MntFlags::MNT_FORCE)
}
