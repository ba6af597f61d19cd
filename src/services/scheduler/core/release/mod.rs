//! Releases, from their plan to their rollback.

mod canary;
mod deployments;
mod forced;
mod migrations;
mod request;
mod rollbacks;

pub use canary::Canary;
pub use request::{AppChange, Definitions, DeployResult};

use crate::model::AppId;
use mesoform_sharedmap::SharedSet;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The apps of a deployment that have not reached their goal, each with the number of its step. The
/// app is `None` only in the bounds of range queries.
type Unfinished = BTreeSet<(u32, Option<AppId>)>;

/// What the leader knows about releases beyond their records. A new leader learns it again.
#[derive(Debug, Default)]
pub struct Releases {
    unfinished: SharedSet<AppId>,
    unfinished_by_deployment: BTreeMap<Arc<str>, Unfinished>,
    deadlines: rollbacks::DeploymentDeadlines,
}

impl Releases {
    /// Apps in deployments that have not reached their goal yet.
    pub fn unfinished(&self) -> &SharedSet<AppId> {
        &self.unfinished
    }

    pub fn next_deadline(&self) -> Option<Duration> {
        self.deadlines.next()
    }
}
