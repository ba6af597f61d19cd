//! Access to the host: a trait for reading its state, and one for all changes.

mod download;
mod exec;
mod guard;
mod reader;
mod writer;

pub use crate::host_state::{FileStatus, HostReader, PathKind, STATE_DIR};
pub use reader::LocalReader;
pub use writer::{HostWriter, LocalWriter};

use std::path::Path;

/// The value of `PATH` for commands.
pub(crate) const SEARCH_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Whether the kernel provides this file. Such a file can be written but not replaced. `/dev/shm`
/// is an exception: it has ordinary files.
pub(crate) fn is_kernel_file(path: &Path) -> bool {
    ["/proc", "/sys", "/dev"].iter().any(|folder| path.starts_with(folder))
        && !path.starts_with("/dev/shm")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The writer sets no mode or owner on kernel files, but secrets in `/dev/shm` need both.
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
