//! Reads a log and its rotated files as one sequence of bytes, while the executor writes and renames them.

use super::lines::{self, MAX_LINE_BYTES};
use crate::api::sandbox;
use crate::executor::log::{MAX_FILES, numbered};
use crate::executor::log_times::{Index, Record};
use crate::paths::AgentPaths;
use mesoform_api::Timestamp;
use mesoform_streams::agent::{Period, ReadFrom};
use sha2::{Digest as _, Sha256};
use std::fmt;
use std::fs::File;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

/// The number of bytes that are read at once. It must exceed [`MAX_LINE_BYTES`].
const READ_SIZE: usize = 64 << 10;
/// A reader of a dump must keep up with the rotation of the files.
const EXACT_READ_SIZE: usize = 1 << 20;
/// The number of bytes at the start of a file that identify it.
const FINGERPRINT_BYTES: u64 = 256;

/// The files of one stream.
pub struct LogFiles<'a> {
    pub paths: &'a AgentPaths,
    /// The file to which the executor writes.
    pub newest: PathBuf,
    pub period: Period,
    /// Batches have bytes in place of lines.
    pub is_exact: bool,
}

pub struct Batch {
    pub lines: Vec<String>,
    pub times: Vec<Timestamp>,
    pub bytes: Vec<u8>,
    pub next: ReadFrom,
    pub has_gap: bool,
    pub is_at_end: bool,
}

/// A position that stays valid when its file is renamed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Position {
    inode: u64,
    offset: u64,
    /// A hash of the first bytes before `offset`. A new file may get the inode of a removed one.
    fingerprint: u64,
}

struct OpenFile {
    file: File,
    inode: u64,
    size: u64,
    index: Option<Index>,
}

/// Open files, oldest first. Offsets count from the start of the first.
struct Sequence(Vec<OpenFile>);

impl LogFiles<'_> {
    /// The next lines. `is_complete`: no further bytes will be written. `None`: the files were rotated
    /// meanwhile; try again.
    pub fn read(&self, from: &ReadFrom, is_complete: bool) -> Option<Batch> {
        let position = match from {
            ReadFrom::Position(text) => Position::parse(text),
            ReadFrom::Start | ReadFrom::Tail(_) => None,
        };
        let empty = |next| Batch {
            lines: Vec::new(),
            times: Vec::new(),
            bytes: Vec::new(),
            next,
            has_gap: false,
            is_at_end: true,
        };
        let newest = inode_and_size(&self.newest);
        if position.is_some_and(|position| Some((position.inode, position.offset)) == newest) {
            return Some(empty(from.clone()));
        }
        let (sequence, found) = self.open(position);
        if inode_and_size(&self.newest).map(|(inode, _)| inode) != newest.map(|(inode, _)| inode) {
            return None;
        }
        let Period { since, until } = self.period;
        let end = until.and_then(|time| sequence.first_line_at(time.plus_millis(1)));
        let end = end.unwrap_or(sequence.size());
        let start = match from {
            ReadFrom::Tail(count) => sequence.start_of_last_lines(*count, end),
            ReadFrom::Start | ReadFrom::Position(_) => found.unwrap_or(0),
        };
        let start = start.max(since.and_then(|time| sequence.first_line_at(time)).unwrap_or(0));
        let limit = if self.is_exact { EXACT_READ_SIZE } else { READ_SIZE };
        let bytes = sequence.read(start, end.saturating_sub(start).min(limit as u64) as usize);
        let has_all_bytes = bytes.len() < limit;
        let (lines, taken) = if self.is_exact {
            (Vec::new(), bytes.len())
        } else {
            lines::split(&bytes, is_complete && has_all_bytes)
        };
        // With all files in use, earlier ones may have been removed.
        let may_lack_start = self.is_exact && position.is_none() && sequence.0.len() > MAX_FILES;
        let Some(next) = sequence.position(start + taken as u64) else {
            // There is no file yet, so all lines that appear later are new.
            return Some(empty(ReadFrom::Start));
        };
        let starts = lines::starts(&bytes).take(lines.len()).map(|offset| start + offset as u64);
        Some(Batch {
            times: sequence.times(&Vec::from_iter(starts)).unwrap_or_default(),
            lines,
            next: ReadFrom::Position(next.to_string()),
            has_gap: position.is_some() && found.is_none() || may_lack_start,
            is_at_end: has_all_bytes && taken == bytes.len(),
            bytes: if self.is_exact { bytes } else { Vec::new() },
        })
    }

    /// Opens the files from the newest back to that of `position`, and returns its offset if it still
    /// exists. A rotation moves files in the same direction, so a file may be seen twice, but is not missed.
    fn open(&self, position: Option<Position>) -> (Sequence, Option<u64>) {
        let rotated = (1..=MAX_FILES).map(|number| numbered(&self.newest, number));
        let paths = std::iter::once(self.newest.clone()).chain(rotated);
        let (mut files, mut found) = (Vec::<OpenFile>::new(), None);
        for file in paths.filter_map(|path| self.open_file(&path)) {
            found = position.filter(|position| file.has(position)).map(|position| position.offset);
            if files.iter().all(|newer| newer.inode != file.inode) {
                files.insert(0, file);
            }
            if found.is_some() {
                break;
            }
        }
        (Sequence(files), found)
    }

    /// The task may have replaced the file, for example by a link to a file of the host.
    fn open_file(&self, path: &Path) -> Option<OpenFile> {
        inode_and_size(path)?;
        let file = sandbox::open(self.paths, path.to_str()?).ok()?.file;
        let metadata = file.metadata().ok()?;
        let index = Index::open(&self.newest, metadata.ino());
        Some(OpenFile { file, inode: metadata.ino(), size: metadata.len(), index })
    }
}

/// `None` unless `path` is a regular file.
fn inode_and_size(path: &Path) -> Option<(u64, u64)> {
    let metadata = std::fs::symlink_metadata(path).ok().filter(|metadata| metadata.is_file())?;
    Some((metadata.ino(), metadata.len()))
}

impl OpenFile {
    fn position(&self, offset: u64) -> Position {
        let hash = Sha256::digest(self.read(0, offset.min(FINGERPRINT_BYTES) as usize));
        let fingerprint = hash.iter().take(4).fold(0, |all, byte| all << 8 | u64::from(*byte));
        Position { inode: self.inode, offset, fingerprint }
    }

    fn has(&self, position: &Position) -> bool {
        position.offset <= self.size && self.position(position.offset) == *position
    }

    /// Returns fewer bytes at the end of the file.
    fn read(&self, offset: u64, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; self.size.saturating_sub(offset).min(length as u64) as usize];
        let read = self.file.read_at(&mut bytes, offset).unwrap_or(0);
        bytes.truncate(read);
        bytes
    }
}

impl Sequence {
    fn read(&self, mut offset: u64, length: usize) -> Vec<u8> {
        let mut bytes = Vec::new();
        for file in &self.0 {
            bytes.extend(file.read(offset, length - bytes.len()));
            offset = offset.saturating_sub(file.size);
        }
        bytes
    }

    /// `None` if there is no file.
    fn position(&self, mut offset: u64) -> Option<Position> {
        let (newest, older) = self.0.split_last()?;
        for file in older {
            if offset < file.size {
                return Some(file.position(offset));
            }
            offset -= file.size;
        }
        Some(newest.position(offset))
    }

    fn size(&self) -> u64 {
        self.0.iter().fold(0u64, |size, file| size.saturating_add(file.size))
    }

    /// The files that have an index, each with its own offset and size.
    fn indexes(&self) -> impl Iterator<Item = (u64, u64, &Index)> {
        let mut end = 0u64;
        self.0.iter().filter_map(move |file| {
            let start = end;
            end = end.saturating_add(file.size);
            Some((start, end - start, file.index.as_ref()?))
        })
    }

    /// The offset of the first line that has begun at `time` or later, or else the end. `None`: the log has no times.
    fn first_line_at(&self, time: Timestamp) -> Option<u64> {
        self.indexes().next()?;
        let found = self
            .indexes()
            .find_map(|(start, size, index)| Some(start + index.offset_at(time)?.min(size)));
        let Some(before) = found.unwrap_or(self.size()).checked_sub(1) else { return Some(0) };
        let bytes = self.read(before, MAX_LINE_BYTES);
        let line_end = bytes.iter().position(|byte| *byte == b'\n');
        Some(before + line_end.map_or(bytes.len(), |end| end + 1) as u64)
    }

    /// When the bytes at these ascending offsets have arrived.
    fn times(&self, offsets: &[u64]) -> Option<Vec<Timestamp>> {
        let (first, end) = (*offsets.first()?, offsets.last()? + 1);
        let mut records = Vec::new();
        for (start, size, index) in self.indexes() {
            let own =
                index.between(first.saturating_sub(start), end.saturating_sub(start).min(size));
            records.extend(own.into_iter().map(|it| Record { offset: start + it.offset, ..it }));
        }
        let time = |offset: &u64| {
            let after = records.partition_point(|record| record.offset <= *offset);
            Some(records.get(after.saturating_sub(1))?.time)
        };
        offsets.iter().map(time).collect()
    }

    /// Looks only at the first `size` bytes.
    fn start_of_last_lines(&self, count: usize, size: u64) -> u64 {
        let earliest =
            size.saturating_sub((count as u64).saturating_mul(MAX_LINE_BYTES as u64 + 1));
        // The last byte belongs to the last line, even if it is a line end.
        let (mut end, mut missing) = (size.saturating_sub(1), count);
        while end > earliest {
            let start = end.saturating_sub(READ_SIZE as u64).max(earliest);
            let bytes = self.read(start, (end - start) as usize);
            for (index, _) in bytes.iter().enumerate().rev().filter(|(_, byte)| **byte == b'\n') {
                missing -= 1;
                if missing == 0 {
                    return start + index as u64 + 1;
                }
            }
            end = start;
        }
        earliest
    }
}

impl Position {
    fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.split('.').map(|number| u64::from_str_radix(number, 16).ok());
        let (inode, offset, fingerprint) = (numbers.next()??, numbers.next()??, numbers.next()??);
        Some(Self { inode, offset, fingerprint })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}.{:x}.{:x}", self.inode, self.offset, self.fingerprint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::log::Log;
    use proptest::collection::vec;
    use proptest::prelude::*;

    struct Reader {
        paths: AgentPaths,
        newest: PathBuf,
        from: ReadFrom,
        had_gap: bool,
        _dir: tempfile::TempDir,
    }

    impl Reader {
        fn new(from: ReadFrom) -> Self {
            let dir = tempfile::tempdir().unwrap();
            let paths = AgentPaths { work_dir: dir.path().into(), run_dir: dir.path().into() };
            let sandbox = paths.tasks().join("a/sandbox");
            std::fs::create_dir_all(&sandbox).unwrap();
            Self { paths, newest: sandbox.join("stdout"), from, had_gap: false, _dir: dir }
        }

        fn log(&self, limit: u64) -> Log {
            Log::create(self.newest.clone(), None, limit).unwrap()
        }

        fn read(&mut self, is_complete: bool) -> Vec<String> {
            let files = LogFiles {
                is_exact: false,
                paths: &self.paths,
                newest: self.newest.clone(),
                period: Period::default(),
            };
            let batch = files.read(&self.from, is_complete).unwrap();
            self.from = batch.next;
            self.had_gap |= batch.has_gap;
            batch.lines
        }
    }

    proptest! {
        #[test]
        fn a_period_selects_the_lines_that_have_begun_in_it(
            writes in vec("[a-z]{1,4}(\n[a-z]{0,3})?", 1..12), since in 0..12i64, until in 0..12i64, tail in 0..20usize,
        ) {
            let reader = Reader::new(ReadFrom::Tail(tail));
            let (mut log, mut expected) = (reader.log(32).with_times(), Vec::<(String, Timestamp)>::new());
            for (text, time) in writes.iter().zip((0..).map(Timestamp::from_millis)) {
                log.write_at(text.as_bytes(), time);
                for piece in text.split_inclusive('\n') {
                    match expected.last_mut().filter(|(line, _)| !line.ends_with('\n')) {
                        Some((line, _)) => line.push_str(piece),
                        None => expected.push((piece.to_owned(), time)),
                    }
                }
            }
            expected.retain(|(_, time)| (since..=until).contains(&time.millis()));
            let last = expected.split_off(expected.len().saturating_sub(tail));
            let expected: (Vec<_>, Vec<_>) = last.into_iter().map(|(line, time)| (line.replace('\n', ""), time)).unzip();
            let [since, until] = [since, until].map(|time| Some(Timestamp::from_millis(time)));
            let files = LogFiles { is_exact: false, paths: &reader.paths, newest: reader.newest, period: Period { since, until } };
            let batch = files.read(&reader.from, true).unwrap();
            prop_assert!(batch.is_at_end);
            prop_assert_eq!((batch.lines, batch.times), expected);
        }

        #[test]
        fn each_line_is_read_once_across_rotations(writes in vec("([a-z]{0,9}\n)?[a-z]{0,9}\n?", 0..30)) {
            let mut reader = Reader::new(ReadFrom::Start);
            let (mut log, mut lines) = (reader.log(32), Vec::new());
            for text in &writes {
                log.write(text.as_bytes());
                lines.extend(reader.read(false));
            }
            lines.extend(reader.read(true));
            let written = writes.concat();
            prop_assume!(written.lines().all(|line| line.len() < 64));
            prop_assert_eq!(lines, written.lines().collect::<Vec<_>>());
            prop_assert!(!reader.had_gap);
        }
    }

    #[test]
    fn the_last_lines_may_be_in_rotated_files() {
        for (count, expected) in [(0, ""), (1, "5"), (4, "2345"), (usize::MAX, "12345")] {
            let mut reader = Reader::new(ReadFrom::Tail(count));
            let mut log = reader.log(4);
            log.write(b"1\n2\n3\n4\n5\n");
            assert_eq!(reader.read(false).concat(), expected);
            log.write(b"6\n");
            assert_eq!(reader.read(false), ["6"]);
        }
    }

    #[test]
    fn all_lines_of_a_task_that_starts_later_are_new() {
        let mut reader = Reader::new(ReadFrom::Tail(0));
        assert!(reader.read(false).is_empty());
        reader.log(100).write(b"first\n");
        assert_eq!(reader.read(false), ["first"]);
    }

    #[test]
    fn a_reader_whose_file_was_removed_continues_with_the_oldest() {
        let mut reader = Reader::new(ReadFrom::Start);
        let mut log = reader.log(2);
        log.write(b"0\n");
        assert_eq!(reader.read(false), ["0"]);
        log.write(b"1\n2\n3\n4\n5\n6\n7\n8\n9\nx");
        assert_eq!((reader.read(false).concat().as_str(), reader.had_gap), ("56789", true));
    }

    #[test]
    fn an_index_is_deleted_with_its_file() {
        let reader = Reader::new(ReadFrom::Start);
        reader.log(2).with_times().write(&b"x\n".repeat(50));
        let in_task_folder = std::fs::read_dir(reader.paths.tasks().join("a")).unwrap().flatten();
        assert_eq!(in_task_folder.filter(|entry| entry.path().is_file()).count(), MAX_FILES + 1);
    }

    #[test]
    fn links_are_not_followed() {
        let mut reader = Reader::new(ReadFrom::Start);
        let secret = reader.paths.work_dir.join("secret");
        std::fs::write(&secret, "key\n").unwrap();
        std::os::unix::fs::symlink(secret, &reader.newest).unwrap();
        assert!(reader.read(true).is_empty());
    }
}
