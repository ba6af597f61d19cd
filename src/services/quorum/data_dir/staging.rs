use super::lock::{chown_recursively, lock_file};
use super::swap::{REPLACED, STAGED};
use super::unusable;
use crate::error::{QuorumError, Result};
use nix::fcntl::Flock;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The staging lock file. Its name must not change, since older versions lock the same file.
const LOCK: &str = ".workshop";
const PREFIX: &str = ".staging-";

/// A folder in which new data for a voter are prepared, on the same file system as the data directory.
/// Unless [`Self::complete`] is called, the folder is removed when this value is dropped.
#[derive(Debug)]
pub struct Staging {
    data: PathBuf,
    folder: PathBuf,
    _lock: Flock<File>,
}

impl Staging {
    /// Creates the folder in the data directory `data`, which is created if it is missing. The
    /// voter may be running.
    ///
    /// # Errors
    /// Another process is preparing data in this directory, or the disk fails.
    pub fn open(data: &Path) -> Result<Self> {
        let create = |path: &Path| fs::DirBuilder::new().recursive(true).mode(0o700).create(path);
        create(data).map_err(unusable(data))?;
        let lock = lock_file(data, LOCK).map_err(|error| match error {
            QuorumError::Locked { path } => {
                let cause = "another process is preparing data there".to_owned();
                QuorumError::Staging { path, cause }
            }
            other => other,
        })?;
        remove_leftovers(data).map_err(unusable(data))?;
        let folder = data.join(format!("{PREFIX}{:08x}", rand::random::<u32>()));
        create(&folder).map_err(staging_error(data))?;
        Ok(Self { data: data.to_owned(), folder, _lock: lock })
    }

    /// The folder for the new data.
    pub fn new_data(&self) -> PathBuf {
        self.folder.join("new")
    }

    /// A folder for a copy of the voter's current data.
    pub fn copy_dir(&self) -> PathBuf {
        self.folder.join("own")
    }

    /// Creates an empty file for a backup.
    ///
    /// # Errors
    /// The disk fails.
    pub fn create_backup_file(&self) -> Result<File> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(true).mode(0o600);
        options.open(self.folder.join("backup")).map_err(self.staging_error())
    }

    /// Copies a backup into the folder.
    ///
    /// # Errors
    /// The disk or the source fails.
    pub fn copy_backup(&self, source: &mut impl Read) -> Result<File> {
        let mut file = self.create_backup_file()?;
        io::copy(source, &mut file).map_err(self.staging_error())?;
        Ok(file)
    }

    /// Marks the new data as staged, replacing any earlier staged data. [`super::activate`] activates
    /// them.
    ///
    /// # Errors
    /// The disk fails.
    pub fn complete(self) -> Result<()> {
        let (new, staged) = (self.new_data(), self.data.join(STAGED));
        let move_to_staged = || {
            // The activation moves the old data into this folder.
            fs::DirBuilder::new().mode(0o700).create(new.join(REPLACED))?;
            chown_recursively(&self.data, &new)?;
            File::open(&new)?.sync_all()?;
            remove(&staged)?;
            fs::rename(&new, &staged)?;
            File::open(&self.data)?.sync_all()
        };
        move_to_staged().map_err(self.staging_error())
    }

    pub fn staging_error(&self) -> impl Fn(io::Error) -> QuorumError {
        staging_error(&self.data)
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        // If this fails, the next `open` removes the folder.
        let _ = fs::remove_dir_all(&self.folder);
    }
}

fn staging_error(data: &Path) -> impl Fn(io::Error) -> QuorumError + use<> {
    let path = data.to_owned();
    move |error| QuorumError::Staging { path: path.clone(), cause: error.to_string() }
}

/// Removes the staging folders that killed processes have left behind.
fn remove_leftovers(data: &Path) -> io::Result<()> {
    for entry in fs::read_dir(data)? {
        let entry = entry?;
        if entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes()) {
            remove(&entry.path())?;
        }
    }
    Ok(())
}

fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
