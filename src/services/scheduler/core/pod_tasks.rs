//! Derives the state of a pod's instance from the tasks of its containers.
//!
//! As in Marathon, a container may finish while the others continue. Any other end of a task stops
//! the whole instance.

use super::{Core, Now, Output, StatusUpdate};
use crate::model::{Instance, Task, is_active_state};
use mesoform_mesos::TaskState;
use std::sync::Arc;

impl Core {
    /// Records the status of one container. Returns the changed instance, and the status of the
    /// instance as a whole.
    pub(super) fn update_pod_task(
        &mut self,
        mut instance: Arc<Instance>,
        container: &str,
        update: &StatusUpdate,
        now: Now,
        output: &mut Output,
    ) -> (Arc<Instance>, StatusUpdate) {
        if update.state == TaskState::Unreachable {
            return (instance, update.clone());
        }
        let updated = |task: &Task| match task.name == container {
            true => task_after(task, update, now),
            false => task.clone(),
        };
        let tasks: Vec<Task> = instance.tasks.iter().map(updated).collect();
        if tasks != instance.tasks {
            instance = Arc::new(Instance { tasks, ..(*instance).clone() });
            if instance.failed_task().is_some() {
                self.kills.add(&instance.id);
                // The master offers the resources of a container before the others have ended.
                self.rooms.keep(&instance);
            }
            self.store_instance(instance.clone(), output);
        }
        let summary = summarize(&instance, update);
        (instance, summary)
    }
}

fn task_after(task: &Task, update: &StatusUpdate, now: Now) -> Task {
    let has_ended = !is_active_state(update.state);
    let is_running = update.state == TaskState::Running;
    Task {
        name: task.name.clone(),
        state: update.state,
        started_at: task.started_at.or(is_running.then_some(now.wall)),
        finished_at: has_ended.then_some(now.wall),
        healthy: update.healthy.or(task.healthy),
        message: if has_ended { update.message.clone() } else { String::new() },
    }
}

fn summarize(instance: &Instance, update: &StatusUpdate) -> StatusUpdate {
    let live = || instance.tasks.iter().filter(|task| !task.has_ended()).map(|task| task.state);
    // A task that does not run has the address of its host.
    let addresses = match update.state {
        TaskState::Running => update.addresses.clone(),
        _ => Vec::new(),
    };
    let summary = |state| StatusUpdate {
        state,
        healthy: None,
        addresses: addresses.clone(),
        ..update.clone()
    };
    // The states are ordered: staging, starting, running.
    match (live().min(), instance.failed_task()) {
        (None, None) => summary(TaskState::Finished),
        (None, Some(failed)) => StatusUpdate {
            message: failed.message.clone(),
            healthy: failed.healthy,
            ..summary(failed.state)
        },
        (Some(earliest), None) if live().all(|state| state != TaskState::Killing) => {
            summary(earliest)
        }
        (Some(_), _) => summary(TaskState::Killing),
    }
}
