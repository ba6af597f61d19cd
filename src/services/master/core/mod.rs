//! The state machine of a leading master, without IO. Each method that handles an input takes the
//! current time and returns the effects to carry out. [`Core::tick`] must be called at
//! [`Core::next_deadline`].
//!
//! A `Core` exists for one term, from this master's election until it loses the leadership. The
//! next leader starts from the registry of the cluster's agents, and gets the rest of the state
//! from the agents and frameworks when they reconnect.
//!
//! Tasks belong to their framework; an agent only lists them. Of an agent's `total` resources,
//! `used` belong to its tasks and `offered` are in open offers. The rest is free. `total` changes with
//! the operations on reservations and volumes (`calls::operations`).

mod agent;
mod agents;
mod allocate;
mod amounts;
mod calls;
mod effect;
mod executor;
mod framework;
mod frameworks;
mod limits;
mod now;
mod offer;
mod record;
mod refusal;
mod statuses;
mod task;
mod term;
#[cfg(test)]
mod tests;
mod timers;
mod updates;
mod view;

pub use effect::{Effect, RegistryWrite, StreamId};
pub use limits::Limits;
pub use now::Now;
pub use record::AgentRecord;
pub use refusal::Refusal;
pub use term::Term;
pub use view::{AgentSummary, FencedSummary, Fingerprint, FrameworkSummary};

use agent::Agent;
use agents::{Admission, AgentTotals, Fenced, Unreachable};
use amounts::Amounts;
use framework::Framework;
use mesoform_mesos::agent_protocol::{FencingToken, MasterMessage, MasterMessageKind};
use mesoform_mesos::scheduler::Event;
use mesoform_mesos::{AgentId, FrameworkId, OfferId, TaskId, TaskState};
use offer::OpenOffer;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use timers::{Timer, Timers};

/// Number of removed framework ids that are remembered, so that none of them can subscribe again.
const MAX_COMPLETED: usize = 1000;

/// Identifies a task in the cluster.
type TaskKey = (FrameworkId, TaskId);

/// The state of a leading master. Clones serve as snapshots for readers, and share the tasks.
#[derive(Debug, Clone)]
pub struct Core {
    term: Term,
    limits: Limits,
    now: Now,
    agents: BTreeMap<AgentId, Agent>,
    /// Agents whose registry record is being written. They are registered when the write completes.
    admitting: BTreeMap<AgentId, Admission>,
    /// Agents in the registry that have not registered again since the election.
    recovering: BTreeMap<AgentId, AgentRecord>,
    /// Number of agents that were in `recovering` and have registered again.
    recovered: usize,
    /// The time limit for the agents in `recovering`.
    reregister_deadline: Duration,
    /// The host of the former leading master, if that host does not answer and its agent is not
    /// marked as unreachable yet.
    silent_host: Option<String>,
    unreachable: BTreeMap<AgentId, Unreachable>,
    /// Agents that would refuse this master's messages, by host.
    fenced: BTreeMap<String, Fenced>,
    /// The agents of each host in `agents`, `recovering` and `unreachable`.
    hosts: BTreeMap<String, BTreeSet<AgentId>>,
    agent_totals: AgentTotals,
    /// The receiver of each open stream.
    streams: BTreeMap<StreamId, StreamOwner>,
    frameworks: BTreeMap<FrameworkId, Framework>,
    /// The ids of removed frameworks, which Mesos calls completed.
    completed: VecDeque<FrameworkId>,
    /// The number of removed tasks by their final state.
    ended_tasks: BTreeMap<TaskState, u64>,
    offers: BTreeMap<OfferId, OpenOffer>,
    /// When `allocate` ran last, on the master's monotonic clock.
    last_offer_time: Duration,
    /// The resources of all registered agents.
    total: Amounts,
    timers: Timers,
    effects: Vec<Effect>,
    next_id: IdCounters,
}

/// The receiver of a stream.
#[derive(Debug, Clone)]
enum StreamOwner {
    Agent(AgentId),
    Framework(FrameworkId),
}

/// Counters for new ids.
#[derive(Debug, Clone, Default)]
struct IdCounters {
    agent: u64,
    framework: u64,
    offer: u64,
    operations: u64,
}

impl Core {
    /// The state after an election. `agents` are the records in the registry.
    pub fn new(term: Term, limits: Limits, agents: Vec<AgentRecord>, now: Now) -> Self {
        let mut core = Self {
            term,
            limits,
            now,
            agents: BTreeMap::new(),
            admitting: BTreeMap::new(),
            recovering: BTreeMap::new(),
            recovered: 0,
            reregister_deadline: now + limits.reregister_timeout,
            silent_host: None,
            unreachable: BTreeMap::new(),
            fenced: BTreeMap::new(),
            hosts: BTreeMap::new(),
            agent_totals: AgentTotals::default(),
            streams: BTreeMap::new(),
            frameworks: BTreeMap::new(),
            completed: VecDeque::new(),
            ended_tasks: BTreeMap::new(),
            offers: BTreeMap::new(),
            last_offer_time: Duration::ZERO,
            total: Amounts::default(),
            timers: Timers::default(),
            effects: Vec::new(),
            next_id: IdCounters::default(),
        };
        core.recover(agents);
        core
    }

    /// The fencing token, which is part of every message.
    pub fn fence(&self) -> FencingToken {
        self.term.fence
    }

    /// When to call [`Self::tick`] next, on the same clock as [`Now::since_start`].
    pub fn next_deadline(&self) -> Option<Duration> {
        self.timers.next()
    }

    /// Whether [`Self::tick`] has something to do.
    pub fn needs_tick(&self, now: Now) -> bool {
        let is_due = |deadline: Duration| deadline <= now.since_start;
        // Effects are pending after `new` if it has removed old records.
        !self.effects.is_empty() || self.next_deadline().is_some_and(is_due)
    }

    /// Handles expired timers.
    pub fn tick(&mut self, now: Now) -> Vec<Effect> {
        self.now = now;
        while let Some(timer) = self.timers.take_due(now.since_start) {
            match timer {
                Timer::Allocate => self.allocate(),
                Timer::OfferFilters => self.remove_expired_offer_filters(),
                Timer::Reregister => self.mark_missing_unreachable(|_| true),
                Timer::Ping(agent) => self.ping(&agent),
                Timer::PongTimeout(agent) => self.mark_if_unresponsive(&agent),
                Timer::Heartbeat(framework) => self.heartbeat(&framework),
                Timer::Failover(framework) => self.remove_framework(&framework),
            }
        }
        self.take_effects()
    }

    /// Handles the completion of an [`Effect::Write`].
    pub fn handle_write_done(&mut self, write: &RegistryWrite, now: Now) -> Vec<Effect> {
        self.now = now;
        match write {
            RegistryWrite::Put(record) if record.unreachable_since.is_some() => {
                self.finish_agent_loss(record);
            }
            RegistryWrite::Put(record) => self.admit(&record.id),
            RegistryWrite::Delete(_) => {}
        }
        self.take_effects()
    }

    /// A stream was closed, by either side.
    pub fn handle_closed_stream(&mut self, stream_id: StreamId, now: Now) -> Vec<Effect> {
        self.now = now;
        match self.streams.remove(&stream_id) {
            Some(StreamOwner::Agent(id)) => self.handle_closed_agent_stream(&id, stream_id),
            Some(StreamOwner::Framework(id)) => self.handle_closed_framework_stream(&id, stream_id),
            // Until an agent is in the registry, its stream has no owner.
            None => self.admitting.retain(|_, admission| admission.stream_id != stream_id),
        }
        self.take_effects()
    }

    fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    /// Sends an event if the framework is connected.
    fn send_event(&mut self, framework: &FrameworkId, event: Event) {
        if let Some(stream_id) = self.frameworks.get(framework).and_then(|f| f.stream_id) {
            self.effects.push(Effect::Event { stream_id, event: Box::new(event) });
        }
    }

    /// Sends a message to the agent if it is connected.
    fn send_message(&mut self, agent: &AgentId, kind: MasterMessageKind) {
        if let Some(stream_id) = self.agents.get(agent).and_then(|a| a.stream_id) {
            let message = Box::new(MasterMessage::new(self.term.fence, kind));
            self.effects.push(Effect::Message { stream_id, message });
        }
    }
}
