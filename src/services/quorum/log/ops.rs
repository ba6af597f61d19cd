use crate::raft::{Config, LogId, Vote};
use openraft::storage::LogFlushed;
use tokio::sync::oneshot;

/// Sends the result of a write to its caller.
pub type ResultSender = oneshot::Sender<Result<(), String>>;

/// An operation for the writer, which executes operations in their order.
pub enum LogOp {
    Append {
        /// The index and the encoding of each entry.
        entries: Vec<(u64, Vec<u8>)>,
        /// The id of the last entry.
        last: Option<LogId>,
        /// None if the entries were already acknowledged (see [`super::early_ack`]).
        done: Option<LogFlushed<Config>>,
    },
    Vote {
        vote: Vote,
        done: ResultSender,
    },
    /// Records the id of the last committed entry. This write may be lost, since it only speeds up
    /// the next startup.
    Committed(LogId),
    /// Removes the entries from this index on.
    Truncate {
        from: u64,
        done: ResultSender,
    },
    /// Removes the entries up to this one.
    Purge {
        upto: LogId,
        done: ResultSender,
    },
}

impl LogOp {
    pub fn committed(&self) -> Option<LogId> {
        match self {
            Self::Committed(committed) => Some(*committed),
            _ => None,
        }
    }

    /// Whether the operation writes to the table `meta`.
    pub fn writes_meta(&self) -> bool {
        matches!(self, Self::Vote { .. } | Self::Purge { .. })
    }

    /// The last entry that the operation writes.
    pub fn last_written(&self) -> Option<LogId> {
        match self {
            Self::Append { last, .. } => *last,
            _ => None,
        }
    }

    /// Reports the result to the caller.
    pub fn finish(self, result: Result<(), String>) {
        match self {
            Self::Append { done: Some(done), .. } => {
                done.log_io_completed(result.map_err(std::io::Error::other));
            }
            Self::Append { done: None, .. } | Self::Committed(_) => {}
            Self::Vote { done, .. } | Self::Truncate { done, .. } | Self::Purge { done, .. } => {
                // The receiver is gone when the service is shutting down.
                let _ = done.send(result);
            }
        }
    }
}
