//! Instances whose agent does not answer the master. They are not replaced yet, but the API shows them as unreachable.

use super::Core;
use crate::model::{Instance, InstanceId};
use mesoform_mesos::{TaskState, reason};

impl Core {
    /// Records whether the agent of a running task is disconnected from the master, according to
    /// the `reason` of the task's status. Returns whether the recorded value has changed.
    pub(super) fn update_agent_connection(
        &mut self,
        id: &InstanceId,
        reason: Option<&str>,
    ) -> bool {
        let is_disconnected = reason == Some(reason::AGENT_DISCONNECTED);
        if is_disconnected == self.on_disconnected_agents.contains_key(id) {
            return false;
        }
        if is_disconnected {
            self.on_disconnected_agents.insert(id.clone(), ());
        } else {
            self.on_disconnected_agents.remove(id);
        }
        true
    }
}

impl super::View {
    /// The state of `instance` that the API shows.
    pub fn state_of(&self, instance: &Instance) -> TaskState {
        match instance.state {
            TaskState::Running if self.on_disconnected_agents.contains_key(&instance.id) => {
                TaskState::Unreachable
            }
            state => state,
        }
    }
}
