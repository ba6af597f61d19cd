use crate::core::Core;
use crate::core::framework::Framework;
use crate::core::task::Task;
use mesoform_mesos::scheduler::{Reconcile, ReconcileTask};
use mesoform_mesos::{FrameworkId, TaskId, TaskState, TaskStatus, reason};

impl Core {
    /// RECONCILE: sends the state of these tasks, or of all that have not ended.
    pub(super) fn reconcile(&mut self, id: &FrameworkId, reconcile: Reconcile) {
        if !reconcile.tasks.is_empty() {
            reconcile.tasks.iter().for_each(|task| self.reconcile_task(id, task));
            return;
        }
        let Some(framework) = self.frameworks.get(id) else { return };
        let tasks = framework.tasks.iter();
        let statuses = tasks.map(|(task_id, task)| self.known_status(framework, task_id, task));
        // LOST is a terminal state, but here it stands for an unreachable task, which has not
        // ended.
        let unfinished = statuses.filter(|s| !s.state.is_terminal() || s.state == TaskState::Lost);
        let statuses: Vec<_> = unfinished.collect();
        for status in statuses {
            self.send_status(id, status);
        }
    }

    /// Sends the state of one task. If its agent may still reconnect after an election, no state is
    /// sent yet.
    pub(super) fn reconcile_task(&mut self, id: &FrameworkId, requested: &ReconcileTask) {
        let Some(framework) = self.frameworks.get(id) else { return };
        if let Some(task) = framework.tasks.get(&requested.task_id) {
            let status = self.known_status(framework, &requested.task_id, task);
            self.send_status(id, status);
            return;
        }
        let Some(state) = self.unknown_state(requested) else { return };
        let state = framework.partition_aware_state(state);
        let message = "Reconciliation: Task is unknown";
        let agent = requested.agent_id.as_ref();
        let reason = reason::RECONCILIATION;
        let status = self.status(&requested.task_id, agent, state, reason, message);
        self.send_status(id, status);
    }

    fn known_status(&self, framework: &Framework, id: &TaskId, task: &Task) -> TaskStatus {
        let state = if task.unreachable && !task.state.is_terminal() {
            framework.partition_aware_state(TaskState::Unreachable)
        } else {
            task.known_state()
        };
        let agent = self.agents.get(&task.agent_id);
        let is_unresponsive = agent.is_some_and(|agent| agent.is_unresponsive);
        let reason =
            if is_unresponsive { reason::AGENT_DISCONNECTED } else { reason::RECONCILIATION };
        let message = "Reconciliation: Latest task state";
        let agent = Some(&task.agent_id);
        let mut status = self.status(id, agent, state, reason, message);
        let last = task.statuses.iter().rev().find(|s| s.container_status.is_some());
        status.container_status = last.and_then(|s| s.container_status.clone());
        // The result of the task's `check`.
        status.extra = last.map(|s| s.extra.clone()).unwrap_or_default();
        status.healthy = task.statuses.iter().rev().find_map(|s| s.healthy);
        status
    }

    /// The state of a task that the master does not know; `None` while its agent may still register.
    fn unknown_state(&self, requested: &ReconcileTask) -> Option<TaskState> {
        let Some(agent) = &requested.agent_id else {
            return self.recovering.is_empty().then_some(TaskState::Unknown);
        };
        if self.agents.contains_key(agent) {
            Some(TaskState::Gone)
        } else if self.unreachable.contains_key(agent) {
            Some(TaskState::Unreachable)
        } else if self.recovering.contains_key(agent) || self.admitting.contains_key(agent) {
            None
        } else {
            Some(TaskState::Unknown)
        }
    }
}
