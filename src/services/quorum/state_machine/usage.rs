use super::State;
use crate::blocking::blocking;
use crate::mvcc;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The interval between two measurements is at least the duration of the last one times this
/// factor, since a measurement reads all pages of the database.
const MEASURE_INTERVAL_FACTOR: u32 = 30;
/// An upper bound for the bytes that a command adds to the file, per byte of the command: a value is stored in
/// two tables, on pages whose sizes are powers of two.
const WRITE_AMPLIFICATION: u64 = 4;
/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;

/// The measured usage of the state machine's file.
#[derive(Default)]
pub struct Usage {
    /// Total bytes of the commands that were applied since the process started.
    written_bytes: AtomicU64,
    measurements: Mutex<Measurements>,
    /// Held during a measurement. Reading the last result does not need this lock.
    measuring: Mutex<()>,
}

#[derive(Default)]
struct Measurements {
    /// Increased by [`Usage::discard_measurement`], so that the result of a measurement in progress is discarded.
    generation: u64,
    last: Option<Measurement>,
}

#[derive(Clone, Copy)]
struct Measurement {
    in_use: u64,
    /// The value of [`Usage::written_bytes`] when the measurement started.
    written_bytes: u64,
    /// The start of the measurement.
    at: Instant,
    duration: Duration,
}

/// The size of the state machine in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    /// The disk space of the file.
    pub on_disk: u64,
    /// The part of the file that contains data. The rest is reused before the file grows.
    pub in_use: u64,
}

impl Size {
    /// The size according to the last measurement. Starts a new measurement in the background if
    /// the last one is too old. Before the first measurement the whole file counts as in use.
    pub fn last_measured(state: &Arc<State>) -> Self {
        if !state.usage.is_fresh() && state.usage.measuring.try_lock().is_ok() {
            let state = state.clone();
            // If the storage fails, other tasks report it.
            drop(tokio::spawn(blocking(move || state.measure_in_use())));
        }
        let on_disk = state.size();
        let in_use = state.usage.last_measurement().map_or(on_disk, |measured| measured.in_use);
        // The file system may not have allocated the latest writes yet.
        Self { on_disk: on_disk.max(in_use), in_use }
    }
}

impl Usage {
    /// Counts applied bytes. Must be called after the commit, so that a measurement that started
    /// before the commit counts as outdated.
    pub(super) fn add_written(&self, bytes: usize) {
        self.written_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Discards the last measurement, and the one in progress.
    pub(super) fn discard_measurement(&self) {
        let mut measurements = self.measurements();
        measurements.generation += 1;
        measurements.last = None;
    }

    fn record(&self, generation: u64, last: Measurement) {
        let mut measurements = self.measurements();
        if measurements.generation == generation {
            measurements.last = Some(last);
        }
    }

    fn last_measurement(&self) -> Option<Measurement> {
        self.measurements().last
    }

    fn is_fresh(&self) -> bool {
        let written_bytes = self.written_bytes.load(Ordering::Relaxed);
        self.last_measurement().is_some_and(|measured| {
            measured.written_bytes == written_bytes
                || measured.at.elapsed() < measured.duration * MEASURE_INTERVAL_FACTOR
        })
    }

    fn measurements(&self) -> MutexGuard<'_, Measurements> {
        self.measurements.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// The disk space of the database. Its file can be longer, since it may be sparse.
    pub fn size(&self) -> u64 {
        size(&self.path)
    }

    /// Returns how many bytes of the database contain data. Measures this again unless the last result is recent, or
    /// nothing was written since. A measurement reads the whole database, and blocks the thread.
    ///
    /// # Errors
    /// The storage failed.
    pub fn measure_in_use(&self) -> mvcc::Result<u64> {
        let _measuring = self.usage.measuring.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = self.usage.last_measurement().filter(|_| self.usage.is_fresh());
        if let Some(measured) = fresh {
            return Ok(measured.in_use);
        }
        let (generation, at) = (self.usage.measurements().generation, Instant::now());
        let written_bytes = self.usage.written_bytes.load(Ordering::Relaxed);
        let in_use = mvcc::used_bytes(&self.read()?)?;
        self.usage
            .record(generation, Measurement { in_use, written_bytes, at, duration: at.elapsed() });
        Ok(in_use)
    }

    /// A lower bound for the bytes that can be written before the file grows; 0 before the first measurement.
    pub fn reusable(&self) -> u64 {
        let Some(measured) = self.usage.last_measurement() else { return 0 };
        let written_bytes = self.usage.written_bytes.load(Ordering::Relaxed);
        let max_growth = written_bytes
            .saturating_sub(measured.written_bytes)
            .saturating_mul(WRITE_AMPLIFICATION);
        self.size().saturating_sub(measured.in_use + max_growth)
    }
}

fn size(path: &Path) -> u64 {
    // A file system may also allocate blocks beyond the end of a file.
    let on_disk = |file: std::fs::Metadata| file.len().min(file.blocks() * BLOCK_BYTES);
    std::fs::metadata(path).map_or(0, on_disk)
}
