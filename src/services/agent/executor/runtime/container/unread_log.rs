//! Finds the part of a container's log that the executor has not received as output. Without IO.
//!
//! An attached connection delivers bytes without timestamps; the engine's log has lines with timestamps. [`LogSearch`]
//! finds the end of the received output in the log. If the text occurs there several times, because the task repeats a
//! line, the entry with the closest timestamp is used. [`BufferedLog`] finds where the log and the
//! output of a new connection overlap.

use jiff::{SignedDuration, Timestamp};
use std::collections::VecDeque;

/// Maximum number of bytes at the end of the output that are compared with the log.
const MAX_TAIL: usize = 16 * 1024;

/// The end of the output that was received on one stream, stdout or stderr.
#[derive(Debug, Default)]
pub struct OutputTail {
    tail: VecDeque<u8>,
    /// When the last bytes were received.
    time: Option<Timestamp>,
}

/// Searches the log for the end of the received output.
#[derive(Debug)]
pub struct LogSearch {
    /// The end of the received output.
    tail: Vec<u8>,
    /// When the last bytes of the output were received.
    time: Timestamp,
    /// The tail of the log that was read so far.
    log: VecDeque<u8>,
    /// The last entry that was read.
    last_entry: Option<EntryId>,
    /// The most probable end of the received output.
    best: Option<Match>,
}

/// Identifies an entry of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct EntryId {
    time: Timestamp,
    /// The entry's 1-based position among the entries with the same timestamp.
    number: usize,
}

/// An entry at which the tail of the log matches the tail of the received output.
#[derive(Debug, Clone, Copy)]
struct Match {
    kind: MatchKind,
    /// Time between the entry and the end of the output.
    distance: SignedDuration,
    entry: EntryId,
}

/// How the log matches the end of the output. Better matches sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MatchKind {
    Complete,
    /// The output ends with an unfinished line that the log does not have.
    WithoutUnfinishedLine,
}

/// Recognizes the entries of the log that were already received as output.
#[derive(Debug, Default)]
pub struct ReceivedEntries {
    /// The last received entry; `None`: all further entries are new.
    last: Option<EntryId>,
    /// The number of entries read so far that have the same time as `last`.
    count: usize,
}

/// Text that the engine logged after a new connection was opened. The connection may deliver the
/// same text again.
#[derive(Debug, Default)]
pub struct BufferedLog {
    text: Vec<u8>,
    /// Offsets in `text` at which entries begin.
    entries: Vec<usize>,
}

impl OutputTail {
    /// Adds output that was received at `time`.
    pub fn add(&mut self, bytes: &[u8], time: Timestamp) {
        push(&mut self.tail, bytes);
        self.time = Some(time);
    }

    /// When the last bytes were received.
    pub fn time(&self) -> Option<Timestamp> {
        self.time
    }

    /// Starts a search for this tail in the log. `None`: there was no output yet.
    pub fn search(&self) -> Option<LogSearch> {
        let tail = self.tail.iter().copied().collect();
        let time = self.time?;
        Some(LogSearch { tail, time, log: VecDeque::new(), last_entry: None, best: None })
    }
}

impl LogSearch {
    /// Reads the next entry of the log.
    pub fn add(&mut self, time: Timestamp, text: &[u8]) {
        push(&mut self.log, text);
        let same_time = self.last_entry.filter(|last| last.time == time);
        let entry = EntryId { time, number: same_time.map_or(0, |last| last.number) + 1 };
        self.last_entry = Some(entry);
        let Some(kind) = self.compare() else { return };
        let distance = time.duration_since(self.time).abs();
        if self.best.is_none_or(|best| (kind, distance) <= (best.kind, best.distance)) {
            self.best = Some(Match { kind, distance, entry });
        }
    }

    /// Ends the search after the last entry of the log.
    pub fn finish(self) -> ReceivedEntries {
        // There is no match if the log has lost the text or has it in another form. In that case,
        // the entries up to the time of the last output count as received.
        let last_by_time = EntryId { time: self.time, number: usize::MAX };
        let last = self.best.map_or(last_by_time, |found| found.entry);
        ReceivedEntries { last: Some(last), count: 0 }
    }

    /// Compares the log that was read so far with the output. Returns `None` if their tails differ.
    fn compare(&self) -> Option<MatchKind> {
        let newline = self.tail.iter().rposition(|byte| *byte == b'\n');
        let lines = self.tail.get(..newline.map_or(0, |newline| newline + 1)).unwrap_or_default();
        let has_unfinished_line = lines.len() < self.tail.len();
        if self.ends_with(&self.tail, b"") {
            return Some(MatchKind::Complete);
        }
        // An engine that stops may add the missing newline to an unfinished line, or lose the line.
        if has_unfinished_line && self.ends_with(&self.tail, b"\n") {
            return Some(MatchKind::Complete);
        }
        let lost_line = has_unfinished_line && self.ends_with(lines, b"");
        lost_line.then_some(MatchKind::WithoutUnfinishedLine)
    }

    /// Whether the log that was read so far ends with `text`, followed by `suffix`. If the engine
    /// has deleted older entries, only the part that the log still has is compared.
    fn ends_with(&self, text: &[u8], suffix: &[u8]) -> bool {
        let length = text.len() + suffix.len();
        // If the tail is the whole output, the log cannot have text before it.
        let is_whole_output = self.tail.len() < MAX_TAIL;
        if text.is_empty() || self.log.is_empty() || (is_whole_output && self.log.len() > length) {
            return false;
        }
        // The log begins at the start of a line, so the output must have a newline right before the
        // position at which the log begins.
        let byte_before = length.checked_sub(self.log.len() + 1).and_then(|index| text.get(index));
        let output = text.iter().chain(suffix).rev();
        byte_before.is_none_or(|byte| *byte == b'\n')
            && output.zip(self.log.iter().rev()).all(|(a, b)| a == b)
    }
}

impl ReceivedEntries {
    /// Whether the next entry of the log, which has this time, was not received yet.
    pub fn next_is_new(&mut self, time: Timestamp) -> bool {
        let Some(last) = self.last else { return true };
        self.count += usize::from(time == last.time);
        if time < last.time || (time == last.time && self.count <= last.number) {
            return false;
        }
        // All later entries are new, even if the clock was set back.
        self.last = None;
        true
    }
}

impl BufferedLog {
    pub fn add(&mut self, text: &[u8]) {
        self.entries.push(self.text.len());
        self.text.extend_from_slice(text);
    }

    /// The part of the text that comes before `output`, the first output of the new connection. Without an overlap,
    /// this is the whole text.
    pub fn before(&self, output: &[u8]) -> &[u8] {
        let repeats = |start: &usize| {
            let rest = self.text.get(*start..).unwrap_or_default();
            !rest.is_empty() && rest.iter().zip(output).all(|(a, b)| a == b)
        };
        // Prefer the start of a line, but a connection may also begin within one.
        let start = self.entries.iter().copied().find(repeats);
        let start = start.or_else(|| (0..self.text.len()).find(repeats));
        self.text.get(..start.unwrap_or(self.text.len())).unwrap_or_default()
    }

    pub fn all(&self) -> &[u8] {
        &self.text
    }
}

/// Appends `bytes`, and keeps only the last [`MAX_TAIL`] bytes.
fn push(tail: &mut VecDeque<u8>, bytes: &[u8]) {
    tail.extend(bytes.iter().skip(bytes.len().saturating_sub(MAX_TAIL)));
    tail.drain(..tail.len().saturating_sub(MAX_TAIL));
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// A line and when it was written, in milliseconds.
    type Line = (i64, String);

    fn time(ms: i64) -> Timestamp {
        Timestamp::from_millisecond(ms).unwrap()
    }

    /// The new part of `log` after output that ended with `received` at the time `at`, in milliseconds.
    fn rest(received: &str, at: i64, log: &[Line]) -> String {
        let mut output_tail = OutputTail::default();
        output_tail.add(received.as_bytes(), time(at));
        let mut search = output_tail.search().unwrap();
        log.iter().for_each(|(ms, line)| search.add(time(*ms), line.as_bytes()));
        let mut received_entries = search.finish();
        let new = log.iter().filter(|(ms, _)| received_entries.next_is_new(time(*ms)));
        new.map(|(_, line)| line.as_str()).collect()
    }

    fn log(lines: &[(i64, &str)]) -> Vec<Line> {
        lines.iter().map(|(ms, line)| (*ms, format!("{line}\n"))).collect()
    }

    #[test]
    fn the_log_continues_where_the_output_ended() {
        let lines = log(&[(0, "3"), (10, "13"), (20, "14"), (30, "15"), (30, "16")]);
        assert_eq!(rest("2\n3\n13\n14\n", 500, &lines), "15\n16\n");
        assert_eq!(rest("3\n13\n14\n15\n16\n", 31, &lines), "");
        assert_eq!(
            rest("4\n", 1, &lines[1..]),
            "13\n14\n15\n16\n",
            "without a match, the timestamp decides"
        );
        // The engine added the missing newline when the container ended.
        assert_eq!(rest("14\n15", 22, &log(&[(20, "14"), (90, "15")])), "");
        // The engine lost the beginning of a line.
        assert_eq!(rest("14\n15\nab", 22, &log(&[(20, "15"), (30, "c")])), "c\n");
    }

    #[test]
    fn equal_lines_are_distinguished_by_their_timestamps() {
        let lines = log(&[(0, "tick"), (100, "tick"), (200, "tick"), (300, "tick")]);
        assert_eq!(rest("tick\ntick\n", 104, &lines), "tick\ntick\n");
    }

    #[test]
    fn lines_after_a_new_entry_are_new() {
        let lines = log(&[(0, "a"), (5, "b"), (5, "c"), (3, "the clock was set back")]);
        assert_eq!(rest("a\nb\n", 6, &lines), "c\nthe clock was set back\n");
        let mut no_entries = ReceivedEntries::default();
        assert!(no_entries.next_is_new(time(0)), "all entries are new without earlier output");
    }

    #[test]
    fn log_text_that_a_new_connection_repeats_is_left_out() {
        let mut buffered = BufferedLog::default();
        ["one\n", "two\n", "\n"].iter().for_each(|line| buffered.add(line.as_bytes()));
        for (stream, before) in [
            ("two\n\nthree\n", "one\n"),
            ("two\n", "one\n"),
            ("\n", "one\ntwo\n"),
            ("ne\ntwo\n", "o"),
            ("three\n", "one\ntwo\n\n"),
        ] {
            assert_eq!(buffered.before(stream.as_bytes()), before.as_bytes(), "{stream}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

        /// For random lines, and a connection that ended after any of them.
        #[test]
        fn no_line_is_lost_or_repeated(
            lines in prop::collection::vec("[ab]{0,2}", 1..20), cut in 0_usize..20, first in 0_usize..20
        ) {
            let log: Vec<Line> =
                lines.iter().enumerate().map(|(n, line)| (n as i64 * 50, format!("{line}\n"))).collect();
            let text = |lines: &[Line]| lines.iter().map(|(_, line)| line.as_str()).collect::<String>();
            let cut = cut.min(log.len() - 1) + 1;
            // The log was rotated, but still has the last line that was received.
            let first = first.min(cut - 1);
            let rest = rest(&text(&log[..cut]), (cut as i64 - 1) * 50 + 10, &log[first..]);
            prop_assert_eq!(rest, text(&log[cut..]));
        }
    }
}
