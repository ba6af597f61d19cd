//! A log file with a stream of the task's output: `stdout`, and rotated files `stdout.1` to
//! `stdout.5`.

use super::account::Account;
use super::log_times::IndexWriter;
use mesoform_api::Timestamp;
use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// Number of rotated files.
pub const MAX_FILES: usize = 5;

/// A log file that is rotated before it exceeds its maximum size.
/// The task may change the files in this folder. So symlinks are never followed, and only files
/// that this log has created are opened or chowned.
#[derive(Debug)]
pub struct Log {
    path: PathBuf,
    owner: Option<Account>,
    /// Maximum size of each file, in bytes.
    limit: u64,
    file: File,
    /// The size of `file`, in bytes.
    size: u64,
    /// Whether the last byte was a newline.
    line_ended: bool,
    /// Whether the loss of output was logged.
    has_warned: bool,
    times: Option<IndexWriter>,
}

impl Log {
    /// Creates a log at `path` that belongs to `owner`. Each file has at most `limit` bytes.
    pub fn create(path: PathBuf, owner: Option<Account>, limit: u64) -> io::Result<Self> {
        // A fetched archive may have contained a file with this name.
        match std::fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let file = create_new(&path, owner.as_ref())?;
        let limit = limit.max(1);
        Ok(Self {
            path,
            owner,
            limit,
            file,
            size: 0,
            line_ended: false,
            has_warned: false,
            times: None,
        })
    }

    /// Also records when bytes arrive. The log must be in a task's sandbox.
    pub fn with_times(self) -> Self {
        let mut times = IndexWriter::new(self.path.clone(), MAX_FILES + 1);
        let _ = times.begin(&self.file);
        Self { times: Some(times), ..self }
    }

    /// Appends `bytes`. If the disk is full, they are lost: a task never waits for its log.
    pub fn write(&mut self, bytes: &[u8]) {
        self.write_at(bytes, Timestamp::now());
    }

    pub fn write_at(&mut self, mut bytes: &[u8], now: Timestamp) {
        while !bytes.is_empty() {
            let (fitting, rest) = bytes.split_at(self.fitting_length(bytes));
            if fitting.is_empty() {
                self.rotate();
            } else {
                if let Some(times) = &mut self.times {
                    let _ = times.note(&self.file, now);
                }
                self.append(fitting);
                bytes = rest;
            }
        }
    }

    /// The number of bytes that fit into this file, preferably whole lines. Always more than 0 if
    /// the file is empty.
    fn fitting_length(&self, bytes: &[u8]) -> usize {
        let space = usize::try_from(self.limit.saturating_sub(self.size)).unwrap_or(usize::MAX);
        let Some(part) = bytes.get(..space).filter(|_| space < bytes.len()) else {
            return bytes.len();
        };
        match part.iter().rposition(|byte| *byte == b'\n') {
            Some(newline) => newline + 1,
            // Do not split a line that fits into the next file.
            None if self.size > 0 && self.line_ended => 0,
            None => space,
        }
    }

    fn append(&mut self, bytes: &[u8]) {
        self.line_ended = bytes.ends_with(b"\n");
        match self.file.write_all(bytes) {
            Ok(()) => self.size += bytes.len() as u64,
            Err(error) => {
                self.log_error(&error);
                self.size = self.file.metadata().map_or(self.size, |metadata| metadata.len());
            }
        }
    }

    /// Rotates the files. If a new file cannot be created, the present one is truncated, so that
    /// the size limit always holds.
    fn rotate(&mut self) {
        match self.next_file() {
            Ok(file) => self.file = file,
            Err(error) => {
                self.log_error(&error);
                let truncated = self.file.set_len(0);
                truncated.unwrap_or_else(|error| self.log_error(&error));
            }
        }
        self.size = 0;
        if let Some(times) = &mut self.times {
            let _ = times.begin(&self.file);
        }
    }

    /// Increases the number in the name of each rotated file by 1, renames the present file to
    /// number 1, and creates a new file.
    fn next_file(&self) -> io::Result<File> {
        for n in (1..MAX_FILES).rev() {
            // Missing files are ignored.
            let _ = std::fs::rename(numbered(&self.path, n), numbered(&self.path, n + 1));
        }
        match std::fs::rename(&self.path, numbered(&self.path, 1)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => create_new(&self.path, self.owner.as_ref()),
        }
    }

    fn log_error(&mut self, error: &io::Error) {
        if !self.has_warned {
            self.has_warned = true;
            tracing::warn!(path = %self.path.display(), %error, "output of the task is lost");
        }
    }
}

/// `stdout.1` is the latest rotated file.
pub fn numbered(path: &Path, n: usize) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{n}"));
    name.into()
}

/// Creates a file that must not exist yet.
fn create_new(path: &Path, owner: Option<&Account>) -> io::Result<File> {
    let file = OpenOptions::new()
        .append(true)
        .create_new(true)
        .mode(0o644)
        .custom_flags(nix::libc::O_NOFOLLOW)
        .open(path)?;
    if let Some(owner) = owner {
        nix::unistd::fchown(&file, Some(owner.uid), Some(owner.gid))?;
    }
    // Set the mode again, since the umask may have restricted it.
    file.set_permissions(Permissions::from_mode(0o644))?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn log(dir: &Path, limit: u64) -> Log {
        Log::create(dir.join("stdout"), None, limit).unwrap()
    }

    fn read(dir: &Path, name: &str) -> String {
        std::fs::read_to_string(dir.join(name)).unwrap_or_default()
    }

    #[test]
    fn full_files_are_rotated_between_lines() {
        let dir = tempfile::tempdir().unwrap();
        let mut log = log(dir.path(), 10);
        log.write(b"one\ntwo\nthree\n");
        log.write(b"four\n");
        let files = ["stdout", "stdout.1", "stdout.2"].map(|name| read(dir.path(), name));
        assert_eq!(files, ["four\n", "three\n", "one\ntwo\n"]);
    }

    #[test]
    fn the_number_of_rotated_files_is_limited() {
        let dir = tempfile::tempdir().unwrap();
        let mut log = log(dir.path(), 2);
        (0..9).for_each(|n| log.write(format!("{n}\n").as_bytes()));
        let mut names: Vec<String> = std::fs::read_dir(dir.path())
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        let all: Vec<String> =
            names.iter().map(|name| format!("{name}={}", read(dir.path(), name).trim())).collect();
        assert_eq!(
            all.join(" "),
            "stdout=8 stdout.1=7 stdout.2=6 stdout.3=5 stdout.4=4 stdout.5=3"
        );
    }

    #[test]
    fn links_instead_of_log_files_are_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        let other_file = dir.path().join("precious");
        std::fs::write(&other_file, "mine").unwrap();
        let mut log = log(dir.path(), 4);
        log.write(b"abc\n");
        std::fs::remove_file(dir.path().join("stdout")).unwrap();
        std::os::unix::fs::symlink(&other_file, dir.path().join("stdout")).unwrap();
        log.write(b"def\n"); // The symlink is rotated like a file.
        assert_eq!(read(dir.path(), "stdout"), "def\n");
        std::fs::remove_file(dir.path().join("stdout.1")).unwrap();
        std::fs::create_dir(dir.path().join("stdout.1")).unwrap();
        std::fs::write(dir.path().join("stdout.1/x"), "").unwrap();
        std::fs::create_dir(dir.path().join("stdout.2")).unwrap();
        std::fs::write(dir.path().join("stdout.2/x"), "").unwrap();
        for _ in 0..20 {
            log.write(b"ghi\n");
        }
        assert_eq!(read(dir.path(), "precious"), "mine");
        assert!(read(dir.path(), "stdout").len() <= 4);
        std::fs::remove_dir_all(dir.path()).unwrap();
        // Without the folder, the output is lost, but the log does not panic.
        log.write(b"jkl\nmno\n");
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

        #[test]
        fn rotated_files_contain_the_whole_output_in_order(
            chunks in prop::collection::vec("[ab\n]{0,12}", 0..8), limit in 40_u64..60
        ) {
            let dir = tempfile::tempdir().unwrap();
            let mut log = log(dir.path(), limit);
            chunks.iter().for_each(|chunk| log.write(chunk.as_bytes()));
            let names = ["stdout.5", "stdout.4", "stdout.3", "stdout.2", "stdout.1", "stdout"];
            let files = names.map(|name| read(dir.path(), name));
            prop_assert!(files.iter().all(|file| file.len() as u64 <= limit));
            prop_assert_eq!(files.concat(), chunks.concat());
        }
    }
}
