//! `/mesoform/changes`: server-sent events that name the topics that have changed, so that a page reads them again.
//!
//! The leading master and the leading scheduler each report their own topics with [`report_changes`]. The gateway
//! that a client has reached merges these two streams. Events contain no data of the cluster, so a slow client
//! needs no queue: its next event names all topics that have changed since its last one.

mod feed;
mod report;

pub(crate) use feed::ChangeFeed;
pub use report::report_changes;

/// The path at which the leading master reports its topics.
pub const MASTER_CHANGES: &str = "/mesoform/changes/master";
/// The path at which the leading scheduler reports its topics.
pub const SCHEDULER_CHANGES: &str = "/mesoform/changes/scheduler";
