//! Events of agents and their tasks.

use super::{Agent, Simulation, Task};
use crate::core::{
    Check, Input, Offer, Probe, ProbeResult, ReadinessProbeResult, ReadinessResponse, StatusUpdate,
    TaskRef,
};
use mesoform_mesos::{TaskState, reason};

impl Simulation {
    /// The master offers the free resources of all reachable agents, unless the core has asked for
    /// no offers.
    pub fn send_offers(&mut self) -> &mut Self {
        if self.suppressed {
            return self;
        }
        let offers = self.make_offers();
        self.input(Input::Offers(offers))
    }

    /// The master lists the reachable agents.
    pub fn list_agents(&mut self) -> &mut Self {
        let agents = self.make_offers();
        self.input(Input::Agents(agents))
    }

    pub fn make_offers(&mut self) -> Vec<Offer> {
        let reachable: Vec<usize> =
            (0..self.agents.len()).filter(|n| self.agents[*n].reachable).collect();
        reachable.into_iter().map(|n| self.offer_of(n)).collect()
    }

    pub(super) fn offer_of(&mut self, agent: usize) -> Offer {
        let id = format!("o{}", self.offered.len());
        self.offered.insert(id.clone(), agent);
        let free = self.free_resources(agent);
        let mut total = free.flatten();
        self.tasks
            .values()
            .filter(|t| t.agent == agent)
            .for_each(|t| total.add(&t.resources.flatten()));
        let Agent { id: agent_id, host, attributes, .. } = &self.agents[agent];
        Offer {
            id,
            agent_id: agent_id.clone(),
            host: host.clone(),
            address: self.agents[agent].address.clone(),
            attributes: attributes.clone(),
            resources: free.unreserved(),
            reserved: free.reserved(),
            total: Some(total),
            can_reserve: true,
            is_engine_silent: self.agents[agent].engine_hangs
                && self.core.handovers.engines_to_ask.contains(agent_id),
            ..Offer::default()
        }
    }

    /// From now on, the health checks of all existing tasks of `app` fail.
    pub fn fail_health_checks(&mut self, app: &str) -> &mut Self {
        let tasks = self.tasks_where(|t| t.app == app);
        self.unhealthy.extend(tasks);
        self
    }

    /// The executor of a task reports a change of its health.
    pub fn report_health(&mut self, task: &str, healthy: bool) -> &mut Self {
        let agent = self.tasks[task].agent;
        self.push_agent_update(task, agent, TaskState::Running);
        if let Some(update) = self.updates.back_mut() {
            update.healthy = Some(healthy);
        }
        self.flush()
    }

    /// A status of a running task with one of the reasons of `Keeping`.
    pub fn report_keeping(&mut self, task: &str, reason: &str) -> &mut Self {
        let agent = self.tasks[task].agent;
        self.push_agent_update(task, agent, TaskState::Running);
        if let Some(update) = self.updates.back_mut() {
            update.reason = Some(reason.to_owned());
        }
        self.flush()
    }

    /// Passes the results of all requested health checks to the core.
    pub(super) fn answer_probes(&mut self) {
        for Probe { instance, index, check, .. } in std::mem::take(&mut self.probes) {
            let is_of_instance = |task: &&String| task.starts_with(instance.as_str());
            let task = self.tasks.keys().find(is_of_instance).cloned().unwrap_or_default();
            let running = self.tasks.get(&task).filter(|t| t.state == TaskState::Running);
            let reachable = running.is_some_and(|t| self.agents[t.agent].reachable);
            let passes = reachable && !self.unhealthy.contains(&task) && !self.all_unhealthy;
            let passes = passes && !self.fails_once.remove(&task);
            let input = if let Check::Ports(ports, _) = &check {
                let accepts = |endpoint| self.listening.contains(endpoint);
                let mut closed = ports.iter().filter(|port| !accepts(&port.endpoint));
                let fails = closed
                    .any(|it| it.predecessors.as_ref().is_none_or(|old| old.iter().any(accepts)));
                let response = if fails { Err("closed".into()) } else { Ok(Default::default()) };
                Input::ReadinessProbed(ReadinessProbeResult {
                    instance,
                    response,
                    listens_elsewhere: false,
                })
            } else if matches!(check, Check::Readiness(_)) {
                let status = if passes { 200 } else { 503 };
                let response = Ok(ReadinessResponse {
                    status,
                    content_type: String::new(),
                    body: String::new(),
                });
                Input::ReadinessProbed(ReadinessProbeResult {
                    instance,
                    response,
                    listens_elsewhere: false,
                })
            } else {
                let result = Some(if passes { Ok(()) } else { Err("status 503".to_owned()) });
                Input::Probed(ProbeResult { instance, index, result })
            };
            let output = self.core.handle(input, self.now);
            self.carry_out(output);
        }
    }

    /// Starts all staging tasks, and waits for the default time of the start check if one needs it.
    pub fn run_all_tasks(&mut self) -> &mut Self {
        let state = self.start_all_tasks().state();
        let mut running = state.app_instances().filter(|it| it.is_running());
        if running.any(|it| it.needs_start_check && state.awaits_readiness(it)) {
            self.wait(5.0);
        }
        self
    }

    /// Moves all staging tasks to `TASK_RUNNING`.
    pub fn start_all_tasks(&mut self) -> &mut Self {
        let staging = |t: &Task| t.state == TaskState::Staging;
        for task in self.tasks_where(staging) {
            self.set_task_state(&task, TaskState::Running);
        }
        self
    }

    /// Ends the grace period of all killed tasks.
    pub fn end_killed_tasks(&mut self) -> &mut Self {
        for task in self.tasks_where(|t| t.state == TaskState::Killing) {
            self.set_task_state(&task, TaskState::Killed);
        }
        self
    }

    pub fn tasks_where(&self, predicate: impl Fn(&Task) -> bool) -> Vec<String> {
        self.tasks.iter().filter(|(_, t)| predicate(t)).map(|(id, _)| id.clone()).collect()
    }

    /// Changes the state of a task. Its agent reports this if it is reachable.
    pub fn set_task_state(&mut self, task: &str, state: TaskState) -> &mut Self {
        let Some(known) = self.tasks.get_mut(task) else { return self };
        let agent = known.agent;
        known.state = state;
        if state.is_terminal() {
            self.tasks.remove(task);
        }
        if self.agents[agent].reachable {
            self.push_agent_update(task, agent, state);
        }
        self.flush()
    }

    pub fn agent_lost(&mut self, agent: usize) -> &mut Self {
        self.agents[agent].reachable = false;
        for task in self.tasks_where(|t| t.agent == agent) {
            self.push_master_update(&task, Some(agent), TaskState::Unreachable);
        }
        self.flush()
    }

    /// Like [`Self::agent_lost`], after the master has noticed that none of `agents` answers.
    pub fn agents_silent(&mut self, agents: &[usize]) -> &mut Self {
        self.queue_disconnections(agents);
        agents.iter().fold(self, |simulation, agent| simulation.agent_lost(*agent))
    }

    /// The agents do not answer, but the master has not removed them yet.
    pub fn queue_disconnections(&mut self, agents: &[usize]) -> &mut Self {
        for &agent in agents {
            let was_reachable = std::mem::take(&mut self.agents[agent].reachable);
            for task in self
                .tasks_where(|t| was_reachable && t.agent == agent && t.state == TaskState::Running)
            {
                self.push_master_update(&task, Some(agent), TaskState::Running);
                self.updates.back_mut().unwrap().reason =
                    Some(reason::AGENT_DISCONNECTED.to_owned());
            }
        }
        self
    }

    pub fn agent_back(&mut self, agent: usize) -> &mut Self {
        self.agents[agent].reachable = true;
        for task in self.tasks_where(|t| t.agent == agent) {
            let state = self.tasks[&task].state;
            match self.killed.contains(&task) && state != TaskState::Killing {
                true => self.kill_task(&TaskRef { task_id: task, agent_id: None }),
                false => self.push_agent_update(&task, agent, state),
            }
        }
        self.flush()
    }

    /// Adds a status update of an agent, which the core must acknowledge.
    pub(super) fn push_agent_update(&mut self, task: &str, agent: usize, state: TaskState) {
        let update = status_update(task, Some(agent), state);
        self.updates.push_back(StatusUpdate { uuid: Some(vec![1]), ..update });
    }

    /// Adds a status update of the master itself, such as a response to reconciliation.
    pub(super) fn push_master_update(
        &mut self,
        task: &str,
        agent: Option<usize>,
        state: TaskState,
    ) {
        self.updates.push_back(status_update(task, agent, state));
    }
}

fn status_update(task: &str, agent: Option<usize>, state: TaskState) -> StatusUpdate {
    StatusUpdate {
        task_id: task.to_owned(),
        agent_id: agent.map(|n| format!("A{n}")),
        state,
        uuid: None,
        message: "a message".to_owned(),
        reason: None,
        healthy: None,
        addresses: Vec::new(),
    }
}
