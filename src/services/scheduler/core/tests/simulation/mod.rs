//! A simulated cluster for the core (the scheduler's state machine): a master with agents, the
//! records in the key-value store, a wall clock and a monotonic clock.

mod agents;
mod assertions;
mod clock;
mod commands;
mod jobs;
mod master;
mod reservations;

pub use reservations::Backup;

use crate::core::{CommandResult, Core, Now, Probe, Refusal, State, StatusUpdate};
use crate::model::{AppDefinition, AppId, AppUpdate, Instance, Timestamp};
use mesoform_mesos::{Resources, TaskState};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

pub struct Agent {
    id: String,
    pub host: String,
    pub address: Option<String>,
    /// Thousandths of a core.
    pub cpus: i64,
    /// Thousandths of a MiB.
    pub disk: u64,
    ports: (u16, u16),
    pub attributes: BTreeMap<String, String>,
    pub reachable: bool,
    /// The agent has not noticed it yet, so it has no obstacle.
    pub engine_hangs: bool,
    /// Includes volumes, and what tasks use.
    pub reserved: Resources,
}

pub struct Task {
    pub app: String,
    /// An index into [`Simulation::agents`].
    pub agent: usize,
    pub state: TaskState,
    resources: Resources,
    /// What the task was launched from.
    pub definition: Arc<AppDefinition>,
    pub instance: Arc<Instance>,
    pub secrets: crate::core::SecretRecords,
}

pub struct Simulation {
    pub core: Core,
    pub records: BTreeMap<String, String>,
    pub agents: Vec<Agent>,
    /// The tasks that actually run, by id.
    pub tasks: BTreeMap<String, Task>,
    now: Now,
    /// Differs for each leader.
    pub seed: u128,
    quorum_id: u64,
    /// Whether the core waits for the list of reservations.
    is_list_requested: bool,
    /// The number of commands, which is also the id of the last one.
    commands: u64,
    /// The number of changes that were not refused.
    pub accepted: usize,
    replies: BTreeMap<u64, Result<CommandResult, Refusal>>,
    /// Status updates that the core has not received yet.
    updates: VecDeque<StatusUpdate>,
    /// The agent of each offer, by the offer's id.
    offered: BTreeMap<String, usize>,
    /// The number of launches since the beginning.
    pub launched: usize,
    /// The ids of all tasks since the beginning.
    task_ids: BTreeSet<String>,
    pub indexes: BTreeMap<String, u32>,
    pub reused_task_id: Option<String>,
    /// The tasks that the master was asked to kill.
    pub killed: BTreeSet<String>,
    /// Tasks whose next health check fails.
    pub fails_once: BTreeSet<String>,
    /// The types of the core's calls to the master, except for launches, acknowledgements and implicit reconciliations.
    pub calls: Vec<&'static str>,
    /// The number of implicit reconciliations.
    pub full_reconciliations: usize,
    /// The number of acknowledged status updates.
    pub acknowledged: usize,
    /// Whether the core has asked the master to send no offers.
    pub suppressed: bool,
    /// Health checks that the core has requested.
    pub probes: Vec<Probe>,
    /// Tasks whose health checks fail.
    pub unhealthy: BTreeSet<String>,
    /// The addresses and ports that accept connections in a start check.
    pub listening: BTreeSet<crate::core::Endpoint>,
    /// All checks fail, as if the scheduler could reach no agent.
    pub all_unhealthy: bool,
    /// Killed tasks continue to run until [`Self::end_killed_tasks`], as in a grace period.
    pub slow_kills: bool,
    pub last_deployment_id: String,
}

pub fn id(text: &str) -> AppId {
    AppId::parse(text).unwrap()
}

pub fn update(value: &Value) -> AppUpdate {
    AppUpdate::read(value).unwrap()
}

impl Simulation {
    /// A connected scheduler, and agents with 4 cores each on the hosts `h1`, `h2`….
    pub fn with_agents(count: usize) -> Self {
        let now =
            Now { wall: Timestamp::from_millis(1_700_000_000_000), monotonic: Duration::ZERO };
        let agent = |n: usize| Agent {
            id: format!("A{n}"),
            host: format!("h{}", n + 1),
            address: None,
            cpus: 4000,
            disk: 1_000_000_000,
            ports: (31000, 31099),
            attributes: BTreeMap::from([("rack".to_owned(), format!("r{}", n % 2 + 1))]),
            reachable: true,
            engine_hangs: false,
            reserved: Resources::new(),
        };
        let mut simulation = Self {
            core: Core::new(State::default(), 7, now)
                .with_routes(&discovery())
                .with_overlay(OVERLAY.parse().ok(), &Default::default()),
            records: BTreeMap::new(),
            agents: (0..count).map(agent).collect(),
            tasks: BTreeMap::new(),
            now,
            seed: 7,
            quorum_id: 0,
            is_list_requested: false,
            commands: 0,
            accepted: 0,
            replies: BTreeMap::new(),
            updates: VecDeque::new(),
            offered: BTreeMap::new(),
            launched: 0,
            task_ids: BTreeSet::new(),
            indexes: BTreeMap::new(),
            reused_task_id: None,
            killed: BTreeSet::new(),
            fails_once: BTreeSet::new(),
            calls: Vec::new(),
            full_reconciliations: 0,
            acknowledged: 0,
            suppressed: false,
            probes: Vec::new(),
            unhealthy: BTreeSet::new(),
            listening: BTreeSet::new(),
            all_unhealthy: false,
            slow_kills: false,
            last_deployment_id: String::new(),
        };
        simulation.connect();
        simulation
    }
}

pub fn discovery() -> mesoform_settings::DiscoverySettings {
    mesoform_settings::DiscoverySettings { routes: Some(Default::default()), ..Default::default() }
}

/// Its last subnet is for services.
pub const OVERLAY: &str = "10.32.0.0/20";
