//! Small files that are written atomically, so that a crash leaves the old or the new content.

use mesoform_mesos::{StoredError, parse_stored};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use thiserror::Error;

/// An error with a file or folder.
#[derive(Debug, Error)]
pub enum DiskError {
    #[error("{}: cannot be {action}: {source}", path.display())]
    Io { action: &'static str, path: PathBuf, source: io::Error },
    #[error("{}: {source}", path.display())]
    Content { path: PathBuf, source: StoredError },
}

impl DiskError {
    /// Returns a function that adds the path to an IO error. `action` completes the message `PATH: cannot be …`.
    pub fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { action, path, source }
    }

    fn content(path: &Path) -> impl FnOnce(StoredError) -> Self {
        let path = path.to_owned();
        move |source| Self::Content { path, source }
    }
}

/// A type that is stored with the version of its format in the field `format`.
pub trait Stored: Serialize + DeserializeOwned {
    /// The newest format that this version reads and writes.
    const FORMAT: u32;
}

/// Reads `path`; `None` if the file does not exist.
pub fn read<S: Stored>(path: &Path) -> Result<Option<S>, DiskError> {
    let bytes = match std::fs::read(path) {
        Ok(bytes) => bytes,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(e) => return Err(DiskError::io("read", path)(e)),
    };
    parse_stored(&bytes, S::FORMAT).map(Some).map_err(DiskError::content(path))
}

/// Writes `value` to `path` (mode 0600). Readers get the old or the new content, also if this
/// process is killed. The file may be lost in a power failure, which is acceptable for data about
/// running tasks.
pub fn write<S: Stored>(path: &Path, value: &S) -> Result<(), DiskError> {
    let bytes = to_json(path, value)?;
    mesoform_files::write_atomic(path, &bytes, 0o600).map_err(DiskError::io("written", path))
}

/// Like [`write`], but after it returns, the new content also survives a power failure.
pub fn write_durably<S: Stored>(path: &Path, value: &S) -> Result<(), DiskError> {
    let bytes = to_json(path, value)?;
    mesoform_files::write_durable(path, &bytes, 0o600).map_err(DiskError::io("written", path))
}

/// Writes a secret to a new file that only its owner can read (mode 0400). Creates the folder if it is missing.
pub fn write_secret(path: &Path, content: &[u8]) -> Result<(), DiskError> {
    if let Some(dir) = path.parent() {
        create_directory(dir, 0o711)?;
    }
    let file = OpenOptions::new().write(true).create_new(true).mode(0o400).open(path);
    let written = file.and_then(|mut file| file.write_all(content));
    written.map_err(DiskError::io("written", path))
}

fn to_json<S: Stored>(path: &Path, value: &S) -> Result<Vec<u8>, DiskError> {
    serde_json::to_vec(value).map_err(|error| DiskError::content(path)(error.into()))
}

/// Creates `dir` and its parents, and sets its mode.
pub fn create_directory(dir: &Path, mode: u32) -> Result<(), DiskError> {
    use std::os::unix::fs::PermissionsExt as _;
    std::fs::create_dir_all(dir).map_err(DiskError::io("created", dir))?;
    std::fs::set_permissions(dir, std::fs::Permissions::from_mode(mode))
        .map_err(DiskError::io("given its mode", dir))
}
