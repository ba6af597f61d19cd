//! Agents that an operator empties or removes.

use super::PolicyChange;
use crate::core::{Core, Effect, StreamId, Timer};
use mesoform_mesos::agent_protocol::{MasterMessage, MasterMessageKind};
use mesoform_mesos::scheduler::Kill;
use mesoform_mesos::{AgentId, DurationInfo, KillPolicy};
use std::time::Duration;

/// The agents' grace period for tasks without a kill policy.
const DEFAULT_GRACE: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_secs(5);

fn shutdown() -> MasterMessageKind {
    MasterMessageKind::Shutdown {
        reason: "an operator has marked this agent as gone, or its host as down".to_owned(),
    }
}

impl Core {
    /// Kills the tasks of the agent, if it is draining.
    pub(in crate::core) fn drain(&mut self, id: &AgentId) {
        let (Some(config), Some(agent)) = (self.policy.drain_config(id), self.agents.get(id))
        else {
            return;
        };
        for (framework_id, task_id) in agent.tasks.clone() {
            let task = self.frameworks.get(&framework_id).and_then(|it| it.tasks.get(&task_id));
            let own = task.and_then(|task| task.info.kill_policy?.grace_period);
            let own = own.map_or(DEFAULT_GRACE, DurationInfo::to_duration);
            let grace_period = config.max_grace_period.filter(|max| max.to_duration() < own);
            self.kill(
                &framework_id,
                &Kill { task_id, agent_id: None, kill_policy: Some(KillPolicy { grace_period }) },
            );
        }
        self.timers.set(Timer::Drained(id.clone()), self.now.since_start);
    }

    /// Whether the frameworks have acknowledged the end of all tasks of the agent.
    pub(in crate::core) fn is_drained(&self, id: &AgentId) -> bool {
        self.agents.get(id).is_some_and(|agent| agent.tasks.is_empty())
    }

    pub(in crate::core) fn mark_gone_if_drained(&mut self, id: &AgentId) {
        let is_due =
            self.next_policy.drain_config(id).is_some_and(|it| it.mark_gone) && self.is_drained(id);
        if is_due && self.write_policy(PolicyChange::MarkGone(id.clone())).is_err() {
            self.timers.set(Timer::Drained(id.clone()), self.now + RETRY_PAUSE);
        }
    }

    pub(super) fn shut_down_agent(&mut self, id: &AgentId) {
        if self.host_of(id).is_some() {
            self.send_message(id, shutdown());
            self.remove_agent(id);
        }
    }

    /// Stops an agent that was not connected when it was removed, so that its tasks end.
    pub(in crate::core) fn shut_down_returning_agent(&mut self, id: &AgentId, stream_id: StreamId) {
        // An agent accepts no other message before it is registered.
        for kind in [MasterMessageKind::Registered { agent_id: id.clone() }, shutdown()] {
            let message = Box::new(MasterMessage::new(self.term.fence, kind));
            self.effects.push(Effect::Message { stream_id, message });
        }
        self.shut_down_agent(id);
    }
}
