use crate::core::{Core, Effect, MAX_COMPLETED, Now, Refusal, StreamId, Timer};
use mesoform_mesos::agent_protocol::MasterMessageKind;
use mesoform_mesos::{AgentId, FrameworkId};
use std::collections::BTreeSet;

impl Core {
    /// The framework's stream was closed. It must reconnect within its failover time-out.
    pub(in crate::core) fn handle_closed_framework_stream(
        &mut self,
        id: &FrameworkId,
        stream_id: StreamId,
    ) {
        let framework = self.frameworks.get_mut(id).filter(|f| f.stream_id == Some(stream_id));
        let Some(framework) = framework else { return };
        framework.stream_id = None;
        let timeout = framework.failover_timeout().unwrap_or_default();
        tracing::info!(framework = %id, seconds = timeout.as_secs(), "framework disconnected");
        self.remove_offers_to_framework(id);
        self.timers.set(Timer::Failover(id.clone()), self.now + timeout);
    }

    /// Removes a framework at an operator's request, whether the framework is connected or not.
    /// # Errors
    /// There is no framework with this id.
    pub fn tear_down(&mut self, id: &FrameworkId, now: Now) -> Result<Vec<Effect>, Refusal> {
        self.now = now;
        if !self.frameworks.contains_key(id) {
            return Err(Refusal::UnknownFramework);
        }
        self.remove_framework(id);
        Ok(self.take_effects())
    }

    /// Removes a framework and kills its tasks.
    pub(in crate::core) fn remove_framework(&mut self, id: &FrameworkId) {
        let Some(framework) = self.frameworks.get(id) else { return };
        let stream_id = framework.stream_id;
        let agents: BTreeSet<AgentId> =
            framework.tasks.values().map(|t| t.agent_id.clone()).collect();
        let tasks: Vec<_> = framework.tasks.keys().cloned().collect();
        self.remove_offers_to_framework(id);
        for agent in agents {
            let framework_id = id.clone();
            self.send_message(&agent, MasterMessageKind::ShutdownFramework { framework_id });
        }
        for task in tasks {
            self.remove_task(&(id.clone(), task));
        }
        self.frameworks.remove(id);
        self.timers.cancel(&Timer::Failover(id.clone()));
        self.timers.cancel(&Timer::Heartbeat(id.clone()));
        self.effects.extend(stream_id.map(|stream_id| Effect::Close { stream_id }));
        self.remember_removed_framework(id.clone());
        tracing::info!(framework = %id, "framework removed");
    }

    fn remember_removed_framework(&mut self, id: FrameworkId) {
        if self.completed.len() == MAX_COMPLETED {
            self.completed.pop_front();
        }
        self.completed.push_back(id);
    }
}
