//! The files of the operator's machine, as modules see them.

use crate::checksum;
use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// Reads and writes files of the operator's machine as streams. [`OfferedFiles`] does so on that machine, and
/// [`crate::ForwardedFiles`] in a process that is connected to it.
pub trait OperatorFiles: Send + Sync {
    /// The SHA-1 of a file. `None` if it is missing, or does not have this size.
    fn checksum(&self, path: &str, size: u64) -> io::Result<Option<String>>;

    /// Copies a file of `size` bytes to `to`.
    fn read(&self, path: &str, size: u64, to: &mut dyn Write) -> io::Result<()>;

    /// Replaces a file with about `size` bytes of `from`. After an error, the old file stays.
    fn write(&self, path: &str, size: u64, from: &mut dyn Read) -> io::Result<()>;
}

/// The files of this machine that tasks have named. A host has no access to others.
#[derive(Debug, Clone, Default)]
pub struct OfferedFiles {
    readable: BTreeSet<String>,
    /// The destination of `fetch`.
    writable: Option<String>,
}

impl OfferedFiles {
    pub fn readable(paths: impl IntoIterator<Item = String>) -> Self {
        Self { readable: paths.into_iter().collect(), writable: None }
    }

    /// Also offers the destination of `fetch`.
    pub(crate) fn with_writable(self, writable: Option<String>) -> Self {
        Self { writable, ..self }
    }

    fn is_writable(&self, path: &str) -> bool {
        self.writable.as_deref() == Some(path)
    }
}

impl OperatorFiles for OfferedFiles {
    fn checksum(&self, path: &str, size: u64) -> io::Result<Option<String>> {
        require(self.readable.contains(path) || self.is_writable(path))?;
        checksum::sha1_if_size(Path::new(path), size)
    }

    fn read(&self, path: &str, _: u64, to: &mut dyn Write) -> io::Result<()> {
        require(self.readable.contains(path))?;
        copy_stream(&mut File::open(path)?, to)
    }

    fn write(&self, path: &str, _: u64, from: &mut dyn Read) -> io::Result<()> {
        require(self.is_writable(path))?;
        let path = Path::new(path);
        // Devices and dangling symlinks are written in place.
        if fs::symlink_metadata(path).is_ok() && !path.is_file() {
            return copy_stream(from, &mut File::create(path)?);
        }
        let target = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let folder = target.parent().unwrap_or(Path::new("."));
        fs::create_dir_all(folder)?;
        // A new file has the permissions that the umask allows.
        let old = fs::metadata(&target).ok().map(|old| old.permissions());
        let permissions = old.clone().unwrap_or_else(|| Permissions::from_mode(0o666));
        let mut builder = tempfile::Builder::new();
        let mut file = builder.prefix(".mesoform-").permissions(permissions).tempfile_in(folder)?;
        copy_stream(from, &mut file)?;
        old.map_or(Ok(()), |old| file.as_file().set_permissions(old))?;
        file.persist(target).map(drop).map_err(|error| error.error)
    }
}

fn require(is_offered: bool) -> io::Result<()> {
    is_offered.then_some(()).ok_or_else(|| io::Error::other("the task does not name this file"))
}

/// As [`io::copy`], with a larger buffer.
pub(crate) fn copy_stream(from: &mut dyn Read, to: &mut dyn Write) -> io::Result<()> {
    io::copy(&mut io::BufReader::with_capacity(256 * 1024, from), to).map(drop)
}
