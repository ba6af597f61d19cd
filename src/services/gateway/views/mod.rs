//! The master's views below `/mesoform/`: their paths, queries and JSON. Times are seconds since the Unix epoch.

mod agent;
mod framework;
mod paging;
mod task;

pub use agent::{AgentFilter, AgentList, AgentRow, AgentState, AgentTotals, Blocked, Obstacle};
pub use framework::{FrameworkList, FrameworkRow, FrameworkState};
pub use paging::{ListQuery, MAX_LIMIT, Order, Page, compare_names, parse_query};
pub use task::{StateFilter, StatusRow, TaskDetails, TaskFilter, TaskList, TaskRow};

use serde::{Deserialize, Serialize};

pub const AGENTS: &str = "/mesoform/agents";
pub const AGENT: &str = "/mesoform/agents/{id}";
pub const TASKS: &str = "/mesoform/tasks";
pub const TASK: &str = "/mesoform/tasks/{id}";
pub const FRAMEWORKS: &str = "/mesoform/frameworks";

/// The amounts of the standard resources. `mem` and `disk` are in MiB.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Amounts {
    pub cpus: f64,
    pub mem: f64,
    pub disk: f64,
    pub gpus: f64,
}

impl Amounts {
    /// `milli` returns the amount of a resource in thousandths, in which sums and differences are exact.
    pub fn from_milli(milli: impl Fn(&str) -> u64) -> Self {
        let [cpus, mem, disk, gpus] =
            ["cpus", "mem", "disk", "gpus"].map(|name| milli(name) as f64 / 1000.0);
        Self { cpus, mem, disk, gpus }
    }
}
