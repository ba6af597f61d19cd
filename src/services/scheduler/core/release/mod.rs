//! Releases, from their plan to their rollback. `docs/design/releases.md` shows their phases.
//!
//! | file | job |
//! |---|---|
//! | `request.rs`, `queue.rs` | plan the request of `mesoform app deploy`; decide whether it waits for another release |
//! | `admit.rs`, `returns.rs` | check the change of any route, and find its risks; the same for a return to an earlier version |
//! | `step.rs` | decides what a stored release does next |
//! | `deployments.rs`, `last_step.rs` | begin, advance and end a release; change its jobs, and keep its record |
//! | `review.rs`, `undo.rs` | decide that a release has failed; restore what it has changed |
//! | `past.rs`, `choice.rs` | list the releases of a group; choose what a rollback returns to |
//! | `migrations.rs`, `canary.rs`, `rollbacks.rs`, `forced.rs` | the phases, and what a forced change does to them |
//! | `commands.rs` | the records of migrations and single commands |

mod admit;
mod canary;
mod choice;
mod commands;
mod deployments;
mod forced;
mod kept;
mod last_step;
mod migrations;
mod past;
mod queue;
mod request;
mod returns;
mod review;
mod rollbacks;
mod step;
mod undo;

pub use canary::Canary;
pub use request::{AppChange, Definitions, DeployResult, OnConflict, Scope, Stage};
pub use review::is_fatal;
pub use undo::Failure;

use crate::core::Now;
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
    reviews: review::Reviews,
    queue: queue::Queue,
}

impl Releases {
    /// Apps in deployments that have not reached their goal yet.
    pub fn unfinished(&self) -> &SharedSet<AppId> {
        &self.unfinished
    }

    pub fn review_soon(&mut self, now: Now) {
        self.reviews.begin(now);
    }

    pub fn review_now(&mut self, now: Now) {
        self.reviews.begin_within(Duration::ZERO, now);
    }

    pub fn next_deadline(&self) -> Option<Duration> {
        self.deadlines.next().into_iter().chain(self.reviews.due).min()
    }
}
