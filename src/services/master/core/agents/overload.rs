//! Detects that missing answers of agents are probably the master's own fault. Replacing their tasks would then add to
//! the load, and stop tasks that work.

use crate::core::Core;
use mesoform_mesos::AgentId;
use std::collections::HashSet;
use std::time::Duration;

/// This many agents are rarely late within one time-out for reasons of their own.
const MIN_LATE_AGENTS: usize = 50;

#[derive(Debug, Default)]
pub struct Overload {
    late_agents: HashSet<AgentId>,
    /// When `late_agents` is emptied.
    counted_until: Duration,
    until: Duration,
}

impl Core {
    /// Call this when an agent answers late, or has had to reconnect.
    pub(super) fn count_late_agent(&mut self, id: &AgentId) {
        let period = self.limits.unreachable_after();
        if self.overload.counted_until <= self.now.since_start {
            self.overload.late_agents.clear();
            self.overload.counted_until = self.now + period;
        }
        self.overload.late_agents.insert(id.clone());
        if self.overload.late_agents.len() >= MIN_LATE_AGENTS {
            self.overload.late_agents.clear();
            self.assume_overload("many agents answer late or reconnect", period);
        }
    }

    /// If timers fire late, the event loop is behind, and the agents' pongs may still be in its queue.
    pub(in crate::core) fn check_delay_of_timers(&mut self) {
        let delay = self.timers.next().map(|due| self.now.since_start.saturating_sub(due));
        if delay > Some(self.limits.pong_timeout()) {
            self.assume_overload("the master's timers are late", self.limits.ping_interval);
        }
    }

    fn assume_overload(&mut self, cause: &str, time: Duration) {
        if self.overload.until <= self.now.since_start {
            tracing::warn!(cause, "the master seems overloaded; agents get more time to answer");
        }
        self.overload.until = self.overload.until.max(self.now + time);
    }

    /// Until when the agent's silence has no consequences. It gets at most as much time as after an election.
    pub(super) fn end_of_grace(&self, id: &AgentId) -> Duration {
        let last_heard = self.liveness.get(id).map_or(Duration::ZERO, |it| it.last_heard);
        self.overload.until.min(last_heard.saturating_add(self.limits.reregister_timeout))
    }
}
