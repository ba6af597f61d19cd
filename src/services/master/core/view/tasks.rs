use super::resources::resources_json;
use crate::core::Core;
use crate::core::task::Task;
use mesoform_mesos::{FrameworkId, TaskState, TaskStatus};
use serde_json::{Map, Value, json};

impl Core {
    /// The state that the API shows.
    pub(in crate::core) fn visible_state(task: &Task) -> TaskState {
        if task.unreachable && !task.state.is_terminal() {
            TaskState::Unreachable
        } else {
            task.state
        }
    }

    /// Mesos' `/tasks`.
    pub fn tasks_json(&self) -> Value {
        let all = self.frameworks.iter().flat_map(|(id, framework)| {
            framework
                .tasks
                .values()
                .chain(&framework.completed_tasks)
                .map(move |task| render(id, task))
        });
        json!({ "tasks": all.collect::<Vec<_>>() })
    }
}

/// A task in Mesos' `/state`.
pub fn render(framework_id: &FrameworkId, task: &Task) -> Value {
    let info = &task.info;
    let mut rendered = Map::new();
    let mut put = |name: &str, value: Value| rendered.insert(name.to_owned(), value);
    put("id", json!(info.task_id.value));
    put("name", json!(info.name));
    put("framework_id", json!(framework_id.value));
    put("executor_id", json!(""));
    put("slave_id", json!(task.agent_id.value));
    put("state", json!(Core::visible_state(task)));
    put("resources", resources_json(&task.resources));
    put("role", json!(task.role().unwrap_or("*")));
    put("statuses", task.statuses.iter().map(status).collect());
    for (name, value) in [
        ("labels", json!(info.labels.as_ref().map(|l| &l.labels))),
        ("discovery", json!(info.discovery)),
        ("container", json!(info.container.as_ref().map(|c| c.without_secrets()))),
        ("health_check", json!(info.health_check)),
        ("user", json!(info.command.as_ref().and_then(|c| c.user.as_ref()))),
    ] {
        if !value.is_null() {
            put(name, value);
        }
    }
    Value::Object(rendered)
}

fn status(status: &TaskStatus) -> Value {
    let mut rendered = Map::new();
    rendered.insert("state".to_owned(), json!(status.state));
    rendered.insert("timestamp".to_owned(), json!(status.timestamp));
    for (name, value) in [
        ("healthy", json!(status.healthy)),
        ("message", json!(status.message)),
        ("reason", json!(status.reason)),
        ("container_status", json!(status.container_status)),
        ("labels", json!(status.labels.as_ref().map(|l| &l.labels))),
    ] {
        if !value.is_null() {
            rendered.insert(name.to_owned(), value);
        }
    }
    Value::Object(rendered)
}
