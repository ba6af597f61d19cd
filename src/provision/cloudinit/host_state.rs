//! The trait for reading the state of a host.

use crate::Result;
use mesoform_download::Proxies;
use std::path::{Path, PathBuf};

/// Folder for the state of this crate.
pub const STATE_DIR: &str = "/var/lib/mesoform/cloud-config";

/// State of a path. Symlinks are not followed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileStatus {
    pub kind: PathKind,
    pub uid: u32,
    pub gid: u32,
    /// Permission bits only.
    pub mode: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PathKind {
    File,
    Folder,
    Link(PathBuf),
    Device,
    Other,
}

/// Reads the state of a host. To support another kind of host, implement this trait and
/// [`crate::host::HostWriter`].
pub trait HostReader {
    /// # Errors
    /// The path cannot be read. A missing path is not an error.
    fn status(&self, path: &Path) -> Result<Option<FileStatus>>;

    /// Content of a regular file of at most 64 MiB. Follows symlinks.
    ///
    /// # Errors
    /// The file cannot be read.
    fn bytes(&self, path: &Path) -> Result<Option<Vec<u8>>>;

    /// Path of a program.
    fn which(&self, program: &str) -> Option<PathBuf>;

    /// Runs a read-only command and returns its stdout. `None` if the program is missing or fails.
    fn query(&self, program: &str, args: &[&str]) -> Option<String>;

    /// Downloads a small file.
    ///
    /// # Errors
    /// The cause, without the URL.
    fn download(&self, url: &str, proxies: &Proxies) -> Result<Vec<u8>, String>;

    /// Resolves all symlinks.
    fn canonicalize(&self, path: &Path) -> Option<PathBuf>;

    /// Free bytes in the file system of `path`.
    fn free_bytes(&self, path: &Path) -> Option<u64>;

    /// # Errors
    /// The file cannot be read.
    fn text(&self, path: &Path) -> Result<Option<String>> {
        Ok(self.bytes(path)?.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    }

    /// Whether the path exists. Follows symlinks.
    fn exists(&self, path: &Path) -> bool {
        self.canonicalize(path).is_some()
    }
}
