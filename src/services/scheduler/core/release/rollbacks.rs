//! Rolls a deployment back, on request or if one of its apps is not ready at its deadline.

use super::deployments::End;
use crate::core::changes::{Draft, PlannedChange};
use crate::core::deadlines::Deadlines;
use crate::core::state::Lock;
use crate::core::{CommandResult, Core, Now, Output, Refusal};
use crate::model::{
    Action, AppDefinition, AppId, Deployment, InheritedApp, Instance, OriginalApp, Outcome, Phase,
    Rollback, Timestamp, VersionInfo,
};
use crate::records;
use mesoform_api::apps::ProblemKind;
use mesoform_coordination::Op;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The number of rollbacks whose reasons are kept.
const MAX_ROLLBACKS: usize = 100;
/// A new leader knows neither the health of tasks nor their latest states. It waits for this long,
/// or for the whole time limit of the app if that is shorter.
const LEARNING_SECONDS: u64 = 60;
/// The deadline of a release that is given up.
const AT_ONCE: Duration = Duration::ZERO;

/// By the id of a deployment, and one of its apps.
pub type DeploymentDeadlines = Deadlines<(String, AppId)>;

impl Core {
    /// Sets the deadlines of a deployment that has begun, also under an earlier leader.
    pub(in crate::core) fn start_deadlines(&mut self, deployment: &Deployment, now: Now) {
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
        self.releases.weakened.retain(|_, id| *id != deployment.id);
        for target in &deployment.targets {
            self.releases.deadlines.set(&(deployment.id.clone(), target.app.clone()), None);
        }
    }

    /// With safeguards, ends a failing release of `mesoform app deploy` when an old instance is lost. Its replacement would fail, too.
    pub(in crate::core) fn give_up_failing_release(&mut self, lost: &Instance, now: Now) {
        let Some(app) = self.state.apps.get(&lost.app).filter(|_| self.state.safeguards) else {
            return;
        };
        let Some(Lock { deployment, .. }) = self.state.locks(&app.id).next() else { return };
        let is_rolling =
            !deployment.release.apps.is_empty() && deployment.progress.phase() == Phase::Rolling;
        let was_serving = lost.is_active()
            && lost.config_version != app.config_version()
            && self.state.has_served(lost);
        // The new version may have changed the data in volumes.
        if !is_rolling || !was_serving || app.is_resident() {
            return;
        }
        self.releases.weakened.insert(app.id.clone(), deployment.id.clone());
        self.review_weakened_release(&lost.app, now);
    }

    /// The failure may show only after the loss, as when a power cut has also replaced the leader.
    pub(in crate::core) fn review_weakened_release(&mut self, app: &AppId, now: Now) {
        let Some(deployment) = self.releases.weakened.get(app).cloned() else { return };
        let problem = self.view(now).app_problem(app, now.wall);
        if problem.is_some_and(|it| {
            it.deployment.as_ref() == Some(&deployment)
                && matches!(it.kind, ProblemKind::Crashing | ProblemKind::Unhealthy)
        }) {
            self.releases.deadlines.set(&(deployment, app.clone()), Some(AT_ONCE));
        }
    }

    /// Without a master, a rollback could not replace anything, so the deadlines wait for one.
    pub(in crate::core) fn roll_back_late_deployments(&mut self, now: Now, output: &mut Output) {
        while self.subscription.is_connected()
            && let Some((due, (id, app))) = self.releases.deadlines.take_due(now.monotonic)
        {
            let Some(deployment) = self.state.deployments().get(id.as_str()).cloned() else {
                continue;
            };
            if self.has_reached_goal(&app) {
                continue;
            }
            // Removing an app gives its instances up, so a later deployment could start a second one.
            let may_still_run = |app: &Arc<AppDefinition>| {
                self.state
                    .instances_of(&app.id)
                    .any(|it| it.reservation.is_none() && self.waits_for_agent(it))
            };
            if self.created_apps(&id).iter().any(may_still_run) {
                self.releases
                    .deadlines
                    .set(&(id, app), Some(now.monotonic + Duration::from_secs(1)));
                continue;
            }
            let seconds = self.state.apps.get(&app).and_then(|app| app.deadline_seconds());
            let view = self.view(now);
            let problem = view.app_problem(&app, now.wall).filter(|_| due == AT_ONCE);
            let cause = problem.map_or_else(|| view.why_unfinished(&app, now.wall), |it| it.cause);
            let reason = match seconds.filter(|_| due != AT_ONCE) {
                Some(seconds) => format!("{app} was not ready within {seconds} s: {cause}"),
                None => {
                    format!("{app} has lost an old instance, and its new version fails: {cause}")
                }
            };
            for created in self.created_apps(&id) {
                self.disown_volumes(&created, output);
            }
            let (version, may_remove_inherited) = (deployment.version, true);
            match self.roll_back(&deployment, may_remove_inherited, now, output) {
                Ok(_) => {
                    tracing::warn!(deployment = id, reason, "rolling a deployment back");
                    let rollback =
                        Rollback { deployment: id, version, app, timestamp: now.wall, reason };
                    self.store_rollback(rollback, output);
                }
                Err(refusal) => tracing::warn!(
                    deployment = id,
                    reason,
                    ?refusal,
                    "a deployment cannot be rolled back"
                ),
            }
        }
    }

    /// The apps that did not exist before a deployment.
    fn created_apps(&self, deployment: &str) -> Vec<Arc<AppDefinition>> {
        let originals = self
            .state
            .deployments()
            .get(deployment)
            .into_iter()
            .flat_map(|it| self.rollback_originals(it, true));
        let created = originals.filter(|original| self.state.definition_of(original).is_none());
        created.filter_map(|original| self.state.apps.get(&original.app).cloned()).collect()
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
    fn plan_rollback(&self, original: &OriginalApp, version: Timestamp) -> Option<PlannedChange> {
        let app = original.app.clone();
        let current = self.state.apps.get(&app);
        let Some(before) = self.state.definition_of(original) else {
            return current.map(|_| PlannedChange { app, definition: None, action: Action::Stop });
        };
        let is_skipped = match self.state.outcome(&before) {
            Outcome::NeverReady => true,
            Outcome::Untested => current.is_some_and(|app| app.deadline_seconds().is_some()),
            Outcome::Ready | Outcome::Unknown => false,
        };
        let before =
            self.state.last_ready_before(&before).filter(|_| is_skipped).unwrap_or(&before);
        let action = match current {
            None => Action::Start,
            Some(current) if current.config_version() == before.config_version() => Action::Scale,
            Some(_) => Action::Restart,
        };
        let version_info = VersionInfo { last_scaling_at: version, ..before.version_info };
        let mut definition = AppDefinition { version, version_info, ..(**before).clone() };
        if !self.state.is_scaling_paused(&app) {
            definition = self.state.with_automatic_count(definition);
        }
        Some(PlannedChange { app, definition: Some(Arc::new(definition)), action })
    }
}
