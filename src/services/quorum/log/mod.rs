//! The Raft log in its own database: the entries, the vote, and the last purged entry.
//!
//! One thread writes. It flushes before it acknowledges, and writes all waiting operations with one flush.
//! A leader sends its entries to the other voters during the flush (see [`early_ack`]). The newest entries
//! are also in memory, so that they are not read from the disk to be applied and sent.
//!
//! If the log is larger than a limit, its oldest entries are purged ([`LogSizeLimit`]). If the
//! log reaches twice that limit, requests of clients wait ([`LogBackpressure`]).

mod backpressure;
mod cache;
mod continuity;
mod early_ack;
mod entry_sizes;
mod ops;
mod purge;
mod size_limit;
mod storage;
mod store;
mod watermark;
mod write_times;
mod writer;

pub use backpressure::LogBackpressure;
pub use size_limit::LogSizeLimit;
pub use store::LogStore;
pub use watermark::AppliedWatermark;
#[cfg(test)]
pub use {ops::LogOp, writer::LogWriter};

#[cfg(test)]
mod tests;
