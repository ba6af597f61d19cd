use crate::ModuleError;
use mesoform_apply::RootFs;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

/// Files that module calls have written but not yet synced to disk. Flushing them together is much
/// faster than flushing them one by one.
#[derive(Debug, Default)]
pub struct UnflushedFiles {
    paths: Mutex<BTreeSet<PathBuf>>,
    /// The error of an earlier flush. It is stored, since the kernel reports an `fsync` error only
    /// once. This mutex is held during a flush.
    error: Mutex<Option<String>>,
}

impl UnflushedFiles {
    pub(crate) fn add(&self, paths: BTreeSet<PathBuf>) {
        self.paths.lock().unwrap_or_else(PoisonError::into_inner).extend(paths);
    }

    /// Waits until all files are synced to disk, including those that another thread is flushing.
    ///
    /// # Errors
    /// A file could not be flushed, by this call or by an earlier one.
    pub fn flush(&self) -> Result<(), ModuleError> {
        let mut error = self.error.lock().unwrap_or_else(PoisonError::into_inner);
        if error.is_none() {
            let mut paths = self.paths.lock().unwrap_or_else(PoisonError::into_inner);
            let taken = std::mem::take(&mut *paths);
            // Release the lock, so that other module calls can add files during the flush.
            drop(paths);
            let flushed = RootFs::for_playbooks().and_then(|tree| tree.flush(&taken));
            *error = flushed.err().map(|error| error.to_string());
        }
        match &*error {
            Some(error) => Err(ModuleError::new(error)),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Call, Worker};
    use serde_json::json;

    #[test]
    fn files_are_on_the_disk_before_the_next_program_runs() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().canonicalize().unwrap().join("a");
        let worker = Worker { unflushed: Some(UnflushedFiles::default()), ..Worker::default() };
        let run = |module: &str, arguments: serde_json::Value| {
            let arguments = arguments.as_object().cloned().unwrap();
            worker.run(Call { module: module.to_owned(), arguments, ..Call::default() }, None).0
        };
        let unflushed = worker.unflushed.as_ref().unwrap();
        let waiting = || unflushed.paths.lock().unwrap().iter().cloned().collect::<Vec<_>>();
        assert_eq!(run("copy", json!({ "content": "a", "dest": path }))["changed"], true);
        assert_eq!(waiting(), [path]);
        assert_eq!(run("command", json!({ "argv": ["true"] }))["rc"], 0);
        assert!(waiting().is_empty());
        // A relative path cannot be flushed, which simulates a disk error. All later calls must
        // fail, since the kernel reports such an error only once.
        unflushed.add([PathBuf::from("relative")].into());
        for _ in 0..2 {
            assert_eq!(run("command", json!({ "argv": ["true"] }))["failed"], true);
        }
    }
}
