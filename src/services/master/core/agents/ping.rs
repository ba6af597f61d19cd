use crate::core::{Core, Effect, Now, Refusal, StreamId, Timer};
use mesoform_mesos::agent_protocol::{MasterMessageKind, Pong};
use mesoform_mesos::scheduler::Event;
use mesoform_mesos::{AgentId, TaskState, capability, reason};
use std::time::Duration;

/// Times on the master's monotonic clock. They are kept apart from the agents, which snapshots share.
#[derive(Debug, Clone, Copy, Default)]
pub struct Liveness {
    pub last_heard: Duration,
    /// The time of the first ping since `last_heard`.
    pub unanswered_since: Option<Duration>,
}

impl Core {
    /// Handles the response of an agent to a ping. `host` is the host in its certificate.
    /// # Errors
    /// The agent is not registered at this leader, or `host` is not its host.
    pub fn pong(&mut self, host: &str, pong: &Pong, now: Now) -> Result<Vec<Effect>, Refusal> {
        self.now = now;
        let is_routine = self.agents.get(&pong.agent_id).is_some_and(|agent| {
            !agent.is_unresponsive
                && agent.pending_operations.is_empty()
                && agent.volume_usage == pong.volumes
        });
        self.record_response(host, &pong.agent_id, pong.revision)?;
        if is_routine {
            self.has_same_views = true;
            return Ok(self.take_effects());
        }
        if let Some(agent) = self.agents.get_mut(&pong.agent_id) {
            agent.volume_usage.clone_from(&pong.volumes);
        }
        if let Some(sequence) = pong.applied_operations {
            self.confirm_operations(&pong.agent_id, sequence);
        }
        Ok(self.take_effects())
    }

    /// Records that a registered agent has responded.
    pub(in crate::core) fn record_response(
        &mut self,
        host: &str,
        id: &AgentId,
        revision: i64,
    ) -> Result<(), Refusal> {
        let agent = self.agents.get(id).filter(|a| a.is_active());
        let agent = agent.ok_or(Refusal::UnknownAgent)?;
        if revision != self.term.fence.revision {
            return Err(Refusal::UnknownAgent);
        }
        if agent.info.hostname != host {
            let (certificate_host, agent_host) = (host.to_owned(), agent.info.hostname.clone());
            return Err(Refusal::OtherHost { certificate_host, agent_host });
        }
        let mut is_late = false;
        if let Some(liveness) = self.liveness.get_mut(id) {
            is_late = liveness.unanswered_since.take().is_some_and(|since| {
                self.now.since_start.saturating_sub(since) > self.limits.pong_timeout() / 2
            });
            liveness.last_heard = self.now.since_start;
        }
        if agent.is_unresponsive
            && let Some(agent) = self.agents.get_mut(id)
        {
            agent.is_unresponsive = false;
            self.report_responsive(id);
            self.offer_agent(id);
        }
        if is_late {
            self.count_late_agent(id);
        }
        Ok(())
    }

    /// Sends a ping, or removes the agent if it has not responded for too long.
    pub(in crate::core) fn ping(&mut self, id: &AgentId) {
        let end_of_grace = self.end_of_grace(id);
        let Some(liveness) = self.liveness.get_mut(id) else { return };
        let deadline =
            liveness.last_heard.saturating_add(self.limits.unreachable_after()).max(end_of_grace);
        if self.now.since_start >= deadline {
            self.has_same_views = false;
            self.begin_agent_loss(id);
            return;
        }
        let next = deadline.min(self.now + self.limits.ping_interval);
        liveness.unanswered_since.get_or_insert(self.now.since_start);
        self.timers.set(Timer::Ping(id.clone()), next);
        self.timers
            .set_at_latest(Timer::PongTimeout(id.clone()), self.now + self.limits.pong_timeout());
        self.send_message(id, MasterMessageKind::Ping);
    }

    /// The agent's stream was closed. Its resources are not offered, and it may reconnect until the
    /// ping time-out.
    pub(in crate::core) fn handle_closed_agent_stream(
        &mut self,
        id: &AgentId,
        stream_id: StreamId,
    ) {
        let Some(agent) = self.agents.get_mut(id).filter(|a| a.stream_id == Some(stream_id)) else {
            return;
        };
        agent.stream_id = None;
        tracing::info!(agent = %id, "agent disconnected");
        self.timers.set(Timer::PongTimeout(id.clone()), self.now + self.limits.pong_timeout());
        self.withdraw_offers_of_agent(id);
    }

    /// Informs the frameworks if the agent has not answered the last ping. Its tasks may still run, so they are not
    /// lost yet.
    pub(in crate::core) fn mark_if_unresponsive(&mut self, id: &AgentId) {
        let has_answered = self.liveness.get(id).is_some_and(|it| it.unanswered_since.is_none());
        if has_answered && self.agents.get(id).is_some_and(|agent| agent.stream_id.is_some()) {
            return;
        }
        // The next ping sets this timer again.
        if self.now.since_start < self.end_of_grace(id) {
            return;
        }
        let Some(agent) =
            self.agents.get_mut(id).filter(|a| !a.being_removed && !a.is_unresponsive)
        else {
            return;
        };
        self.has_same_views = false;
        agent.is_unresponsive = true;
        tracing::info!(agent = %id, host = agent.info.hostname, "an agent does not answer");
        self.withdraw_offers_of_agent(id);
        self.resend_running_states(id, reason::AGENT_DISCONNECTED, "The agent does not answer");
    }

    /// Informs the frameworks that the agent answers again.
    pub(super) fn report_responsive(&mut self, id: &AgentId) {
        self.resend_running_states(id, reason::AGENT_REREGISTERED, "The agent answers again");
    }

    /// Sends frameworks with PARTITION_AWARE the state of the agent's running tasks again, with `reason`. Mesos has no
    /// state for tasks whose agent does not answer, but is not unreachable yet.
    fn resend_running_states(&mut self, id: &AgentId, reason: &str, message: &str) {
        let tasks = self.agents.get(id).map(|agent| agent.tasks.clone()).unwrap_or_default();
        for (framework_id, task_id) in tasks {
            let framework = self.frameworks.get(&framework_id);
            let framework =
                framework.filter(|f| f.info.has_capability(capability::PARTITION_AWARE));
            let task = framework.and_then(|framework| framework.tasks.get(&task_id));
            if task.is_some_and(|task| task.known_state() == TaskState::Running) {
                let status = self.status(&task_id, Some(id), TaskState::Running, reason, message);
                self.send_event(&framework_id, Event::update(status));
            }
        }
    }
}
