//! Rolls a deployment back, on request or if one of its apps is not ready at its deadline.

use super::deployments::End;
use super::undo::Failure;
use crate::core::changes::{Draft, PlannedChange};
use crate::core::deadlines::Deadlines;
use crate::core::{CommandResult, Core, Now, Output, Refusal};
use crate::model::{
    Action, AppDefinition, AppId, Deployment, InheritedApp, OriginalApp, Outcome, Rollback,
    Timestamp, Undo, VersionInfo,
};
use crate::records;
use mesoform_coordination::Op;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The number of rollbacks whose reasons are kept.
const MAX_ROLLBACKS: usize = 100;
/// A new leader knows neither the health of tasks nor their latest states. It waits for this long,
/// or for the whole time limit of the app if that is shorter.
const LEARNING_SECONDS: u64 = 60;

/// By the id of a deployment, and one of its apps.
pub type DeploymentDeadlines = Deadlines<(String, AppId)>;

impl Core {
    /// Sets the deadlines of a deployment that has begun, also under an earlier leader.
    pub(in crate::core) fn start_deadlines(&mut self, deployment: &Deployment, now: Now) {
        if deployment.release.is_all_or_nothing {
            self.releases.reviews.begin(now);
        }
        for target in deployment.targets.iter().filter(|_| deployment.may_have_deadline()) {
            let app = self.state.apps.get(&target.app);
            let Some(limit) = app.and_then(|app| app.deadline_seconds()) else { continue };
            let rest = |limit: u64, since: Timestamp| {
                limit.saturating_sub(since.seconds_until(now.wall) as u64)
            };
            let left = rest(limit, target.since.unwrap_or(deployment.version))
                .max(rest(limit.min(LEARNING_SECONDS), self.leading_since));
            let key = (deployment.id.clone(), target.app.clone());
            self.releases.deadlines.set(&key, Some(now.monotonic + Duration::from_secs(left)));
        }
    }

    pub(in crate::core) fn stop_deadlines(&mut self, deployment: &Deployment) {
        for target in &deployment.targets {
            self.releases.deadlines.set(&(deployment.id.clone(), target.app.clone()), None);
        }
    }

    /// Without a master, a rollback could not replace anything, so the deadlines wait for one.
    pub(in crate::core) fn roll_back_late_deployments(&mut self, now: Now, output: &mut Output) {
        while self.subscription.is_connected()
            && let Some((_, (id, app))) = self.releases.deadlines.take_due(now.monotonic)
        {
            let Some(deployment) = self.state.deployments().get(id.as_str()).cloned() else {
                continue;
            };
            if self.has_reached_goal(&app) || self.only_awaits_stops(&app) {
                continue;
            }
            if self.must_await_agent(&deployment) {
                self.releases
                    .deadlines
                    .set(&(id, app), Some(now.monotonic + Duration::from_secs(1)));
                continue;
            }
            let seconds = self.state.apps.get(&app).and_then(|app| app.deadline_seconds());
            let cause = self.view(now).why_unfinished(&app, now.wall);
            let reason =
                format!("{app} was not ready within {} s: {cause}", seconds.unwrap_or_default());
            let failure = Failure { app, reason };
            if deployment.is_undoable() {
                self.undo_failed(&deployment, failure, now, output);
                continue;
            }
            for created in self.created_apps(&deployment) {
                self.disown_volumes(&created, output);
            }
            let may_remove_inherited = true;
            let result = self.roll_back(&deployment, may_remove_inherited, now, output);
            self.record_rollback(&deployment, failure, result.map(|_| None), now, output);
        }
    }

    /// Whether an instance of an app that `deployment` has created may run on a silent agent. Removing the app would give
    /// it up, so that a later deployment could start a second one.
    pub(super) fn must_await_agent(&self, deployment: &Deployment) -> bool {
        self.created_apps(deployment).iter().any(|app| {
            let mut instances = self.state.instances_of(&app.id);
            instances.any(|it| it.reservation.is_none() && self.waits_for_agent(it))
        })
    }

    /// The apps that did not exist before a deployment.
    pub(super) fn created_apps(&self, deployment: &Deployment) -> Vec<Arc<AppDefinition>> {
        let originals = self.rollback_originals(deployment, true).into_iter();
        let created = originals.filter(|original| self.state.definition_of(original).is_none());
        created.filter_map(|original| self.state.apps.get(&original.app).cloned()).collect()
    }

    /// Keeps the cause of a rollback that the scheduler has begun by itself.
    pub(super) fn record_rollback(
        &mut self,
        failed: &Deployment,
        Failure { app, reason }: Failure,
        result: Result<Option<Undo>, Refusal>,
        now: Now,
        output: &mut Output,
    ) {
        let (deployment, version) = (failed.id.clone(), failed.version);
        match result {
            Ok(undo) => {
                tracing::warn!(deployment, reason, "rolling a deployment back");
                let timestamp = now.wall;
                self.store_rollback(
                    Rollback { deployment, version, app, timestamp, reason, undo },
                    output,
                );
            }
            Err(refusal) => {
                tracing::warn!(deployment, reason, ?refusal, "a deployment cannot be rolled back")
            }
        }
    }

    pub(in crate::core) fn store_rollback(&mut self, rollback: Rollback, output: &mut Output) {
        output
            .ops
            .push(Op::put(records::rollback_key(rollback.version), records::encode(&rollback)));
        output.atomic_ops = output.ops.len();
        let rollbacks = Arc::make_mut(&mut self.state.rollbacks);
        rollbacks.insert(rollback.version, rollback);
        if rollbacks.len() > MAX_ROLLBACKS
            && let Some((oldest, _)) = rollbacks.pop_first()
        {
            output.ops.push(Op::delete(records::rollback_key(oldest)));
        }
    }

    /// Starts a deployment that undoes `undone`.
    pub(in crate::core) fn roll_back(
        &mut self,
        undone: &Deployment,
        may_remove_inherited: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let version = self.next_version(now);
        let originals = self.rollback_originals(undone, may_remove_inherited).into_iter();
        let apps = originals.filter_map(|it| self.plan_rollback(it, version)).collect();
        let groups = undone.groups.iter().map(|it| (it.id.clone(), it.group.clone())).collect();
        // Two apps with the same data must not overlap on the way back either.
        let removes_first = undone.removes_first();
        let draft = Draft { apps, groups, is_rollback: true, removes_first, ..Draft::default() };
        // The rollback changes the same apps, so it must replace this deployment by force.
        let force = true;
        let (deployment, version) = self.deploy(draft, force, now, output)?;
        // `deploy` ends the old deployment only if the rollback changes an app.
        self.end_deployment(&undone.id, End::Canceled, now, output);
        Ok(CommandResult::Deploying { deployment, version, created: false })
    }

    /// The states before `deployment`, and before those that it has replaced.
    pub(in crate::core) fn rollback_originals<'a>(
        &self,
        deployment: &'a Deployment,
        may_remove_inherited: bool,
    ) -> Vec<&'a OriginalApp> {
        let targets: BTreeSet<&AppId> = deployment.targets.iter().map(|it| &it.app).collect();
        let applies = |InheritedApp { original, config_version }: &&InheritedApp| {
            let current = self.state.apps.get(&original.app).map(|app| app.config_version());
            let is_removable = may_remove_inherited && original.version.is_none();
            (targets.contains(&original.app) || current == *config_version)
                && (is_removable || self.state.definition_of(original).is_some())
        };
        let inherited = deployment.inherited.iter().filter(applies).map(|it| &it.original);
        let all = deployment.originals.iter().chain(inherited).map(|it| (&it.app, it));
        BTreeMap::from_iter(all).into_values().collect()
    }

    /// Plans to restore the app's definition from before the deployment, or the last ready one if
    /// that never became ready, as a new version. The restored definition keeps its old
    /// configuration version, so that instances with that configuration may continue to run.
    pub(super) fn plan_rollback(
        &self,
        original: &OriginalApp,
        version: Timestamp,
    ) -> Option<PlannedChange> {
        let app = original.app.clone();
        let current = self.state.apps.get(&app);
        let Some(before) = self.state.definition_of(original) else {
            return current.map(|_| PlannedChange { app, definition: None, action: Action::Stop });
        };
        let is_waiting = self.state.versions_of(&app).candidate().is_some();
        let is_skipped = match self.state.outcome(&before) {
            // The release has not started this suspended app, so its rollback does not either.
            _ if is_waiting && before.instances == 0 => false,
            Outcome::NeverReady => true,
            Outcome::Untested => current.is_some_and(|app| app.deadline_seconds().is_some()),
            Outcome::Ready | Outcome::Unknown => false,
        };
        let before =
            self.state.last_ready_before(&before).filter(|_| is_skipped).unwrap_or(&before);
        Some(self.plan_restoration(before, version))
    }

    /// Plans to give an app the definition `before` again, as a new version.
    pub(super) fn plan_restoration(
        &self,
        before: &AppDefinition,
        version: Timestamp,
    ) -> PlannedChange {
        let app = before.id.clone();
        let action = match self.state.apps.get(&app) {
            None => Action::Start,
            Some(current) if current.config_version() == before.config_version() => Action::Scale,
            Some(_) => Action::Restart,
        };
        let version_info = VersionInfo { last_scaling_at: version, ..before.version_info };
        let mut definition = AppDefinition { version, version_info, ..before.clone() };
        if !self.state.is_scaling_paused(&app) {
            definition = self.state.with_automatic_count(definition);
        }
        PlannedChange { app, definition: Some(Arc::new(definition)), action }
    }
}
