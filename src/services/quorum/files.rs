//! File operations for databases. In a simulation they use a simulated disk.

#[cfg(test)]
use crate::simulation;
use std::fs::{self, File};
use std::io;
use std::path::Path;

/// Renames a file, and replaces the file at `to`. A power cut can undo this until [`sync_folder`] returns.
///
/// # Errors
/// The file system returns an error.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    #[cfg(test)]
    if let Some(result) = simulation::rename(from, to) {
        return result;
    }
    fs::rename(from, to)
}

/// Fsyncs the folder that contains `path`.
///
/// # Errors
/// The disk failed.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    #[cfg(test)]
    if let Some(result) = simulation::sync_folder(path) {
        return result;
    }
    File::open(path.parent().unwrap_or(Path::new(".")))?.sync_all()
}

/// Removes a file if it exists.
///
/// # Errors
/// The file system returns an error.
pub fn remove(path: &Path) -> io::Result<()> {
    #[cfg(test)]
    if let Some(result) = simulation::remove(path) {
        return result;
    }
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
