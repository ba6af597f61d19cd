use crate::core::Core;
use mesoform_mesos::{AgentId, FrameworkId, Resources, TaskInfo, id_defect};

impl Core {
    /// Checks whether the task can be launched with the `remaining` resources of the offers, and
    /// returns the resources that it needs. The error messages are those of Mesos.
    pub(super) fn check_task(
        &self,
        id: &FrameworkId,
        agent_id: &AgentId,
        remaining: &Resources,
        task: &TaskInfo,
    ) -> Result<Resources, String> {
        check_id(task.task_id.as_str())?;
        let framework = self.frameworks.get(id).ok_or("Framework cannot be found")?;
        if framework.tasks.contains_key(&task.task_id) {
            return Err(format!("Task has duplicate ID: {}", task.task_id));
        }
        if task.agent_id != *agent_id {
            return Err(format!(
                "Task uses invalid agent {} while agent {agent_id} is expected",
                task.agent_id
            ));
        }
        match (&task.command, &task.executor) {
            (Some(_), None) => {}
            (None, Some(_)) => return Err("Custom executors are not supported".to_owned()),
            _ => {
                return Err(
                    "Task should have exactly one of CommandInfo or ExecutorInfo".to_owned()
                );
            }
        }
        let resources = Resources::read(&task.resources)
            .map_err(|e| format!("Task uses invalid resources: {e}"))?;
        if resources.is_empty() {
            return Err("Task uses no resources".to_owned());
        }
        if !remaining.contains(&resources) {
            return Err(format!("Task uses more resources {resources} than available {remaining}"));
        }
        Ok(resources)
    }
}

fn check_id(id: &str) -> Result<(), String> {
    id_defect(id).map_or(Ok(()), |cause| Err(format!("Task ID is invalid: {cause}")))
}
