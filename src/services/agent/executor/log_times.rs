//! When the bytes of a log were written. The log itself stays as the task has written it.
//!
//! Each file of a log has an index in the task's folder, out of the task's reach. It is named after the file's inode,
//! which a rotation keeps. A record is two little-endian numbers of 64 bits: an offset in the file, and the milliseconds
//! since 1970 at which the bytes from there on arrived. Both only increase.

use mesoform_api::Timestamp;
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

const RECORD_BYTES: u64 = 16;
/// An index that exceeds its log by this much gets only one record a second.
const MAX_EXCESS_BYTES: u64 = 64 << 10;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Record {
    pub offset: u64,
    pub time: Timestamp,
}

/// Writes the indexes of one stream. After a failure, lines have an earlier time, or none.
#[derive(Debug)]
pub struct IndexWriter {
    log: PathBuf,
    max_files: usize,
    /// Oldest first.
    paths: VecDeque<PathBuf>,
    index: Option<Index>,
    last: Record,
}

#[derive(Debug)]
pub struct Index {
    file: File,
    records: u64,
}

/// `log` is `sandbox/stdout` or `sandbox/stderr`.
fn path(log: &Path, inode: u64) -> PathBuf {
    let name = format!("{}.{inode}.times", log.file_name().unwrap_or_default().display());
    log.parent().unwrap_or(log).with_file_name(name)
}

impl IndexWriter {
    pub fn new(log: PathBuf, max_files: usize) -> Self {
        Self { log, max_files, paths: VecDeque::new(), index: None, last: Record::default() }
    }

    /// Begins the index of an empty file, and deletes that of the oldest one.
    pub fn begin(&mut self, log: &File) -> io::Result<()> {
        (self.index, self.last.offset) = (None, 0);
        let path = path(&self.log, log.metadata()?.ino());
        self.paths.retain(|other| *other != path);
        self.paths.push_back(path.clone());
        let surplus = self.paths.len().saturating_sub(self.max_files);
        self.paths.drain(..surplus).for_each(|old| drop(fs::remove_file(old)));
        self.index = Some(Index { file: File::create(path)?, records: 0 });
        Ok(())
    }

    /// Call this before bytes are appended to `log`, so that no reader finds them without their record.
    pub fn note(&mut self, log: &File, now: Timestamp) -> io::Result<()> {
        let Some(index) = &mut self.index else { return Ok(()) };
        let is_large = index.records * RECORD_BYTES > self.last.offset + MAX_EXCESS_BYTES;
        if index.records > 0 && now < self.last.time.plus_millis(if is_large { 1000 } else { 1 }) {
            return Ok(());
        }
        // The task itself may append to the file, or truncate it.
        let offset = log.metadata()?.len();
        if offset < self.last.offset {
            index.file.set_len(0)?;
            index.records = 0;
        }
        self.last = Record { offset, time: now.max(self.last.time) };
        let record = [offset.to_le_bytes(), self.last.time.millis().to_le_bytes()];
        index.file.write_all_at(record.as_flattened(), index.records * RECORD_BYTES)?;
        index.records += 1;
        Ok(())
    }
}

impl Index {
    /// `None` for the tasks of older executors.
    pub fn open(log: &Path, inode: u64) -> Option<Self> {
        let file = File::open(path(log, inode)).ok()?;
        Some(Self { records: file.metadata().ok()?.len() / RECORD_BYTES, file })
    }

    /// The offset of the first byte that has arrived at `time` or later.
    pub fn offset_at(&self, time: Timestamp) -> Option<u64> {
        let number = self.partition_point(|record| record.time < time);
        Some(self.read(number, 1).first()?.offset)
    }

    /// The records for the bytes from `start` to `end`.
    pub fn between(&self, start: u64, end: u64) -> Vec<Record> {
        let first = self.partition_point(|record| record.offset <= start).saturating_sub(1);
        self.read(first, self.partition_point(|record| record.offset < end).saturating_sub(first))
    }

    fn partition_point(&self, is_before: impl Fn(&Record) -> bool) -> u64 {
        let (mut low, mut high) = (0, self.records);
        while low < high {
            let middle = low.midpoint(high);
            match self.read(middle, 1).first().is_some_and(&is_before) {
                true => low = middle + 1,
                false => high = middle,
            }
        }
        low
    }

    fn read(&self, first: u64, count: u64) -> Vec<Record> {
        let mut records = vec![[[0; 8]; 2]; count as usize];
        let bytes = records.as_flattened_mut().as_flattened_mut();
        if self.file.read_exact_at(bytes, first * RECORD_BYTES).is_err() {
            return Vec::new();
        }
        let parse = |[offset, time]: [[u8; 8]; 2]| Record {
            offset: u64::from_le_bytes(offset),
            time: Timestamp::from_millis(i64::from_le_bytes(time)),
        };
        records.into_iter().map(parse).collect()
    }
}
