use crate::disk_space::{Headroom, SpaceError};
use bytes::Bytes;
use std::fs::File;
use std::io::{self, Write};

/// Received bytes between two checks of the disk space.
const CHECK_EVERY_BYTES: u64 = 1024 * 1024;
/// An installed snapshot takes this many times its received size, since most of the data is stored
/// in two tables.
const STATE_SIZE_FACTOR: u64 = 2;

/// A snapshot that another voter sends, in an unlinked temporary file.
#[derive(Debug)]
pub struct ReceivedSnapshot {
    file: File,
    headroom: Headroom,
    /// The number of bytes received so far.
    received: u64,
    /// The value of `received` at the last check of the disk space.
    checked_at: u64,
}

impl ReceivedSnapshot {
    pub fn new(file: File, headroom: Headroom) -> Self {
        Self { file, headroom, received: 0, checked_at: 0 }
    }

    /// Appends a chunk.
    ///
    /// # Errors
    /// The disk is full or fails.
    pub fn receive(&mut self, chunk: &Bytes) -> io::Result<()> {
        let size = chunk.len() as u64;
        if self.received == 0 || self.received + size >= self.checked_at + CHECK_EVERY_BYTES {
            self.headroom.check(size).map_err(storage_full_error)?;
            self.checked_at = self.received;
        }
        self.file.write_all(chunk)?;
        self.received += size;
        Ok(())
    }

    /// Checks that the disk has space to install the complete snapshot. If the disk became full during the
    /// installation, the voter would have to stop.
    ///
    /// # Errors
    /// The disk has too little space.
    pub fn check_space(&self) -> Result<(), SpaceError> {
        self.headroom.check_in_state(self.received.saturating_mul(STATE_SIZE_FACTOR))
    }

    pub fn into_file(self) -> File {
        self.file
    }
}

fn storage_full_error(error: SpaceError) -> io::Error {
    io::Error::new(io::ErrorKind::StorageFull, error)
}
