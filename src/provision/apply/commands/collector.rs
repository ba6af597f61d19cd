//! Captures the output of a process.

use mesoform_backoff::Backoff;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::fs::File;
use std::io::Read as _;
use std::os::fd::{AsFd as _, OwnedFd};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};

/// Bytes that are read at once.
const CHUNK_SIZE: usize = 64 * 1024;
/// The largest capacity that a process can give a pipe, with the default settings of Linux.
const MAX_PIPE_SIZE: usize = 1024 * 1024;

/// Reads a pipe in a background thread while the process runs.
pub(super) struct Collector {
    output: Arc<Output>,
    reader: JoinHandle<()>,
}

struct Output {
    pipe: File,
    /// Locked during each read, so that all bytes are either here or still in the pipe.
    bytes: Mutex<Vec<u8>>,
    max_bytes: usize,
}

impl Collector {
    /// Keeps the first `max_bytes`, and discards the rest.
    pub fn new(pipe: impl Into<OwnedFd>, max_bytes: usize) -> Self {
        let pipe = File::from(pipe.into());
        let output = Arc::new(Output { pipe, bytes: Mutex::default(), max_bytes });
        let shared = Arc::clone(&output);
        // Reads to the end, so that a full pipe does not block the process.
        let reader = std::thread::spawn(move || {
            while shared.is_readable(PollTimeout::NONE) && shared.read_into(&mut shared.bytes()) {}
        });
        Self { output, reader }
    }

    /// Waits for EOF or the deadline. Returns all that was written until then, even if a busy host
    /// has not run the background thread in time.
    pub fn finish(self, deadline: Instant) -> Vec<u8> {
        let mut backoff = Backoff::new(Duration::from_micros(50), Duration::from_millis(10));
        while !self.reader.is_finished() && Instant::now() < deadline {
            sleep(backoff.next_pause());
        }
        let mut bytes = self.output.bytes();
        // The number of reads is limited, since a background process may write without end.
        for _ in 0..MAX_PIPE_SIZE / CHUNK_SIZE {
            if !self.output.is_readable(PollTimeout::ZERO) || !self.output.read_into(&mut bytes) {
                break;
            }
        }
        std::mem::take(&mut *bytes)
    }
}

impl Output {
    fn bytes(&self) -> MutexGuard<'_, Vec<u8>> {
        self.bytes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the pipe has data or is closed.
    fn is_readable(&self, timeout: PollTimeout) -> bool {
        loop {
            match poll(&mut [PollFd::new(self.pipe.as_fd(), PollFlags::POLLIN)], timeout) {
                Err(Errno::EINTR) => {}
                ready => return ready.is_ok_and(|count| count > 0),
            }
        }
    }

    /// Reads one chunk. Returns false at EOF.
    fn read_into(&self, bytes: &mut Vec<u8>) -> bool {
        let mut chunk = vec![0; CHUNK_SIZE];
        let read = (&self.pipe).read(&mut chunk).unwrap_or(0);
        bytes.extend_from_slice(&chunk[..self.max_bytes.saturating_sub(bytes.len()).min(read)]);
        read > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    /// The deadline has passed before the background thread starts, as after a pause of the host.
    #[test]
    fn output_is_complete_after_the_deadline() {
        for _ in 0..100 {
            let (reader, mut writer) = std::io::pipe().unwrap();
            writer.write_all(b"LoadState=loaded\n").unwrap();
            let bytes = Collector::new(reader, 1024).finish(Instant::now());
            assert_eq!(String::from_utf8(bytes).unwrap(), "LoadState=loaded\n");
        }
    }

    #[test]
    fn endless_output_does_not_delay_the_result() {
        let (reader, mut writer) = std::io::pipe().unwrap();
        writer.write_all(b"start").unwrap();
        let is_finished = &std::sync::atomic::AtomicBool::new(false);
        let order = std::sync::atomic::Ordering::Relaxed;
        std::thread::scope(|scope| {
            scope.spawn(
                move || while !is_finished.load(order) && writer.write(&[0; 4096]).is_ok() {},
            );
            let bytes = Collector::new(reader, 5).finish(Instant::now());
            is_finished.store(true, order);
            assert_eq!(bytes, b"start");
        });
    }
}
