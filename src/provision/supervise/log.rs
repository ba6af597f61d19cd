use std::collections::VecDeque;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// In bytes. A log of this size is renamed to `<log>.1`, replacing the previous one.
const MAX_SIZE: u64 = 16 * 1024 * 1024;

/// Bytes at the end of the output that are kept in memory, for error messages.
const TAIL_SIZE: usize = 4096;

/// Maximum number of output lines in an error message.
const TAIL_LINES: usize = 10;

/// The log file of a unit.
pub(crate) struct Log {
    path: PathBuf,
    max_size: u64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The open file, and its size in bytes.
    file: Option<(File, u64)>,
    /// The end of the output of the current process.
    tail: VecDeque<u8>,
    error_reported: bool,
}

impl Log {
    pub fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), max_size: MAX_SIZE, state: Mutex::default() }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Opens the file for a new process, recreating it if it was deleted, and clears the tail buffer.
    pub fn begin(&self) -> io::Result<()> {
        let mut state = self.lock_state();
        state.tail.clear();
        if state.file.is_none() || !self.path.exists() {
            state.file = Some(self.open()?);
        }
        Ok(())
    }

    /// Appends to the log. Ignores errors, such as a full disk, so that the unit is not blocked.
    pub fn write(&self, bytes: &[u8]) {
        let mut state = self.lock_state();
        state.tail.extend(bytes);
        let excess = state.tail.len().saturating_sub(TAIL_SIZE);
        state.tail.drain(..excess);
        match self.append(&mut state, bytes) {
            Ok(()) => state.error_reported = false,
            Err(error) if !state.error_reported => {
                state.error_reported = true;
                tracing::warn!(log = %self.path.display(), %error, "cannot write to the log");
            }
            Err(_) => {}
        }
    }

    /// The last lines of output of the current process.
    pub fn last_lines(&self) -> Vec<String> {
        let mut state = self.lock_state();
        let is_truncated = state.tail.len() == TAIL_SIZE;
        let text = String::from_utf8_lossy(state.tail.make_contiguous()).into_owned();
        let mut lines: Vec<&str> = text.lines().collect();
        // The first line in a full buffer is incomplete. Drop it, unless it is the only line.
        if is_truncated && lines.len() > 1 {
            lines.remove(0);
        }
        let first = lines.len().saturating_sub(TAIL_LINES);
        lines[first..].iter().map(|line| (*line).to_owned()).collect()
    }

    fn append(&self, state: &mut State, bytes: &[u8]) -> io::Result<()> {
        let is_full = |size: u64| size > 0 && size + bytes.len() as u64 > self.max_size;
        if state.file.as_ref().is_some_and(|(_, size)| is_full(*size)) {
            match std::fs::rename(&self.path, self.rotated_path()) {
                // The log was deleted or moved.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                renamed => renamed?,
            }
            state.file = None;
        }
        let (mut file, size) = match state.file.take() {
            Some(open) => open,
            None => self.open()?,
        };
        let written = file.write_all(bytes);
        state.file = Some((file, size + bytes.len() as u64));
        written
    }

    fn open(&self) -> io::Result<(File, u64)> {
        if let Some(folder) = self.path.parent() {
            std::fs::create_dir_all(folder)?;
        }
        let file = OpenOptions::new().append(true).create(true).mode(0o600).open(&self.path)?;
        let size = file.metadata()?.len();
        Ok((file, size))
    }

    fn rotated_path(&self) -> PathBuf {
        let mut rotated = self.path.clone().into_os_string();
        rotated.push(".1");
        rotated.into()
    }

    fn lock_state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::Log;

    #[test]
    fn full_log_is_rotated() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("deep/unit.log");
        let log = Log { max_size: 10, ..Log::new(&path) };
        log.begin().unwrap();
        for text in ["12345\n", "1234\n", "abc\n", "defghi\n"] {
            log.write(text.as_bytes());
        }
        let rotated = folder.path().join("deep/unit.log.1");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "defghi\n");
        assert_eq!(std::fs::read_to_string(rotated).unwrap(), "1234\nabc\n");
        assert_eq!(log.last_lines(), ["12345", "1234", "abc", "defghi"]);
    }

    #[test]
    fn a_deleted_log_is_created_again() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("unit.log");
        let log = Log { max_size: 10, ..Log::new(&path) };
        log.begin().unwrap();
        log.write(b"12345678\n");
        std::fs::remove_file(&path).unwrap();
        log.write(b"full\n");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "full\n");
        std::fs::remove_file(&path).unwrap();
        log.begin().unwrap();
        log.write(b"next\n");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "next\n");
    }

    #[test]
    fn the_end_of_one_long_line_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let log = Log::new(&folder.path().join("unit.log"));
        log.begin().unwrap();
        log.write(format!("{} the cause\n", "x".repeat(5_000)).as_bytes());
        let lines = log.last_lines();
        assert_eq!(lines.len(), 1);
        assert!(lines[0].ends_with("x the cause"), "{lines:?}");
    }

    #[test]
    fn log_tail_is_limited() {
        let folder = tempfile::tempdir().unwrap();
        let log = Log::new(&folder.path().join("unit.log"));
        log.begin().unwrap();
        (0..2_000).for_each(|line| log.write(format!("line {line}\n").as_bytes()));
        let lines = log.last_lines();
        assert_eq!(lines.len(), 10);
        assert_eq!(lines.last().map(String::as_str), Some("line 1999"));
        log.begin().unwrap();
        assert!(log.last_lines().is_empty());
    }
}
