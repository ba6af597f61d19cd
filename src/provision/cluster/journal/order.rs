//! Sorts new entries, which arrive from the hosts with different delays. Does no IO.

use super::LogEntry;
use jiff::Timestamp;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

/// How long an entry waits for earlier ones. journald wakes its readers up to 250 ms after a write.
const DELAY: Duration = Duration::from_millis(500);
const MAX_ENTRIES: usize = 10_000;

/// The time of an entry, and a number that keeps entries with the same time in the order of their arrival.
type Key = (Timestamp, u64);

#[derive(Default)]
pub(crate) struct ReorderBuffer {
    entries: BTreeMap<Key, LogEntry>,
    /// When each entry is due, in the order of arrival.
    deadlines: VecDeque<(Instant, Key)>,
    count: u64,
}

impl ReorderBuffer {
    pub fn add(&mut self, entry: LogEntry, now: Instant) {
        self.count += 1;
        self.deadlines.push_back((now + DELAY, (entry.time, self.count)));
        self.entries.insert((entry.time, self.count), entry);
    }

    pub fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.front().map(|(deadline, _)| *deadline)
    }

    /// The earliest entry, if any entry has waited long enough.
    pub fn take_due(&mut self, now: Instant) -> Option<LogEntry> {
        while self.deadlines.front().is_some_and(|(_, key)| !self.entries.contains_key(key)) {
            self.deadlines.pop_front();
        }
        if self.next_deadline()? > now && self.deadlines.len() <= MAX_ENTRIES {
            return None;
        }
        self.entries.pop_first().map(|(_, entry)| entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn entries_with_short_delays_are_sorted(entries in prop::collection::vec((0..3000_u32, 0..500_u32), 0..60)) {
            let (start, mut buffer, mut printed) = (Instant::now(), ReorderBuffer::default(), Vec::new());
            let mut arrivals: Vec<(u32, u32)> = entries.iter().map(|(time, delay)| (time + delay, *time)).collect();
            arrivals.sort_unstable();
            for (arrival, time) in arrivals {
                let now = start + Duration::from_millis(arrival.into());
                printed.extend(std::iter::from_fn(|| buffer.take_due(now)));
                let time = Timestamp::from_millisecond(time.into()).unwrap();
                buffer.add(LogEntry { time, host: String::new(), service: None, priority: 6, message: String::new() }, now);
            }
            printed.extend(std::iter::from_fn(|| buffer.take_due(start + Duration::from_secs(4))));
            prop_assert_eq!(printed.len(), entries.len());
            prop_assert!(printed.is_sorted_by_key(|entry| entry.time));
        }
    }
}
