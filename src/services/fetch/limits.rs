use crate::Cause;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Limits for the files of one task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Size of one fetched file, in bytes.
    pub file_bytes: u64,
    /// Size of everything that is unpacked, in bytes.
    pub unpacked_bytes: u64,
    /// Number of files, folders and links that are unpacked.
    pub unpacked_entries: u64,
    /// Memory for unpacking, in bytes.
    pub memory_bytes: u64,
    /// How long a server may send no data.
    pub read_timeout: Duration,
    /// Initial backoff between attempts to download a file. It doubles with each further
    /// attempt that receives no new data.
    pub retry_pause: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            file_bytes: 100_000_000_000,
            unpacked_bytes: 400_000_000_000,
            unpacked_entries: 10_000_000,
            memory_bytes: 128 * 1024 * 1024,
            read_timeout: Duration::from_secs(60),
            retry_pause: Duration::from_millis(500),
        }
    }
}

/// Counts the bytes and entries that were unpacked for a task, and enforces the limits on them.
#[derive(Debug)]
pub struct Budget {
    limits: Limits,
    bytes: u64,
    entries: u64,
    cancelled: Arc<AtomicBool>,
}

impl Budget {
    /// Setting `cancelled` stops the work that uses this budget.
    pub fn new(limits: Limits, cancelled: Arc<AtomicBool>) -> Self {
        Self { limits, bytes: 0, entries: 0, cancelled }
    }

    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    /// Counts an entry of an archive. Call this method before creating the entry.
    pub fn take_entry(&mut self) -> Result<(), Cause> {
        self.entries = self.entries.saturating_add(1);
        let limit = self.limits.unpacked_entries;
        if self.entries > limit {
            Err(Cause::TooManyEntries { limit })
        } else {
            self.check_cancelled()
        }
    }

    /// Counts unpacked bytes. Call this before writing them.
    pub fn take_bytes(&mut self, bytes: usize) -> Result<(), Cause> {
        self.bytes = self.bytes.saturating_add(bytes as u64);
        let limit = self.limits.unpacked_bytes;
        if self.bytes > limit { Err(Cause::TooLarge { limit }) } else { self.check_cancelled() }
    }

    fn check_cancelled(&self) -> Result<(), Cause> {
        if self.cancelled.load(Ordering::Relaxed) { Err(Cause::Cancelled) } else { Ok(()) }
    }
}
