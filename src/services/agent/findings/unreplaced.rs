//! Names the instances that are down while the scheduler still lists them, since it is away or cannot write.

use crate::core::TaskKey;
use mesoform_api::monitoring::Problem;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A change of the leader takes less.
const PATIENCE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct Watch {
    first_seen: BTreeMap<TaskKey, Instant>,
}

impl Watch {
    pub fn problem(&mut self, ended: Vec<TaskKey>) -> Option<Problem> {
        let with_time = |key| {
            let time = self.first_seen.get(&key).copied().unwrap_or_else(Instant::now);
            (key, time)
        };
        self.first_seen = ended.into_iter().map(with_time).collect();
        let overdue = self.first_seen.iter().filter(|(_, time)| time.elapsed() >= PATIENCE);
        let tasks = Vec::from_iter(overdue.map(|(key, _)| key.task.to_string()));
        let cause =
            format!("instances are down, and no scheduler replaces them: {}", tasks.join(", "));
        let cure = "they start again when the scheduler works and the quorum can write";
        (!tasks.is_empty()).then(|| Problem::new("unreplaced", "", cause, cure))
    }
}
