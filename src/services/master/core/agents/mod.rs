//! Agents: registration, pings, and loss.
//!
//! `subscribe` checks a registration, and `fence` rejects agents that have accepted messages from a
//! master that was elected later, or in another quorum (the key-value store). When the agent is in
//! the registry, `register` completes the registration, and `take_over` compares the agent's tasks
//! with the master's view. `ping` finds agents that do not answer, and `lose` removes them. After
//! an election, `recover` handles the agents in the registry.

mod fence;
mod lose;
mod overload;
mod ping;
mod recover;
mod register;
mod subscribe;
mod take_over;

pub use fence::Fenced;
pub use overload::Overload;
pub use ping::Liveness;

use super::{AgentRecord, StreamId, TaskKey};
use mesoform_mesos::Resources;
use mesoform_mesos::agent_protocol::Subscribe;
use std::collections::BTreeSet;

/// A registration that waits until the agent's record is written.
#[derive(Debug, Clone)]
pub struct Admission {
    pub stream_id: StreamId,
    pub subscribe: Subscribe,
    pub total: Resources,
}

/// How often agents have registered or were removed since the election, for metrics.
#[derive(Debug, Clone, Copy, Default)]
pub struct AgentTotals {
    /// First registrations: the agents had no id yet.
    pub registrations: u64,
    pub reregistrations: u64,
    pub removals: u64,
    /// Agents that did not register again after the election.
    pub recovery_removals: u64,
}

/// An unreachable agent. It may register again later.
#[derive(Debug, Clone)]
pub struct Unreachable {
    pub record: AgentRecord,
    /// `None`: the agent has not registered with this leader.
    pub reserved: Option<Resources>,
    pub tasks: BTreeSet<TaskKey>,
}
