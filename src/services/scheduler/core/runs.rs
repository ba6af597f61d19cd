//! Runs of jobs: specifications with one instance, which is not replaced after it has ended.

use super::{Core, Now, Output, StatusUpdate};
use super::{Effect, TaskRef};
use crate::model::{AppDefinition, AppId, Goal, Instance, RunKind, VersionInfo};
use mesoform_mesos::{TaskState, reason};
use std::sync::Arc;

/// How a run has ended.
#[derive(Debug, Clone, PartialEq)]
pub struct RunEnd {
    pub run: Arc<AppDefinition>,
    /// `None`: the run was stopped while it waited for an offer.
    pub instance: Option<Arc<Instance>>,
    pub state: TaskState,
    pub message: String,
}

impl RunEnd {
    /// A status of Mesos has the exit code only in its message.
    pub fn exit_code(&self) -> Option<i32> {
        let number_after = |prefix: &str| -> Option<i32> {
            self.message
                .strip_prefix(prefix)?
                .split(|c: char| !c.is_ascii_digit())
                .next()?
                .parse()
                .ok()
        };
        let signal = || number_after("killed by signal ").map(|signal| signal.saturating_add(128));
        let success = (self.state == TaskState::Finished).then_some(0);
        success.or_else(|| number_after("exited with status ")).or_else(signal)
    }
}

impl Core {
    /// Stores `run`, whose id is from [`AppId::of_job_run`], and queues it for launch.
    pub(super) fn start_run(&mut self, run: AppDefinition, now: Now, output: &mut Output) {
        let version = now.wall;
        let version_info = VersionInfo { last_scaling_at: version, last_config_change_at: version };
        let run =
            AppDefinition { kind: RunKind::JobRun, instances: 1, version, version_info, ..run };
        output.put_run(&run);
        self.dirty.insert(run.id.clone());
        self.state.runs.insert(run.id.clone(), Arc::new(run));
    }

    /// Kills the task of a run, or ends the run at once if it has no task yet.
    pub(super) fn stop_run(&mut self, id: &AppId, now: Now, output: &mut Output) {
        let instance = self.state.instances_of(id).next().cloned();
        if let Some(instance) = instance {
            return self.stop_instance(&instance, Goal::Decommissioned, output);
        }
        self.end_run(id, None, TaskState::Killed, "", now, output);
    }

    /// Ends a run, unless its task has never reached an agent. That launch is repeated.
    pub(super) fn task_of_run_ended(
        &mut self,
        instance: &Arc<Instance>,
        update: &StatusUpdate,
        now: Now,
        output: &mut Output,
    ) {
        let was_launched = instance.state != TaskState::Staging || !is_lost_launch(update);
        if !was_launched && instance.goal == Goal::Running {
            return self.expunge(&instance.app, &instance.id, output);
        }
        let state = if was_launched { update.state } else { TaskState::Killed };
        self.end_instance(instance, state, &update.message, now, output);
    }

    /// Removes the run with this id, if there is one.
    pub(super) fn end_run(
        &mut self,
        id: &AppId,
        instance: Option<Arc<Instance>>,
        state: TaskState,
        message: &str,
        now: Now,
        output: &mut Output,
    ) {
        let Some(run) = self.state.runs.remove(id) else { return };
        let end = RunEnd { run, instance, state, message: message.to_owned() };
        self.record_run_end(&end, now, output);
        self.record_command_end(&end, now, output);
        output.delete_run(id);
        self.dirty.insert(id.clone());
    }

    /// Handles an instance whose tasks have all ended, or were given up.
    pub(super) fn end_instance(
        &mut self,
        instance: &Arc<Instance>,
        state: TaskState,
        message: &str,
        now: Now,
        output: &mut Output,
    ) {
        self.end_run(&instance.app, Some(instance.clone()), state, message, now, output);
        self.rooms.keep(instance);
        match instance.reservation {
            Some(_) => self.keep_stopped(instance, state, now, output),
            None => self.expunge(&instance.app, &instance.id, output),
        }
    }

    /// Kills an instance on a user's request. That also gives it up if its agent is unreachable.
    pub(super) fn kill_on_request(
        &mut self,
        instance: &Arc<Instance>,
        goal: Goal,
        now: Now,
        output: &mut Output,
    ) {
        self.stop_instance(instance, goal, output);
        if instance.state == TaskState::Unreachable && instance.reservation.is_none() {
            output.effects.extend(TaskRef::all(instance).map(Effect::Kill));
            self.end_instance(instance, TaskState::Unreachable, "", now, output);
        }
    }
}

/// Whether the master has rejected the launch, or the agent is connected and does not know the task.
fn is_lost_launch(update: &StatusUpdate) -> bool {
    match update.reason.as_deref() {
        Some(reason::INVALID_OFFERS) => true,
        Some(reason::RECONCILIATION) => update.state == TaskState::Gone,
        _ => false,
    }
}
