use crate::Health;
use serde::Serialize;

/// The result of a run.
#[derive(Debug, Clone, Default, Serialize)]
pub struct RunSummary {
    /// Name, title and duration (in milliseconds) of each phase.
    pub phases: Vec<(&'static str, &'static str, u64)>,
    /// Number of changes.
    pub changed: usize,
    /// Number of hosts.
    pub hosts: usize,
    /// Unreachable hosts that the run ignored.
    pub unreachable: Vec<String>,
    /// State of the cluster at the end, if it was checked.
    pub health: Option<Health>,
}

impl RunSummary {
    pub fn millis(&self) -> u64 {
        self.phases.iter().map(|(_, _, millis)| millis).sum()
    }
}
