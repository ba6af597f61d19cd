//! Replaces the data of a stopped voter. Each step is durable before the next one, so that an
//! interrupted swap is finished by the next process that locks the directory.

use super::lock::{chown_entries, lock};
use super::record::never_joined;
use super::{LOG, STATE, VOTER, unusable};
use crate::error::{QuorumError, Result};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

pub(super) const STAGED: &str = ".staged";
/// The name of the folder with the staged data once their activation has begun.
const ACTIVATED: &str = ".begun";
/// A subfolder of the staged data, which holds the old data until the swap is complete.
pub(super) const REPLACED: &str = "replaced";

/// Makes the staged data the voter's data. Returns the folder that holds the old data.
///
/// # Errors
/// The voter is running, no data are staged, the voter has joined a cluster and `overwrite` is not set, or the
/// disk fails.
pub fn activate(data: &Path, overwrite: bool) -> Result<Option<PathBuf>> {
    let _lock = lock(data)?;
    finish_interrupted_swap(data)?;
    let staged = data.join(STAGED);
    if !staged.join(VOTER).try_exists().map_err(unusable(data))? {
        return Err(QuorumError::NothingStaged { path: data.to_owned() });
    }
    // Checked under the lock: the voter may have run since the data were staged.
    if !overwrite && has_data(data)? && !never_joined(data) {
        return Err(QuorumError::HasData { path: data.to_owned() });
    }
    // This rename commits the activation: if the process dies after it, the next process finishes
    // the swap.
    let rename_result = fs::rename(&staged, data.join(ACTIVATED));
    rename_result.and_then(|()| sync(data)).map_err(unusable(data))?;
    finish_interrupted_swap(data)
}

/// Finishes an activation that was interrupted. Returns the folder with the data that were replaced. The
/// caller must have locked the directory.
///
/// # Errors
/// The disk fails.
pub fn finish_interrupted_swap(data: &Path) -> Result<Option<PathBuf>> {
    let activated = data.join(ACTIVATED);
    if !activated.try_exists().map_err(unusable(data))? {
        return Ok(None);
    }
    move_files(data, &activated).map_err(unusable(data))
}

/// Moves the old files out and the new ones in. An earlier attempt may have moved some of them.
fn move_files(data: &Path, activated: &Path) -> io::Result<Option<PathBuf>> {
    let old = activated.join(REPLACED);
    for name in [VOTER, STATE, LOG] {
        // If the new file has left `activated`, the file in the data directory is already the new
        // one.
        if activated.join(name).try_exists()? {
            move_if_exists(&data.join(name), &old.join(name))?;
        }
    }
    sync(&old).and_then(|()| sync(data))?;
    // `voter.json` is moved last, since the databases are not used without it.
    for name in [LOG, STATE, VOTER] {
        move_if_exists(&activated.join(name), &data.join(name))?;
        sync(data)?;
    }
    let replaced_dir = keep_replaced(data, &old)?;
    fs::remove_dir_all(activated)?;
    chown_entries(data)?;
    sync(data)?;
    Ok(replaced_dir)
}

/// Moves the old data to a folder of their own, and returns that folder; `None` if there were no
/// data.
fn keep_replaced(data: &Path, old: &Path) -> io::Result<Option<PathBuf>> {
    if !old.try_exists()? || fs::read_dir(old)?.next().is_none() {
        return Ok(None);
    }
    let replaced_dir = new_replaced_path(data);
    fs::rename(old, &replaced_dir)?;
    Ok(Some(replaced_dir))
}

/// Moves a voter's data into a hidden folder in the data directory, and returns that folder; none if there
/// are no data. The voter then starts with an empty directory, under a new id.
///
/// # Errors
/// The voter is running, or the disk fails.
pub fn set_aside(data: &Path) -> Result<Option<PathBuf>> {
    if !data.try_exists().map_err(unusable(data))? {
        return Ok(None);
    }
    let _lock = lock(data)?;
    finish_interrupted_swap(data)?;
    if !has_data(data)? {
        return Ok(None);
    }
    let replaced_dir = new_replaced_path(data);
    let move_data_files = || {
        fs::DirBuilder::new().mode(0o700).create(&replaced_dir)?;
        for name in [VOTER, STATE, LOG] {
            move_if_exists(&data.join(name), &replaced_dir.join(name))?;
        }
        chown_entries(data)?;
        sync(data)
    };
    move_data_files().map_err(unusable(data))?;
    Ok(Some(replaced_dir))
}

fn has_data(data: &Path) -> Result<bool> {
    for name in [VOTER, STATE, LOG] {
        if data.join(name).try_exists().map_err(unusable(data))? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn new_replaced_path(data: &Path) -> PathBuf {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    data.join(format!(".replaced-{now}-{:08x}", rand::random::<u32>()))
}

fn move_if_exists(from: &Path, to: &Path) -> io::Result<()> {
    match fs::rename(from, to) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn sync(folder: &Path) -> io::Result<()> {
    match File::open(folder) {
        // The folder with the old data is missing if an interrupted attempt has already moved it.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result?.sync_all(),
    }
}
