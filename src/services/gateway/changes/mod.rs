//! `/mesoform/changes`: server-sent events that name the topics that have changed, so that a page reads them again.
//!
//! The leading master and the leading scheduler each report their own topics with [`report_changes`]. The gateway
//! that a client has reached merges these two streams. Events contain no data of the cluster, so a slow client
//! needs no queue: its next event names all topics that have changed since its last one.

mod feed;
mod report;

pub(crate) use feed::ChangeFeed;
pub use report::report_changes;

use serde::{Deserialize, Serialize};

/// The path at which the leading master reports its topics.
pub const MASTER_CHANGES: &str = "/mesoform/changes/master";
/// The path at which the leading scheduler reports its topics.
pub const SCHEDULER_CHANGES: &str = "/mesoform/changes/scheduler";

/// A part of the cluster's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Topic {
    /// Definitions of apps and groups, instances with their health, and the launch queue.
    Apps,
    Deployments,
    /// Jobs and their runs.
    Jobs,
    Agents,
    Tasks,
    Frameworks,
    /// The leaders and candidates of masters and schedulers.
    Health,
}

impl Topic {
    const ALL: &[Self] = &[
        Self::Apps,
        Self::Deployments,
        Self::Jobs,
        Self::Agents,
        Self::Tasks,
        Self::Frameworks,
        Self::Health,
    ];
    pub const OF_MASTER: &[Self] = &[Self::Agents, Self::Tasks, Self::Frameworks];
    /// The scheduler knows which agents are drained.
    pub const OF_SCHEDULER: &[Self] = &[Self::Apps, Self::Deployments, Self::Jobs, Self::Agents];
}

/// The data of the event `change`.
#[derive(Debug, Serialize, Deserialize)]
struct Change {
    topics: Vec<Topic>,
}
