use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Shortest interval between two checks of the files of a [`ReloadedFiles`].
pub const RELOAD_INTERVAL: Duration = Duration::from_secs(2);
/// How often the error is reported again while an unusable file does not change.
const REPORT_INTERVAL: Duration = Duration::from_secs(3600);

/// A value that is read from files, and read again when they change. If the new content is unusable, the error is
/// reported and the old value stays.
#[derive(Debug)]
pub struct ReloadedFiles<T> {
    files: Vec<PathBuf>,
    state: Mutex<State<T>>,
}

#[derive(Debug)]
struct State<T> {
    checked_at: Instant,
    /// The metadata of the files when `value` was read.
    value_stamps: FileStamps,
    /// The metadata of the files when they were last reported as unusable, and the time of that report.
    last_report: Option<(FileStamps, Instant)>,
    value: Arc<T>,
}

/// The inode, size and modification time of each file.
type FileStamps = Vec<Option<(u64, u64, i64, i64)>>;

impl<T> ReloadedFiles<T> {
    /// Reads the first value.
    ///
    /// # Errors
    /// The error of `read`.
    pub fn new<E>(files: Vec<PathBuf>, read: impl FnOnce() -> Result<T, E>) -> Result<Self, E> {
        let stamps = stamps_of(&files);
        let state = State {
            checked_at: Instant::now(),
            value_stamps: stamps,
            last_report: None,
            value: Arc::new(read()?),
        };
        Ok(Self { files, state: Mutex::new(state) })
    }

    /// The last value, without a check of the files.
    pub fn last(&self) -> Arc<T> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).value.clone()
    }

    /// Returns the current value. If the files have changed, calls `read`; if that fails, calls `report` once for each
    /// change, and then every hour.
    pub fn current<E>(
        &self,
        now: Instant,
        read: impl FnOnce() -> Result<T, E>,
        report: impl FnOnce(E),
    ) -> Arc<T> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if now.saturating_duration_since(state.checked_at) >= RELOAD_INTERVAL {
            state.checked_at = now;
            let stamps = stamps_of(&self.files);
            if stamps != state.value_stamps {
                // Unusable files are read at each check, even if they stay the same: a certificate may become valid.
                match read() {
                    Ok(value) => {
                        let value = Arc::new(value);
                        *state = State {
                            checked_at: now,
                            value_stamps: stamps,
                            last_report: None,
                            value,
                        };
                    }
                    Err(error) => state.report_unusable(stamps, now, || report(error)),
                }
            }
        }
        state.value.clone()
    }
}

impl<T> State<T> {
    fn report_unusable(&mut self, stamps: FileStamps, now: Instant, report: impl FnOnce()) {
        let is_reported = self.last_report.as_ref().is_some_and(|(reported, when)| {
            *reported == stamps && now.saturating_duration_since(*when) < REPORT_INTERVAL
        });
        if !is_reported {
            report();
            self.last_report = Some((stamps, now));
        }
    }
}

fn stamps_of(files: &[PathBuf]) -> FileStamps {
    let stamp = |path: &Path| {
        let meta = std::fs::metadata(path).ok()?;
        Some((meta.ino(), meta.len(), meta.mtime(), meta.mtime_nsec()))
    };
    files.iter().map(|path| stamp(path)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Fixture {
        _dir: tempfile::TempDir,
        file: PathBuf,
        number: ReloadedFiles<u32>,
        now: Instant,
        /// Number of reports about unusable files.
        report_count: usize,
    }

    impl Fixture {
        fn new() -> Self {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join("number");
            std::fs::write(&file, "1").unwrap();
            let number = ReloadedFiles::new(vec![file.clone()], || read(&file)).unwrap();
            Self { _dir: dir, file, number, now: Instant::now(), report_count: 0 }
        }

        fn write(&self, text: &str) {
            std::fs::write(&self.file, text).unwrap();
        }

        fn value_after(&mut self, time: Duration) -> u32 {
            self.now += time;
            *self.number.current(self.now, || read(&self.file), |_| self.report_count += 1)
        }
    }

    fn read(file: &Path) -> Result<u32, std::num::ParseIntError> {
        std::fs::read_to_string(file).unwrap().parse()
    }

    #[test]
    fn files_are_read_again_when_they_have_changed() {
        let mut fixture = Fixture::new();
        fixture.write("22");
        assert_eq!(fixture.value_after(Duration::ZERO), 1, "checks have a minimum interval");
        assert_eq!(fixture.value_after(RELOAD_INTERVAL), 22);
        assert_eq!(fixture.report_count, 0);
    }

    #[test]
    fn unusable_file_is_reported_once_and_hourly() {
        let mut fixture = Fixture::new();
        fixture.write("none");
        for _ in 0..100 {
            assert_eq!(fixture.value_after(RELOAD_INTERVAL), 1);
        }
        assert_eq!(fixture.report_count, 1);
        fixture.value_after(REPORT_INTERVAL);
        fixture.value_after(RELOAD_INTERVAL);
        assert_eq!(fixture.report_count, 2);
        fixture.write("none either");
        fixture.value_after(RELOAD_INTERVAL);
        assert_eq!(fixture.report_count, 3, "the file has changed");
        fixture.write("333");
        assert_eq!((fixture.value_after(RELOAD_INTERVAL), fixture.report_count), (333, 3));
    }
}
