use crate::core::Core;
use crate::core::task::RequestedKill;
use mesoform_mesos::FrameworkId;
use mesoform_mesos::agent_protocol::MasterMessageKind;
use mesoform_mesos::scheduler::{Kill, ReconcileTask};

impl Core {
    /// KILL: forwards the call to the agent; a disconnected agent gets it when it reconnects. For
    /// an unknown task, the framework gets the same status as for RECONCILE.
    pub(super) fn kill(&mut self, id: &FrameworkId, kill: &Kill) {
        let framework = self.frameworks.get_mut(id);
        let Some(task) = framework.and_then(|f| f.task_mut(&kill.task_id)) else {
            let task =
                ReconcileTask { task_id: kill.task_id.clone(), agent_id: kill.agent_id.clone() };
            self.reconcile_task(id, &task);
            return;
        };
        if task.state.is_terminal() {
            return;
        }
        let grace = kill.kill_policy.and_then(|policy| policy.grace_period);
        let grace_ms =
            grace.map(|grace| u64::try_from(grace.to_duration().as_millis()).unwrap_or(u64::MAX));
        task.kill = Some(RequestedKill { grace_ms });
        let (agent_id, task_id) = (task.agent_id.clone(), kill.task_id.clone());
        self.send_message(
            &agent_id,
            MasterMessageKind::Kill { framework_id: id.clone(), task_id, grace_ms },
        );
    }
}
