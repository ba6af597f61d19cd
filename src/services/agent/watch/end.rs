//! Determines how a task has ended if its executor does not respond.

use super::AssumedExit;
use crate::disk::{self, DiskError};
use crate::executor::{Exit, Outcome, lock_path, tree};
use nix::fcntl::{Flock, FlockArg};
use std::path::Path;

/// Reads the exit that the executor has recorded.
pub fn read_exit(dir: &Path) -> Option<Exit> {
    match disk::read(&Exit::path(dir)) {
        Ok(exit) => exit,
        // The executor writes this file once, after its task has ended, so invalid content will
        // never become valid.
        Err(error @ DiskError::Content { .. }) => {
            Some(Exit::now(Outcome::Lost, None, error.to_string()))
        }
        Err(error) => {
            tracing::warn!(%error, "cannot read a task's exit; retrying");
            None
        }
    }
}

/// Records `assumed` as the exit of a task whose executor has died, and kills the remaining processes of the task.
/// Returns the executor's own exit if there is one. `None`: the executor still runs, or the exit cannot be stored yet.
/// This function takes the task's lock, which a running executor would hold. If the executor starts
/// later, it finds the exit and does not start the task.
pub fn record_exit(dir: &Path, sandbox: &Path, assumed: &AssumedExit) -> Option<Exit> {
    // Users may have deleted the folder.
    disk::create_directory(dir, 0o711).inspect_err(|error| tracing::warn!(%error)).ok()?;
    let path = lock_path(dir);
    let file = std::fs::File::options().create(true).append(true).open(&path);
    let file = file.inspect_err(|e| tracing::warn!(error = %e, "{}", path.display())).ok()?;
    let _lock = Flock::lock(file, FlockArg::LockExclusiveNonblock).ok()?;
    if let Some(exit) = read_exit(dir) {
        return Some(exit);
    }
    tree::kill_processes_of_sandbox(sandbox);
    let exit = Exit::now(assumed.outcome, None, assumed.message.clone());
    let written = disk::write_durably(&Exit::path(dir), &exit);
    written
        .inspect_err(
            |error| tracing::warn!(%error, "cannot store the exit of a lost task; retrying"),
        )
        .ok()?;
    Some(exit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_a_task_is_recorded_if_its_folder_was_deleted() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("deleted");
        let assumed = AssumedExit { outcome: Outcome::Lost, message: "died".into() };
        let exit = record_exit(&dir, &dir.join("sandbox"), &assumed).unwrap();
        assert_eq!((exit.outcome, exit.message.as_str()), (Outcome::Lost, "died"));
        assert_eq!(read_exit(&dir), Some(exit));
    }
}
