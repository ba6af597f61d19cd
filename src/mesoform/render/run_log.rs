//! Writes a log of each run that changes hosts: `.mesoform/<cluster>/runs/<time>.jsonl`.

use jiff::Timestamp;
use mesoform_cluster::{OperatorDir, RunEvent, RunObserver};
use serde::Serialize;
use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// Number of logs to keep.
const MAX_LOGS: usize = 50;
/// Maximum number of lines buffered in memory until the cluster's folder exists. Until then, a run
/// logs a few lines per host.
const MAX_BUFFERED_LINES: usize = 100_000;

/// Writes events to a log, and forwards them to another observer.
pub struct RunLog {
    inner: Arc<dyn RunObserver>,
    log: Mutex<Log>,
}

enum Log {
    File(File),
    /// The cluster's folder does not exist yet: the first run creates it after its checks have
    /// passed.
    Buffering {
        cluster_dir: PathBuf,
        log_dir: PathBuf,
        lines: Vec<String>,
    },
    /// The log file could not be created.
    Disabled,
}

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    #[serde(flatten)]
    event: &'a RunEvent,
}

impl RunLog {
    /// Creates a log file in `log_dir`, and the folder if needed. Events are forwarded to `inner`.
    ///
    /// # Errors
    /// The folder or the file cannot be created.
    pub fn begin(log_dir: &Path, inner: Arc<dyn RunObserver>) -> io::Result<Self> {
        Ok(Self { inner, log: Mutex::new(Log::File(create_log(log_dir)?)) })
    }

    /// Same as [`Self::begin`], but creates the log file only when `cluster_dir` exists. A run
    /// that ends before that leaves no file.
    pub fn after_folder_exists(
        cluster_dir: &Path,
        log_dir: &Path,
        inner: Arc<dyn RunObserver>,
    ) -> Self {
        let (cluster_dir, log_dir) = (cluster_dir.to_owned(), log_dir.to_owned());
        Self { inner, log: Mutex::new(Log::Buffering { cluster_dir, log_dir, lines: Vec::new() }) }
    }
}

impl Log {
    /// Ignores errors: a full disk on the operator's machine must not stop the run.
    fn write(&mut self, line: String) {
        match self {
            Self::File(file) => drop(writeln!(file, "{line}")),
            Self::Disabled => {}
            Self::Buffering { cluster_dir, log_dir, lines } => {
                if lines.len() < MAX_BUFFERED_LINES {
                    lines.push(line);
                }
                if OperatorDir::exists(cluster_dir) {
                    let lines = std::mem::take(lines);
                    *self = create_log(log_dir).map_or(Self::Disabled, Self::File);
                    lines.into_iter().for_each(|line| self.write(line));
                }
            }
        }
    }
}

/// Creates a log file in `dir`, and `dir` if it is missing.
fn create_log(dir: &Path) -> io::Result<File> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    delete_oldest(dir)?;
    let now = Timestamp::now().strftime("%Y%m%dT%H%M%S%.3fZ");
    let name = format!("{now}-{}.jsonl", std::process::id());
    OpenOptions::new().create_new(true).append(true).mode(0o600).open(dir.join(name))
}

impl RunObserver for RunLog {
    fn on_event(&self, event: RunEvent) {
        if !matches!(event, RunEvent::Bytes { .. }) {
            let line = Line { time: Timestamp::now().to_string(), event: &event };
            let mut log = self.log.lock().unwrap_or_else(PoisonError::into_inner);
            let _ = serde_json::to_string(&line).map(|line| log.write(line));
        }
        self.inner.on_event(event);
    }
}

/// Deletes the oldest logs, so that there are at most [`MAX_LOGS`] including the next one.
fn delete_oldest(dir: &Path) -> io::Result<()> {
    let mut logs: Vec<_> = std::fs::read_dir(dir)?
        .filter_map(|entry| entry.ok().map(|entry| entry.path()))
        .filter(|path| path.extension().is_some_and(|extension| extension == "jsonl"))
        .collect();
    // File names start with the time.
    logs.sort();
    logs.iter().rev().skip(MAX_LOGS - 1).try_for_each(|old| delete(old))
}

/// Deletes a log. It may be missing, since other runs delete old logs at the same time.
fn delete(log: &Path) -> io::Result<()> {
    match std::fs::remove_file(log) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct NoObserver;
    impl RunObserver for NoObserver {
        fn on_event(&self, _: RunEvent) {}
    }

    #[test]
    fn runs_are_logged_and_old_logs_deleted() {
        let dir = tempfile::tempdir().unwrap();
        for old in 0..MAX_LOGS + 3 {
            std::fs::write(dir.path().join(format!("2000{old:04}.jsonl")), "").unwrap();
        }
        let log = RunLog::begin(dir.path(), Arc::new(NoObserver)).unwrap();
        log.on_event(RunEvent::Notice { message: "hello".into() });
        let mut files: Vec<_> =
            std::fs::read_dir(dir.path()).unwrap().map(|e| e.unwrap().path()).collect();
        files.sort();
        assert_eq!(files.len(), MAX_LOGS);
        let text = std::fs::read_to_string(files.last().unwrap()).unwrap();
        assert!(text.contains(r#""event":"notice","message":"hello""#), "{text}");
    }

    #[test]
    fn concurrent_deletion_of_old_logs_succeeds() {
        let dir = tempfile::tempdir().unwrap();
        for old in 0..500 {
            std::fs::write(dir.path().join(format!("2000{old:04}.jsonl")), "").unwrap();
        }
        std::thread::scope(|scope| {
            let runs: Vec<_> = (0..8).map(|_| scope.spawn(|| delete_oldest(dir.path()))).collect();
            runs.into_iter().for_each(|run| run.join().unwrap().unwrap());
        });
    }

    #[test]
    fn log_starts_after_folder_is_created() {
        let dir = tempfile::tempdir().unwrap();
        let (folder, runs) = (dir.path().join("c"), dir.path().join("c/runs"));
        let log = RunLog::after_folder_exists(&folder, &runs, Arc::new(NoObserver));
        log.on_event(RunEvent::Notice { message: "first".into() });
        assert!(!folder.exists());
        OperatorDir::open_or_create(&folder, "c").unwrap();
        log.on_event(RunEvent::Notice { message: "second".into() });
        log.on_event(RunEvent::Notice { message: "third".into() });
        let files: Vec<_> = std::fs::read_dir(&runs).unwrap().collect();
        let text = std::fs::read_to_string(files[0].as_ref().unwrap().path()).unwrap();
        assert!(text.lines().count() == 3 && text.contains("first"), "{text}");
    }
}
