//! Instances that end for good, by the label `MESOFORM_MAY_END`.

use crate::core::failure_streaks::LONG_RUN_SECONDS;
use crate::core::{Core, Now, Output, State};
use crate::model::{AppDefinition, AppId, Ended, Goal, GroupId, Instance, ServiceRecord};
use mesoform_mesos::TaskState;

impl State {
    pub fn ended_instances(&self, app: &AppDefinition) -> usize {
        let ended = self.services.get(&app.id).and_then(|it| it.ended).filter(|_| app.may_end());
        ended.map_or(0, |it| it.count_of(app.config_version()) as usize)
    }

    /// Whether an instance of `app` has failed, and is not replaced.
    pub(in crate::core) fn has_failed_for_good(&self, app: &AppDefinition) -> bool {
        let ended = self.services.get(&app.id).and_then(|it| it.ended);
        ended.is_some_and(|it| it.has_failed && it.config == app.config_version() && it.count > 0)
    }

    /// Whether a failure of `app` is its last run: its service has `restart: "no"`, and has just been released. Later
    /// failures are repaired, and so are those that would leave an earlier version replaced by nothing.
    fn ends_with_failure(&self, app: &AppDefinition, now: Now) -> bool {
        let project = self.projects.get(GroupId::parent_of_app(&app.id).as_str());
        let is_undoable = self.locks(&app.id).any(|lock| lock.deployment.is_undoable());
        project.is_some_and(|it| it.not_restarted.contains(app.id.as_str()))
            && app.config_version().seconds_until(now.wall) < LONG_RUN_SECONDS
            && self.instances_of(&app.id).all(|it| it.config_version == app.config_version())
            && (is_undoable || self.last_ready_before(app).is_none())
    }

    /// Whether a running release replaces a service that has kept running, so that an end of `app` is a crash. That is not
    /// so with `restart: "no"`, or after a recent failure of the old version, which may be a command, too.
    fn replaces_running_service(&self, app: &AppDefinition, now: Now) -> bool {
        let project = self.projects.get(GroupId::parent_of_app(&app.id).as_str());
        let has_old_failed = self.failures.get(&app.id).is_some_and(|it| {
            it.version < app.config_version()
                && it.timestamp.seconds_until(now.wall) < LONG_RUN_SECONDS
        });
        let locks = self.locks(&app.id).filter(|lock| lock.deployment.is_undoable());
        let mut replaced = locks.filter_map(|lock| self.definition_of(lock.original?));
        project.is_some_and(|it| !it.not_restarted.contains(app.id.as_str()))
            && replaced.any(|old| {
                old.config_version() != app.config_version()
                    && !(has_old_failed && old.may_end())
                    && self.outcome(&old).counts_as_ready()
                    && self.wanted_instances(&old) > 0
            })
    }
}

impl Core {
    /// Returns whether `instance` has ended for good, and is not replaced.
    pub(in crate::core) fn record_final_end(
        &mut self,
        instance: &Instance,
        state: TaskState,
        now: Now,
        output: &mut Output,
    ) -> bool {
        let serving = self.state.versions_of(&instance.app).serving();
        let Some(app) =
            serving.filter(|app| app.may_end() && app.config_version() == instance.config_version)
        else {
            return false;
        };
        // Only an executor that knows the label tells the end of the work from a shutdown.
        let knows_label = self.state.launched_from(instance).is_some_and(|it| it.may_end());
        let has_failed = state == TaskState::Failed
            && instance.started_at.is_some()
            && self.state.ends_with_failure(&app, now);
        let is_done =
            state == TaskState::Finished && !self.state.replaces_running_service(&app, now);
        let is_final = knows_label
            && (is_done || has_failed)
            && instance.goal == Goal::Running
            && !self.is_unreachable_too_long(instance);
        if is_final {
            let record = self.state.service(&app.id);
            let earlier = record.ended.and_then(|last| {
                let is_same = last.config == instance.config_version;
                if is_same { last.earlier } else { Some((last.config, last.count)) }
            });
            let ended = Some(Ended {
                config: instance.config_version,
                count: self.state.ended_instances(&app) as u32 + 1,
                has_failed: has_failed || self.state.has_failed_for_good(&app),
                earlier,
            });
            self.store_service(&app.id, ServiceRecord { ended, ..record }, output);
        }
        is_final
    }

    /// Lets an app that has failed for good run again.
    pub(in crate::core) fn forget_final_failure(&mut self, app: &AppId, output: &mut Output) {
        let mut record = self.state.service(app);
        for ended in record.ended.iter_mut().filter(|ended| ended.has_failed) {
            (ended.count, ended.has_failed) = (0, false);
        }
        self.store_service(app, record, output);
    }
}
