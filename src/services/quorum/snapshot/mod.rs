//! Snapshots: what they contain, how they are encoded, and the check that a received one fits on the disk.

mod received;
mod records;

pub use received::ReceivedSnapshot;
pub use records::{read_events, read_records, write_records};

use crate::disk_space::SpaceError;
use crate::mvcc::ReadTables;
use bytes::Bytes;
use std::fmt;
use std::io;

/// The content of a snapshot: a view (read transaction) of this voter's state machine, or a file
/// with the state machine of another voter.
///
/// Creating a snapshot only flushes the database. The records are written when another voter needs them,
/// directly from the view into the connection.
pub enum SnapshotData {
    View(Box<ReadTables>),
    Received(ReceivedSnapshot),
}

impl fmt::Debug for SnapshotData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::View(_) => "SnapshotData::View",
            Self::Received(_) => "SnapshotData::Received",
        })
    }
}

impl SnapshotData {
    /// Appends a received chunk.
    ///
    /// # Errors
    /// The disk is full or fails.
    pub fn receive(&mut self, chunk: &Bytes) -> io::Result<()> {
        match self {
            Self::Received(received) => received.receive(chunk),
            Self::View(_) => Err(io::Error::other("a view of the own state cannot be changed")),
        }
    }

    /// Checks that the disk has space to install the snapshot.
    ///
    /// # Errors
    /// The disk has too little space.
    pub fn check_space(&self) -> Result<(), SpaceError> {
        match self {
            Self::Received(received) => received.check_space(),
            Self::View(_) => Ok(()),
        }
    }
}
