//! Reads the journals of hosts, and merges them in the order of time.

mod entry;
mod order;
mod reader;

pub use entry::LogEntry;
pub(crate) use order::ReorderBuffer;
pub(crate) use reader::JournalReader;

use crate::Service;
use jiff::Timestamp;

/// Which entries are wanted.
#[derive(Debug, Clone)]
pub struct LogQuery {
    pub services: Vec<Service>,
    pub since: Option<Timestamp>,
    pub until: Option<Timestamp>,
    /// Only this many of the entries that exist, the latest of all hosts together.
    pub tail: Option<usize>,
    /// Also the entries that are added later.
    pub follow: bool,
}

impl LogQuery {
    pub fn includes(&self, time: Timestamp) -> bool {
        self.since.is_none_or(|since| since <= time) && self.until.is_none_or(|until| time <= until)
    }
}
