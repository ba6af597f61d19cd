use crate::core::Core;
use mesoform_mesos::FrameworkId;
use mesoform_mesos::agent_protocol::MasterMessageKind;
use mesoform_mesos::scheduler::Acknowledge;

impl Core {
    /// ACKNOWLEDGE: forwarded to the agent. If the update was final, the task is removed.
    pub(super) fn acknowledge(&mut self, id: &FrameworkId, acknowledge: Acknowledge) {
        let Acknowledge { agent_id, task_id, uuid } = acknowledge;
        if self.agents.get(&agent_id).is_none_or(|a| !a.is_active()) {
            // The update stays pending. The agent sends it again, and the framework acknowledges it
            // again.
            return;
        }
        let framework = self.frameworks.get_mut(id);
        let task = framework.and_then(|f| f.task_mut(&task_id));
        let mut has_ended = false;
        if let Some(task) = task.filter(|t| t.agent_id == agent_id)
            && let Some(update) = task.pending.take_if(|u| u.status.uuid.as_ref() == Some(&uuid))
        {
            has_ended = update.status.state.is_terminal();
        }
        if has_ended {
            self.remove_task(&(id.clone(), task_id.clone()));
        }
        let framework_id = id.clone();
        self.send_message(
            &agent_id,
            MasterMessageKind::Acknowledge { framework_id, task_id, uuid },
        );
    }
}
