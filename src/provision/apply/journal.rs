use crate::{ApplyError, Result};
use mesoform_plan::{Event, Outcome};
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Maximum line length in bytes, the same as in the protocol between the operator's `mesoform` and
/// this host.
const MAX_LINE: usize = 16 * 1024 * 1024;

/// The log of a job (the process that applies a plan or document): one event per line.
pub struct Journal {
    file: File,
    run_id: String,
    /// A crash or a full disk has cut off the last line.
    has_partial_line: bool,
}

impl Journal {
    /// Opens an existing journal for appending.
    pub fn open(path: &Path, run_id: &str) -> Result<Self> {
        let file = OpenOptions::new().read(true).append(true).open(path);
        let file = file.map_err(ApplyError::io("open", path))?;
        let has_partial_line =
            ends_with_partial_line(&file).map_err(ApplyError::io("read", path))?;
        Ok(Self { file, run_id: run_id.to_owned(), has_partial_line })
    }

    /// Appends an event. Ignores write errors, for example on a full disk, so that the job
    /// continues. The job's outcome is also stored in a separate file.
    pub fn write(&mut self, event: &Event) {
        if let Ok(mut line) = serde_json::to_vec(event) {
            line.push(b'\n');
            // Terminate the partial line first, or readers would skip this event with that line.
            if self.has_partial_line {
                line.insert(0, b'\n');
            }
            self.has_partial_line = self.file.write_all(&line).is_err();
        }
    }

    pub fn record_end(&mut self, outcome: &Outcome) {
        let run_id = self.run_id.clone();
        self.write(&Event::RunEnded { run_id, outcome: outcome.clone() });
        drop(self.file.sync_all());
    }
}

fn ends_with_partial_line(file: &File) -> io::Result<bool> {
    let length = file.metadata()?.len();
    let mut last = *b"\n";
    if length > 0 {
        file.read_exact_at(&mut last, length - 1)?;
    }
    Ok(last != *b"\n")
}

/// Reads a journal while a job writes it. The open file remains readable after its folder was
/// removed.
pub struct JournalReader {
    file: BufReader<File>,
    partial_line: Vec<u8>,
    /// Number of lines read, including truncated ones.
    pub events_read: u64,
}

impl JournalReader {
    pub fn open(path: &Path) -> Result<Self> {
        let file = File::open(path).map_err(ApplyError::io("open", path))?;
        Ok(Self { file: BufReader::new(file), partial_line: Vec::new(), events_read: 0 })
    }

    /// The next event, or `None` if there is no new one yet.
    pub fn next(&mut self) -> Result<Option<Event>> {
        loop {
            let limit = u64::try_from(MAX_LINE - self.partial_line.len()).unwrap_or(0);
            let read = self.file.by_ref().take(limit).read_until(b'\n', &mut self.partial_line);
            read.map_err(ApplyError::io("read", "journal.jsonl"))?;
            if self.partial_line.last() != Some(&b'\n') {
                // Drop the start of a line that is too long. The remainder is skipped like a truncated line.
                if self.partial_line.len() >= MAX_LINE {
                    self.partial_line.clear();
                }
                return Ok(None);
            }
            let line = std::mem::take(&mut self.partial_line);
            self.events_read += 1;
            // Skip a truncated line.
            if let Ok(event) = serde_json::from_slice(&line) {
                return Ok(Some(event));
            }
        }
    }
}

/// Counts the changes that a journal reports as made.
pub fn count_done_changes(path: &Path) -> usize {
    let Ok(file) = File::open(path) else { return 0 };
    let is_done =
        |line: &Vec<u8>| matches!(serde_json::from_slice(line), Ok(Event::ChangeDone { .. }));
    // A truncated line may not be valid UTF-8.
    BufReader::new(file).split(b'\n').map_while(|line| line.ok()).filter(is_done).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_after_a_partial_line_is_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("journal.jsonl");
        let events = ["a", "ü", "c"].map(|text| Event::Note { text: text.to_owned() });
        let write = |event| Journal::open(&path, "run").unwrap().write(event);
        File::create(&path).unwrap();
        write(&events[0]);
        write(&events[1]);
        // Simulate a crash in the middle of the two-byte character ü.
        let written = std::fs::read(&path).unwrap();
        let cut = written.iter().position(|byte| !byte.is_ascii()).unwrap() + 1;
        std::fs::write(&path, &written[..cut]).unwrap();
        write(&events[2]);
        let mut reader = JournalReader::open(&path).unwrap();
        assert_eq!(reader.next().unwrap().as_ref(), Some(&events[0]));
        assert_eq!(reader.next().unwrap().as_ref(), Some(&events[2]));
        assert_eq!((reader.next().unwrap(), reader.events_read), (None, 3));
    }
}
