//! The files in which the service describes the running network, such as the one that lets containers start.

use crate::error::{OverlayError, Result};
use std::io;
use std::path::Path;

pub fn publish(path: &Path, content: impl serde::Serialize) -> Result<()> {
    let write = || -> io::Result<()> {
        let json = serde_json::to_vec(&content)?;
        if std::fs::read(path).is_ok_and(|found| found == json) {
            return Ok(());
        }
        std::fs::create_dir_all(mesoform_files::folder_of(path))?;
        mesoform_files::write_atomic(path, &json, 0o644)
    };
    write().map_err(|cause| OverlayError::File { path: path.to_owned(), cause })
}

pub fn withdraw(path: &Path) -> Result<()> {
    match std::fs::remove_file(path) {
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => {
            Err(OverlayError::File { path: path.to_owned(), cause })
        }
        _ => Ok(()),
    }
}
