use super::Core;
use mesoform_mesos::scheduler::Event;
use mesoform_mesos::{AgentId, FrameworkId, TaskId, TaskState, TaskStatus, source};

impl Core {
    /// A status from the master itself. It has no uuid, so it needs no acknowledgement.
    pub(super) fn status(
        &self,
        task_id: &TaskId,
        agent_id: Option<&AgentId>,
        state: TaskState,
        reason: &str,
        message: impl Into<String>,
    ) -> TaskStatus {
        let mut status = TaskStatus::new(task_id.clone(), state);
        status.agent_id = agent_id.cloned();
        status.source = Some(source::MASTER.to_owned());
        status.reason = Some(reason.to_owned());
        status.message = Some(message.into());
        status.timestamp = Some(self.now.unix);
        status
    }

    /// Sends a status to the framework, and adds it to the task's statuses if the state is new. If
    /// the state is unchanged, the task keeps the status from its agent, which has more details.
    pub(super) fn send_status(&mut self, framework_id: &FrameworkId, status: TaskStatus) {
        let framework = self.frameworks.get_mut(framework_id);
        if let Some(task) = framework.and_then(|f| f.task_mut(&status.task_id))
            && task.statuses.last().is_none_or(|last| last.state != status.state)
        {
            task.add_status(&status);
        }
        self.send_event(framework_id, Event::update(status));
    }
}
