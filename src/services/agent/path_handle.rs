//! `O_PATH` file descriptors, which refer to a file without read access.

use nix::fcntl::{OFlag, open};
use nix::sys::stat::Mode;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

/// Opens the file, folder or device at `path` without read access, so that opening a pipe or a device has no effect.
/// The handle shows the real path and the file type.
pub(crate) fn path_handle(path: &Path) -> io::Result<File> {
    // With musl, `OpenOptions` removes `O_PATH` from the flags and opens the file for reading.
    Ok(open(path, OFlag::O_PATH | OFlag::O_CLOEXEC, Mode::empty())?.into())
}

/// Returns a `/proc` path to the opened file, which stays valid even if the original path changes.
pub(crate) fn path_of(file: &File) -> PathBuf {
    PathBuf::from(format!("/proc/thread-self/fd/{}", file.as_raw_fd()))
}
