//! Access to the host: a trait for reading its state, and one for all changes.

mod exec;
mod guard;
mod parents;
mod reader;
mod writer;

pub(crate) use parents::resolve_links;
pub use reader::LocalReader;
pub use writer::{HostWriter, LocalWriter};

use crate::Result;
use std::path::{Path, PathBuf};

/// Folder for the state of this crate.
pub const STATE_DIR: &str = "/var/lib/mesoform/cloud-config";

/// The value of `PATH` for commands.
pub(crate) const SEARCH_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Whether the kernel provides this file, so that it can be written but not replaced. `/dev/shm` has ordinary files.
pub(crate) fn is_kernel_file(path: &Path) -> bool {
    ["/proc", "/sys", "/dev"].iter().any(|folder| path.starts_with(folder))
        && !path.starts_with("/dev/shm")
}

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
/// [`HostWriter`].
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Secrets in `/dev/shm` need their mode and owner, which are not set on kernel files.
    #[test]
    fn shared_memory_has_ordinary_files() {
        for (path, expected) in [
            ("/dev/null", true),
            ("/proc/sys/vm/swappiness", true),
            ("/dev/shm/key", false),
            ("/system", false),
        ] {
            assert_eq!(is_kernel_file(Path::new(path)), expected, "{path}");
        }
    }

    #[test]
    fn write_only_files_of_the_kernel_have_no_content() {
        assert_eq!(LocalReader.bytes(Path::new("/proc/self/clear_refs")).unwrap(), None);
        assert!(LocalReader.bytes(Path::new("/proc/self/status")).unwrap().is_some());
    }
}
