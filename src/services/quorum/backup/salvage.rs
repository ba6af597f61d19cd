use super::stage::NoListener;
use super::{CACHE_BYTES, write};
use crate::data_dir::{DataDir, LOG, STATE, Staging, VOTER, finish_interrupted_swap, lock};
use crate::error::{QuorumError, Result};
use crate::log::LogStore;
use crate::state_machine::State;
use mesoform_settings::QuorumSettings;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;

const MAX_ENTRIES_PER_TRANSACTION: u64 = 1024;

/// Creates a backup from the data of a stopped voter. Includes all entries of its log, even those
/// that were not committed: their clients got no response, so keeping and dropping them are both
/// correct.
///
/// Works on a copy, so that the voter's own data do not change.
///
/// # Errors
/// The voter is running or has no usable data, or the disk fails.
pub fn salvage(settings: &QuorumSettings, staging: &Staging) -> Result<File> {
    let path = &settings.data_dir;
    let _lock = lock(path)?;
    finish_interrupted_swap(path)?;
    let copy = staging.copy_dir();
    copy_data(path, &copy).map_err(|error| match error {
        CopyError::Missing(name) => unusable(&path.join(name), "the file is missing"),
        CopyError::Disk(error) => staging.staging_error()(error),
    })?;
    let mut backup = staging.create_backup_file()?;
    let open_result = open_copy(settings, &copy, path);
    let (data_dir, state) = open_result.map_err(|error| with_original_path(error, path))?;
    let view = state.read().map_err(|e| unusable(&path.join(STATE), e))?;
    let mut write_result = Ok(());
    write(&view, &settings.cluster, data_dir.cluster_id(), |bytes| {
        write_result = backup.write_all(&bytes);
        write_result.is_ok()
    })
    .map_err(|e| unusable(&path.join(STATE), e))?;
    write_result.map_err(staging.staging_error())?;
    drop((view, state, data_dir));
    // Frees disk space for the restore that follows.
    fs::remove_dir_all(&copy).map_err(staging.staging_error())?;
    Ok(backup)
}

/// Why the data could not be copied.
enum CopyError {
    Missing(&'static str),
    Disk(io::Error),
}

fn copy_data(from: &Path, to: &Path) -> Result<(), CopyError> {
    fs::DirBuilder::new().mode(0o700).create(to).map_err(CopyError::Disk)?;
    for name in [VOTER, STATE, LOG] {
        if !from.join(name).try_exists().map_err(CopyError::Disk)? {
            return Err(CopyError::Missing(name));
        }
        fs::copy(from.join(name), to.join(name)).map_err(CopyError::Disk)?;
    }
    Ok(())
}

/// Opens the copied state and applies all entries of the copied log.
fn open_copy(settings: &QuorumSettings, copy: &Path, original: &Path) -> Result<(DataDir, State)> {
    let data_dir = DataDir::open(copy, &settings.cluster)?;
    let state = State::open(&data_dir.state_path(), CACHE_BYTES, Arc::new(NoListener))?;
    state.set_or_check_owner(&data_dir.owner())?;
    let log = LogStore::open(&data_dir.log_path(), CACHE_BYTES)?;
    log.set_or_check_owner(&data_dir.log_path(), &data_dir.owner())?;
    if log.is_empty() && state.current().applied.is_none() {
        let cause = "this voter has no data of a quorum";
        return Err(unusable(original, cause));
    }
    catch_up(&state, &log).map_err(|cause| unusable(&original.join(LOG), cause))?;
    Ok((data_dir, state))
}

/// Applies all log entries that the state machine does not contain.
fn catch_up(state: &State, log: &LogStore) -> Result<(), String> {
    let last = log.last_log_id().map_or(0, |id| id.index);
    loop {
        let next = state.current().applied.map_or(0, |id| id.index + 1);
        if next > last {
            return Ok(());
        }
        let entries = log.read(next..(next + MAX_ENTRIES_PER_TRANSACTION).min(last + 1))?;
        let found = entries.iter().map(|entry| entry.log_id.index);
        if let Some(missing) = first_missing(next, found) {
            return Err(format!(
                "the log goes to entry {last}, but has no entry {missing}, and the last applied \
                 entry is {}",
                next.saturating_sub(1)
            ));
        }
        state.replay(entries).map_err(|e| e.to_string())?;
    }
}

/// Returns the first index from `next` on that `found` skips, or `next` if `found` is empty. `None`
/// if `found` has no gap.
fn first_missing(next: u64, found: impl Iterator<Item = u64>) -> Option<u64> {
    let mut expected = next;
    for index in found {
        if index != expected {
            return Some(expected);
        }
        expected += 1;
    }
    (expected == next).then_some(next)
}

fn unusable(path: &Path, cause: impl ToString) -> QuorumError {
    QuorumError::Salvage { path: path.to_owned(), cause: cause.to_string() }
}

/// Replaces the path of the copy in an error by that of the original.
fn with_original_path(error: QuorumError, original: &Path) -> QuorumError {
    let original_path =
        |path: &Path| path.file_name().map_or(original.into(), |name| original.join(name));
    match error {
        QuorumError::Salvage { .. } => error,
        QuorumError::Database { path, cause } => unusable(&original_path(&path), cause),
        QuorumError::OtherOwner { path, found, wanted } => unusable(
            &original_path(&path),
            format!("it belongs to voter {found:x}, but the file {VOTER} names voter {wanted:x}"),
        ),
        QuorumError::DataDir { cause, .. } => unusable(original, cause),
        QuorumError::OtherCluster { found, wanted, .. } => unusable(
            original,
            format!("it contains data of the cluster `{found}`, not of `{wanted}`"),
        ),
        QuorumError::NewerFormat { found, known, version, .. } => unusable(
            original,
            format!(
                "it is in format {found}, but this version of mesoform knows formats up to {known} \
                 (it was written by version {version})"
            ),
        ),
        other => unusable(original, other),
    }
}
