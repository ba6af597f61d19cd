//! Keeps the instances of apps alive while no scheduler can replace them. `docs/design/outages.md` has the reasons.
//!
//! An instance that has crashed, or has failed its checks, ends only when the scheduler has acknowledged an update about
//! that. Until then, its executor lets it run, or restarts it.

use super::{Core, Effect, Running, Task, TaskKey};
use crate::executor::protocol::{ExecutorRequest, Restart};
use mesoform_mesos::{Keeping, TaskState, TaskStatus};

impl Core {
    /// `is_only_master`: this host has the only master and the only scheduler.
    #[must_use]
    pub fn on_host_of_only_master(self, is_only_master: bool) -> Self {
        Self { is_only_master, ..self }
    }

    /// Tells the executor of a running instance what it may do without a scheduler.
    pub(super) fn instruct_executor(&self, key: &TaskKey) -> Option<Effect> {
        let task = self.tasks.get(key).filter(|task| task.running.is_some())?;
        let restart = match Keeping::of(task.info())? {
            // The containers of a pod end together.
            _ if task.launch.group.is_some() => Restart::Never,
            Keeping::MayOverlap => Restart::Always,
            // An agent that was away may have missed that the instance was replaced.
            Keeping::Unique if self.is_only_master && self.has_registered => Restart::WithAgent,
            Keeping::Unique => Restart::Never,
        };
        Some(Effect::Instruct { key: key.clone(), request: ExecutorRequest::Keep { restart } })
    }

    /// The instances that have ended without a request, and whose end no scheduler has acknowledged.
    pub fn unreplaced(&self) -> Vec<TaskKey> {
        let is_unreplaced = |task: &Task| {
            task.is_ended()
                && !task.progress.killing
                && !task.progress.pending.is_empty()
                && Keeping::of(task.info()).is_some()
        };
        self.tasks().filter(|(_, task)| is_unreplaced(task)).map(|(key, _)| key.clone()).collect()
    }
}

/// After an acknowledgement.
pub(super) fn permit_end(key: &TaskKey, task: &Task) -> Option<Effect> {
    let is_permitted =
        task.running.as_ref()?.troubles.reason_to_end.is_some() && task.progress.pending.is_empty();
    is_permitted.then(|| Effect::Instruct { key: key.clone(), request: ExecutorRequest::PermitEnd })
}

pub(super) fn statuses(task: &mut Task, Running { troubles, .. }: &Running) -> Vec<TaskStatus> {
    let has_restarted =
        std::mem::replace(&mut task.progress.restarts, troubles.restarts) < troubles.restarts;
    let restart = has_restarted.then(|| {
        let (count, cause) = (troubles.restarts, &troubles.last_crash);
        (
            Keeping::RESTARTED,
            format!(
                "{cause}; no scheduler answered, so its agent has restarted it (restart {count})"
            ),
        )
    });
    let has_asked = task
        .progress
        .pending
        .iter()
        .any(|it| it.status.reason.as_deref() == Some(Keeping::ASKS_TO_END));
    let end = troubles
        .reason_to_end
        .clone()
        .filter(|_| !has_asked)
        .map(|cause| (Keeping::ASKS_TO_END, cause));
    let status = |(reason, message): (&str, String)| TaskStatus {
        reason: Some(reason.to_owned()),
        message: Some(message),
        healthy: task.progress.healthy,
        ..TaskStatus::new(task.info().task_id.clone(), TaskState::Running)
    };
    restart.into_iter().chain(end).filter(|_| !task.progress.killing).map(status).collect()
}
