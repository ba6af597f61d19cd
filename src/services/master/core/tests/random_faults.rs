//! Random events in any order: no resource is allocated twice, and no task leaves a terminal state.

use super::{FENCE, Simulation, cpus, task_report};
use crate::core::StreamId;
use mesoform_mesos::agent_protocol::{MasterMessageKind, TaskReport};
use mesoform_mesos::scheduler::{Acknowledge, CallBody, Decline, Event, Kill, Reconcile, Revive};
use mesoform_mesos::{
    AgentId, Filters, FrameworkId, FrameworkInfo, Offer, TaskId, TaskInfo, TaskState, capability,
};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::time::Duration;

/// One random event. For an event of an agent or a framework, the first number is the index of that
/// agent or framework. Further numbers select one of its offers or tasks, or the new state of a
/// task.
#[derive(Debug, Clone)]
enum Step {
    /// In milliseconds.
    Wait(u64),
    SubscribeAgent(usize),
    DisconnectAgent(usize),
    /// The agent loses its id and its tasks, as if its work folder were deleted.
    ResetAgent(usize),
    Pong(usize),
    SubscribeFramework(usize),
    DisconnectFramework(usize),
    /// The last number is the number of tasks to launch.
    Accept(usize, u8, u8),
    Decline(usize, u8),
    Revive(usize),
    Kill(usize, u8),
    Teardown(usize),
    Reconcile(usize),
    Report(usize, u8, u8),
    FinishWrites,
}

fn step() -> impl Strategy<Value = Step> {
    let agent = 0usize..3;
    let framework = 0usize..2;
    prop_oneof![
        3 => (1u64..2500).prop_map(Step::Wait),
        3 => agent.clone().prop_map(Step::SubscribeAgent),
        1 => agent.clone().prop_map(Step::DisconnectAgent),
        1 => agent.clone().prop_map(Step::ResetAgent),
        2 => agent.clone().prop_map(Step::Pong),
        3 => framework.clone().prop_map(Step::SubscribeFramework),
        1 => framework.clone().prop_map(Step::DisconnectFramework),
        5 => (framework.clone(), any::<u8>(), 1u8..4).prop_map(|(f, o, n)| Step::Accept(f, o, n)),
        1 => (framework.clone(), any::<u8>()).prop_map(|(f, o)| Step::Decline(f, o)),
        1 => framework.clone().prop_map(Step::Revive),
        1 => (framework.clone(), any::<u8>()).prop_map(|(f, t)| Step::Kill(f, t)),
        1 => framework.clone().prop_map(Step::Teardown),
        1 => framework.prop_map(Step::Reconcile),
        5 => (agent, any::<u8>(), any::<u8>()).prop_map(|(a, t, s)| Step::Report(a, t, s)),
        3 => Just(Step::FinishWrites),
    ]
}

#[derive(Default)]
struct FakeAgent {
    id: Option<AgentId>,
    stream_id: Option<StreamId>,
    tasks: BTreeMap<(FrameworkId, TaskId), (TaskInfo, TaskState)>,
}

#[derive(Default)]
struct FakeFramework {
    id: Option<FrameworkId>,
    stream_id: Option<StreamId>,
    offers: Vec<Offer>,
}

struct RandomFaults {
    simulation: Simulation,
    agents: Vec<FakeAgent>,
    frameworks: Vec<FakeFramework>,
    /// The number of launched tasks, from which their ids are derived.
    tasks: usize,
    last_states: BTreeMap<(FrameworkId, TaskId), TaskState>,
}

impl RandomFaults {
    fn new(holds_writes: bool) -> Self {
        let mut simulation = Simulation::new();
        simulation.holds_writes = holds_writes;
        simulation.answers_pings = false;
        Self {
            simulation,
            agents: (0..3).map(|_| FakeAgent::default()).collect(),
            frameworks: (0..2).map(|_| FakeFramework::default()).collect(),
            tasks: 0,
            last_states: BTreeMap::new(),
        }
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Wait(ms) => self.simulation.advance_by(Duration::from_millis(ms)),
            Step::SubscribeAgent(agent) => self.subscribe_agent(agent),
            Step::DisconnectAgent(agent) => {
                if let Some(stream_id) = self.agents[agent].stream_id.take() {
                    self.simulation.close_stream(stream_id);
                }
            }
            Step::ResetAgent(agent) => {
                self.agents[agent] =
                    FakeAgent { stream_id: self.agents[agent].stream_id, ..FakeAgent::default() }
            }
            Step::Pong(agent) => self.pong(agent),
            Step::SubscribeFramework(framework) => self.subscribe_framework(framework),
            Step::DisconnectFramework(framework) => {
                if let Some(stream_id) = self.frameworks[framework].stream_id.take() {
                    self.simulation.close_stream(stream_id);
                }
            }
            Step::Accept(framework, offer, tasks) => self.accept(framework, offer, tasks),
            Step::Decline(framework, offer) => self.decline(framework, offer),
            Step::Revive(framework) => self.call(framework, CallBody::Revive(Revive::default())),
            Step::Kill(framework, task) => {
                // Can also be the id of a task that does not exist.
                let task_id = TaskId::new(format!("t{}", usize::from(task) % (self.tasks + 1)));
                self.call(
                    framework,
                    CallBody::Kill(Kill { task_id, agent_id: None, kill_policy: None }),
                );
            }
            Step::Teardown(framework) => {
                self.call(framework, CallBody::Teardown);
                self.frameworks[framework].id = None;
            }
            Step::Reconcile(framework) => {
                self.call(framework, CallBody::Reconcile(Reconcile::default()))
            }
            Step::Report(agent, task, state) => self.report(agent, task, state),
            Step::FinishWrites => {
                for _ in 0..self.simulation.held_writes.len() {
                    self.simulation.finish_write();
                }
            }
        }
        self.deliver();
        self.simulation.check_invariants();
        self.check_terminal_states();
    }

    fn subscribe_agent(&mut self, agent_index: usize) {
        let tasks: Vec<TaskReport> = self.agents[agent_index]
            .tasks
            .iter()
            .map(|((framework, _), (task, state))| task_report(task, framework, *state))
            .collect();
        let host = format!("h{agent_index}");
        let id = self.agents[agent_index].id.clone();
        let stream_id = self.simulation.subscribe_agent(id.as_ref(), &host, cpus(4.0), tasks);
        self.agents[agent_index].stream_id = stream_id.ok().or(self.agents[agent_index].stream_id);
    }

    fn pong(&mut self, agent_index: usize) {
        if let Some(id) = self.agents[agent_index].id.clone() {
            let pong = mesoform_mesos::agent_protocol::Pong::new(id, FENCE.revision);
            let effects =
                self.simulation.core.pong(&format!("h{agent_index}"), &pong, self.simulation.now);
            self.simulation.apply(effects.unwrap_or_default());
        }
    }

    fn subscribe_framework(&mut self, framework_index: usize) {
        let mut info = FrameworkInfo::new(format!("f{framework_index}"), "root");
        if framework_index == 0 {
            info = info.with_capability(capability::PARTITION_AWARE);
        }
        info.failover_timeout = Some(2.0);
        info.id = self.frameworks[framework_index].id.clone();
        let stream_id = self.simulation.subscribe_framework(info);
        self.frameworks[framework_index].stream_id = Some(stream_id);
        self.frameworks[framework_index].offers.clear();
    }

    fn accept(&mut self, framework_index: usize, offer: u8, tasks: u8) {
        let Some(offer) = self.pick_offer(framework_index, offer) else { return };
        let ids: Vec<_> = (0..tasks).map(|n| format!("t{}", self.tasks + usize::from(n))).collect();
        self.tasks += ids.len();
        let tasks: Vec<_> = ids.iter().map(|id| (id.as_str(), 1.5)).collect();
        if let (Some(stream_id), Some(_)) =
            (self.frameworks[framework_index].stream_id, &self.frameworks[framework_index].id)
            && !self.simulation.closed.contains(&stream_id)
        {
            self.simulation.accept(stream_id, &offer, &tasks);
        }
    }

    fn decline(&mut self, framework_index: usize, offer: u8) {
        let Some(offer) = self.pick_offer(framework_index, offer) else { return };
        let filters = Some(Filters { refuse_seconds: Some(2.0) });
        self.call(
            framework_index,
            CallBody::Decline(Decline { offer_ids: vec![offer.id], filters }),
        );
    }

    fn pick_offer(&self, framework_index: usize, offer: u8) -> Option<Offer> {
        let offers = &self.frameworks[framework_index].offers;
        offers.get(usize::from(offer) % offers.len().max(1)).cloned()
    }

    fn call(&mut self, framework_index: usize, body: CallBody) {
        let (id, stream_id) = (
            self.frameworks[framework_index].id.clone(),
            self.frameworks[framework_index].stream_id,
        );
        let effects = self.simulation.core.call(id, stream_id, body, self.simulation.now);
        self.simulation.apply(effects.unwrap_or_default());
    }

    fn report(&mut self, agent_index: usize, task: u8, state: u8) {
        use mesoform_mesos::TaskState as S;
        let states = [S::Starting, S::Running, S::Running, S::Killing, S::Finished, S::Failed];
        let agent = &mut self.agents[agent_index];
        let nth = usize::from(task) % agent.tasks.len().max(1);
        let Some((key, (_, current))) = agent.tasks.iter_mut().nth(nth) else { return };
        if current.is_terminal() {
            return;
        }
        let state = states[usize::from(state) % states.len()];
        *current = state;
        let (key, Some(id)) = (key.clone(), agent.id.clone()) else { return };
        let is_active = self.simulation.core.agents.get(&id).is_some_and(|agent| agent.is_active());
        if is_active {
            self.simulation.report(&format!("h{agent_index}"), &id, &key.0, &key.1, state);
        }
    }

    /// Agents handle their messages, and frameworks acknowledge updates and store their offers.
    fn deliver(&mut self) {
        for agent_index in 0..self.agents.len() {
            let messages = self.agents[agent_index]
                .stream_id
                .map(|s| self.simulation.take_messages(s))
                .unwrap_or_default();
            messages.into_iter().for_each(|message| self.handle_message(agent_index, message));
        }
        for framework_index in 0..self.frameworks.len() {
            let events = self.frameworks[framework_index]
                .stream_id
                .map(|s| self.simulation.take_events(s))
                .unwrap_or_default();
            events.into_iter().for_each(|event| self.handle_event(framework_index, event));
        }
    }

    fn handle_message(&mut self, agent_index: usize, message: MasterMessageKind) {
        let agent = &mut self.agents[agent_index];
        match message {
            MasterMessageKind::Registered { agent_id } => agent.id = Some(agent_id),
            MasterMessageKind::Launch { framework, tasks } => {
                for task in tasks {
                    let key = (framework.id.clone().unwrap(), task.task_id.clone());
                    let existing = agent.tasks.insert(key, (task, TaskState::Staging));
                    assert!(existing.is_none(), "launched twice");
                }
            }
            MasterMessageKind::Acknowledge { framework_id, task_id, .. } => {
                let key = (framework_id, task_id);
                if agent.tasks.get(&key).is_some_and(|(_, state)| state.is_terminal()) {
                    agent.tasks.remove(&key);
                }
            }
            MasterMessageKind::ShutdownFramework { framework_id } => {
                agent.tasks.retain(|(framework, _), _| *framework != framework_id);
            }
            _ => {}
        }
    }

    fn handle_event(&mut self, framework_index: usize, event: Event) {
        match event {
            Event::Subscribed(subscribed) => {
                self.frameworks[framework_index].id = Some(subscribed.framework_id)
            }
            Event::Offers(offers) => self.frameworks[framework_index].offers.extend(offers.offers),
            Event::Update(update) => {
                let status = update.status;
                if let (Some(uuid), Some(agent_id)) = (status.uuid, status.agent_id) {
                    let task_id = status.task_id;
                    let acknowledge = Acknowledge { agent_id, task_id, uuid };
                    self.call(framework_index, CallBody::Acknowledge(acknowledge));
                }
            }
            _ => {}
        }
    }

    fn check_terminal_states(&mut self) {
        for (framework_id, framework) in &self.simulation.core.frameworks {
            for (task_id, task) in framework.tasks.iter() {
                let key = (framework_id.clone(), task_id.clone());
                if let Some(before) = self.last_states.insert(key, task.state)
                    && before.is_terminal()
                {
                    assert_eq!(before, task.state, "{task_id} left its terminal state");
                }
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn resources_are_never_assigned_twice(
        holds_writes: bool,
        steps in prop::collection::vec(step(), 1..120),
    ) {
        let mut faults = RandomFaults::new(holds_writes);
        for step in steps {
            faults.step(step);
        }
    }
}
