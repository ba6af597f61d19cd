//! Determines how a task has ended if its executor does not respond.

use super::AssumedExit;
use crate::disk::{self, DiskError};
use crate::executor::{Exit, Outcome, TaskFile, lock_path, tree};
use nix::fcntl::{Flock, FlockArg};
use std::fs::File;
use std::io::{self, ErrorKind};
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
/// Returns the executor's own exit if there is one. `None`: the executor still runs, or may still start.
/// This function takes the task's lock, which a running executor would hold. If the executor starts
/// later, it finds the exit, or no task file, and does not start the task.
pub fn record_exit(dir: &Path, sandbox: &Path, assumed: &AssumedExit) -> Option<Exit> {
    let path = lock_path(dir);
    // Users may have deleted the folder.
    let _ = disk::create_directory(dir, 0o711);
    let file = File::options().create(true).append(true).open(&path).or_else(|_| {
        withdraw_task(dir)?;
        File::open(&path)
    });
    let _lock = match file {
        Ok(file) => Some(Flock::lock(file, FlockArg::LockExclusiveNonblock).ok()?),
        // No executor has started, and none can.
        Err(error) if is_missing(&error) => None,
        Err(error) => {
            tracing::warn!(%error, path = %path.display(), "cannot open a task's lock; retrying");
            return None;
        }
    };
    if let Some(exit) = read_exit(dir) {
        return Some(exit);
    }
    tree::kill_processes_of_sandbox(sandbox);
    let exit = Exit::now(assumed.outcome, None, assumed.message.clone());
    if let Err(error) = disk::write_durably(&Exit::path(dir), &exit) {
        tracing::warn!(%error, "cannot store the exit of a lost task");
        withdraw_task(dir).ok()?;
    }
    Some(exit)
}

/// Keeps a late executor from starting the task, without the need for space on the disk. On a
/// read-only disk, an executor fails when it opens its lock.
fn withdraw_task(dir: &Path) -> io::Result<()> {
    match std::fs::remove_file(TaskFile::path(dir)) {
        Err(error) if is_missing(&error) || error.kind() == ErrorKind::ReadOnlyFilesystem => Ok(()),
        removed => removed,
    }
}

fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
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

    #[test]
    fn an_exit_that_cannot_be_stored_is_returned_once_no_executor_can_run_the_task() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        std::fs::write(TaskFile::path(dir), "{}").unwrap();
        // A file cannot replace this folder.
        std::fs::create_dir(Exit::path(dir)).unwrap();
        let assumed = AssumedExit { outcome: Outcome::Lost, message: "died".into() };
        let record = || record_exit(dir, &dir.join("sandbox"), &assumed);
        let lock = Flock::lock(File::create(lock_path(dir)).unwrap(), FlockArg::LockExclusive);
        assert_eq!(record(), None, "the executor runs");
        drop(lock);
        assert_eq!(record().unwrap().outcome, Outcome::Lost);
        assert!(!TaskFile::path(dir).exists());
    }
}
