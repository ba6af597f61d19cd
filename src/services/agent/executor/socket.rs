use super::ExecutorError;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};

/// A short path to a socket. Socket addresses have at most 108 bytes, but the path of the folder
/// may be longer.
#[derive(Debug)]
pub struct ShortSocketPath {
    /// Valid until the [`ShortSocketPath`] is dropped, which closes the folder.
    pub path: PathBuf,
    _folder: File,
}

/// A short path to `socket`, through the link in /proc to its open folder.
/// # Errors
/// The folder cannot be opened, or the path has no file name.
pub fn short_path(socket: &Path) -> io::Result<ShortSocketPath> {
    let name = socket.file_name().ok_or(io::ErrorKind::InvalidInput)?;
    let folder = File::open(socket.parent().ok_or(io::ErrorKind::InvalidInput)?)?;
    let path = Path::new("/proc/self/fd").join(folder.as_raw_fd().to_string()).join(name);
    Ok(ShortSocketPath { path, _folder: folder })
}

/// Listens at `socket` (mode 0600), and replaces an existing socket file.
pub fn listen(socket: &Path) -> Result<UnixListener, ExecutorError> {
    let bind = || -> io::Result<UnixListener> {
        let _ = std::fs::remove_file(socket);
        let listener = UnixListener::bind(&short_path(socket)?.path)?;
        use std::os::unix::fs::PermissionsExt as _;
        std::fs::set_permissions(socket, std::fs::Permissions::from_mode(0o600))?;
        listener.set_nonblocking(true)?;
        Ok(listener)
    };
    bind().map_err(|source| ExecutorError::Listen { path: socket.to_owned(), source })
}
