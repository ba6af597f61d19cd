//! Events about the problems of jobs. Some problems begin without a change of the state, so each
//! stream compares the list with the one that it has reported.

use crate::core::{JobProblem, View};
use crate::model::Timestamp;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Only clients that name this type get it, since those of Marathon fail on unknown types.
pub const EVENT_TYPE: &str = "job_problem_event";
const INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub struct ProblemEvents {
    reported: BTreeMap<String, JobProblem>,
    pub next_check: Instant,
}

impl ProblemEvents {
    pub fn if_requested(types: &[String]) -> Option<Self> {
        let is_requested = types.iter().any(|name| name == EVENT_TYPE);
        is_requested.then(|| Self { reported: BTreeMap::new(), next_check: Instant::now() })
    }

    /// The fields of an event for each problem that has ended, has begun, or is about another run.
    pub fn check(&mut self, view: &View, now: Timestamp) -> Vec<Value> {
        let current: BTreeMap<_, _> =
            view.job_problems(now).map(|it| (it.job.clone(), it)).collect();
        let ended = self.reported.keys().filter(|job| !current.contains_key(*job));
        let new = current.values().filter(|it| {
            self.reported.get(&it.job).is_none_or(|old| (old.kind, old.run) != (it.kind, it.run))
        });
        let ended = ended.map(|job| json!({ "job": job, "kind": null }));
        let events = ended.chain(new.map(|problem| json!(problem))).collect();
        (self.reported, self.next_check) = (current, Instant::now() + INTERVAL);
        events
    }
}
