//! The folders of persistent volumes, and the file with all reservations. They do not depend on the agent's id, and
//! are outside of the tasks' folders, which the clean-up removes.
//!
//! ```text
//! work_dir/volumes/reservations.json   the reservations and volumes
//! work_dir/volumes/<id>-<hash>/        the data of a volume
//! work_dir/volumes/.destroyed/         folders that are being deleted
//! ```

pub mod archive;
pub mod databases;
mod inode;
mod monitor;
pub mod room;
pub mod staging;
mod walk;

pub use monitor::monitor;

use crate::core::ReservationChange;
use crate::disk::{self, DiskError, Stored};
use crate::paths::AgentPaths;
use mesoform_mesos::{PersistentVolume, Resources};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// Maximum number of characters of an id in the name of a folder.
const MAX_NAME: usize = 100;

/// `reservations.json`.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReservationsFile {
    format: u32,
    reserved: Resources,
}

impl Stored for ReservationsFile {
    const FORMAT: u32 = 1;
}

fn reservations_file(paths: &AgentPaths) -> PathBuf {
    paths.volumes().join("reservations.json")
}

fn destroyed_folders(paths: &AgentPaths) -> PathBuf {
    paths.volumes().join(".destroyed")
}

/// The folder with the data of a volume. Its name has no characters that engines or systemd would interpret.
pub fn folder(paths: &AgentPaths, volume: &PersistentVolume) -> PathBuf {
    folder_by_id(paths, volume.role(), &volume.id)
}

pub fn folder_by_id(paths: &AgentPaths, role: &str, id: &str) -> PathBuf {
    let plain = |c: char| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' };
    let name: String = id.chars().take(MAX_NAME).map(plain).collect();
    // A role has no spaces.
    let hash = Sha256::digest(format!("{role} {id}"));
    paths.volumes().join(format!("{name}-{}", hex::encode(&hash[..8])))
}

pub fn load(paths: &AgentPaths) -> Result<Resources, DiskError> {
    let file = disk::read::<ReservationsFile>(&reservations_file(paths))?;
    Ok(file.map(|file| file.reserved).unwrap_or_default())
}

/// Creates and removes folders, and then writes the reservations. A crash in between leaves at most an unused empty
/// folder, or a volume without the data that its framework wanted to destroy.
pub fn store(paths: &AgentPaths, change: &ReservationChange) -> Result<(), DiskError> {
    // Tasks of other users must reach their own volumes, but not list the others.
    disk::create_directory(&paths.volumes(), 0o711)?;
    let sync = |dir: &Path| fs::File::open(dir).and_then(|dir| dir.sync_all());
    sync(&paths.work_dir).map_err(DiskError::io("written", &paths.work_dir))?;
    for conversion in &change.conversions {
        for volume in conversion.destroyed_volumes() {
            tracing::info!(
                volume = volume.id,
                role = volume.role(),
                "deleting a persistent volume"
            );
            discard(paths, &folder(paths, volume))?;
        }
        for volume in conversion.created_volumes() {
            let folder = folder(paths, volume);
            tracing::info!(volume = volume.id, folder = %folder.display(), "creating a persistent volume");
            // An existing folder keeps its data and its mode, for example after `reservations.json` was lost.
            if !folder.is_dir() {
                disk::create_directory(&folder, 0o755)?;
            }
        }
    }
    // This also makes the changes of the folders durable, since they have the same parent as the file.
    let reserved = change.reserved.clone();
    let file = ReservationsFile { format: ReservationsFile::FORMAT, reserved };
    disk::write_durably(&reservations_file(paths), &file)
}

/// Moves a folder to where the monitor deletes it, which can take minutes.
fn discard(paths: &AgentPaths, folder: &Path) -> Result<(), DiskError> {
    let destroyed = destroyed_folders(paths);
    let target = destroyed.join(format!("{:032x}", rand::random::<u128>()));
    let is_moved =
        disk::create_directory(&destroyed, 0o700).is_ok() && fs::rename(folder, target).is_ok();
    if is_moved {
        return Ok(());
    }
    // The disk may be too full even for a new name.
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(DiskError::io("deleted", folder)),
    }
}

/// Adds `path` to the message of an error.
fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
