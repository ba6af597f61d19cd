//! Counts how often the tasks of an app have failed in a row. The counts are stored, so a new leader goes on with them.

use super::Output;
use super::{Core, Now};
use crate::model::{
    AppDefinition, AppId, FailureStreak, Instance, TaskFailure, delays_next_launch,
};
use mesoform_mesos::TaskState;
use std::sync::Arc;

/// The failure of a task that ran for this many seconds begins a new streak.
pub(super) const LONG_RUN_SECONDS: f64 = 120.0;

/// The limit for the stored message of a failure.
const MAX_MESSAGE_CHARS: usize = 4096;

impl Core {
    pub(super) fn failure_streak(&self, app: &AppDefinition) -> Option<&FailureStreak> {
        self.state
            .failure_streaks
            .get(&app.id)
            .filter(|it| it.config_version == app.config_version())
    }

    pub(super) fn end_failure_streak(&mut self, app: &AppId) {
        if self.state.failure_streaks.remove(app).is_some() {
            self.changed_streaks.insert(app.clone());
        }
    }

    /// Health checks may notice a lost host before the master does. The app is not at fault then.
    pub(super) fn excuse_kill_on_agent_of(&mut self, instance: &Instance) {
        let is_its_kill = |streak: &FailureStreak| {
            streak.last.state == TaskState::Killed && streak.last.slave_id == instance.agent_id
        };
        if self.state.failure_streaks.get(&instance.app).is_some_and(is_its_kill) {
            self.end_failure_streak(&instance.app);
        }
    }

    /// Adds the failure of `instance` to the streak of its app.
    pub(super) fn count_failure(&mut self, instance: &Instance, last: Arc<TaskFailure>, now: Now) {
        self.note_failure(&instance.id, &last, now);
        let Some(app) = self.state.successor_definition(instance) else { return };
        let config_version = app.config_version();
        let is_counted = delays_next_launch(last.state) || last.state == TaskState::Killed;
        if !is_counted || instance.config_version != config_version {
            return;
        }
        let run_seconds = instance.started_at.map_or(0.0, |at| at.seconds_until(now.wall));
        let max_delay = app.max_launch_delay_seconds as f64 + LONG_RUN_SECONDS;
        let continues = |streak: &&FailureStreak| {
            streak.config_version == config_version
                && run_seconds < LONG_RUN_SECONDS
                && streak.last.timestamp.seconds_until(instance.staged_at) < max_delay
        };
        let (count, counted_at) = match self.state.failure_streaks.get(&app.id).filter(continues) {
            Some(streak) if instance.staged_at <= streak.counted_at => {
                (streak.count, streak.counted_at)
            }
            Some(streak) => (streak.count.saturating_add(1), now.wall),
            None => (1, now.wall),
        };
        let longest_run_seconds =
            self.failure_streak(&app).map_or(0.0, |it| it.longest_run_seconds).max(run_seconds);
        let streak = FailureStreak {
            config_version,
            count,
            counted_at,
            last,
            run_seconds,
            longest_run_seconds,
        };
        self.state.failure_streaks.insert(app.id.clone(), streak);
        self.changed_streaks.insert(app.id.clone());
        // A later review could come after the release has stopped old instances, which its undo needs.
        if counted_at == now.wall && self.state.versions_of(&app.id).after_undo().is_some() {
            self.releases.review_now(now);
        } else if app.keeps_data_outside_sandbox() {
            self.releases.review_soon(now);
        }
    }

    /// Stores how a task ended, for `lastTaskFailure`.
    pub(super) fn record_failure(
        &mut self,
        instance: &Instance,
        state: TaskState,
        message: String,
        now: Now,
    ) {
        if instance.app.is_job_run() {
            return;
        }
        let message = message.chars().take(MAX_MESSAGE_CHARS).collect();
        let failed_task = instance.failed_task().map(|task| instance.task_id_of(&task.name));
        let failure = TaskFailure {
            app_id: instance.app.clone(),
            host: instance.host.clone(),
            message,
            state,
            task_id: failed_task.unwrap_or_else(|| instance.task_id()),
            timestamp: now.wall,
            version: instance.version,
            slave_id: instance.agent_id.clone(),
        };
        let failure = Arc::new(failure);
        // A task that succeeds is no failure in Marathon, but can still be part of a crash loop.
        if state != TaskState::Finished && self.state.apps.contains_key(&instance.app) {
            self.state.failures.insert(instance.app.clone(), failure.clone());
            self.new_failures.insert(instance.app.clone());
        }
        self.count_failure(instance, failure, now);
    }

    pub(super) fn store_new_failures(&mut self, output: &mut Output) {
        let apps = std::mem::take(&mut self.new_failures);
        apps.iter()
            .filter_map(|app| self.state.failures.get(app))
            .for_each(|it| output.put_failure(it));
        for app in std::mem::take(&mut self.changed_streaks) {
            match self.state.failure_streaks.get(&app) {
                Some(streak) => output.put_failure_streak(streak),
                None => output.delete_failure_streak(&app),
            }
        }
    }
}
