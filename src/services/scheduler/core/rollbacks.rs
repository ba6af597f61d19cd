//! Rolls a deployment back if one of its apps is not ready at its deadline.

use super::deadlines::Deadlines;
use super::{Core, Now, Output};
use crate::model::{AppDefinition, AppId, Deployment, Rollback};
use crate::records;
use mesoform_coordination::Op;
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
    pub(super) fn start_deadlines(&mut self, deployment: &Deployment, now: Now) {
        for target in deployment.targets.iter().filter(|_| !deployment.is_rollback) {
            let app = self.state.apps.get(&target.app);
            let Some(limit) = app.and_then(|app| app.deadline_seconds()) else { continue };
            let elapsed = deployment.version.seconds_until(now.wall).max(0.0) as u64;
            let left = limit.saturating_sub(elapsed).max(limit.min(LEARNING_SECONDS));
            let key = (deployment.id.clone(), target.app.clone());
            self.deployment_deadlines.set(&key, Some(now.monotonic + Duration::from_secs(left)));
        }
    }

    pub(super) fn stop_deadlines(&mut self, deployment: &Deployment) {
        for target in &deployment.targets {
            self.deployment_deadlines.set(&(deployment.id.clone(), target.app.clone()), None);
        }
    }

    /// Without a master, a rollback could not replace anything, so the deadlines wait for one.
    pub(super) fn roll_back_late_deployments(&mut self, now: Now, output: &mut Output) {
        while self.subscription.is_connected()
            && let Some((_, (id, app))) = self.deployment_deadlines.take_due(now.monotonic)
        {
            let Some(version) = self.state.deployments().get(id.as_str()).map(|it| it.version)
            else {
                continue;
            };
            if self.has_reached_goal(&app) {
                continue;
            }
            let seconds = self.state.apps.get(&app).and_then(|app| app.deadline_seconds());
            let cause = self.view(now).why_unfinished(&app, now.wall);
            let reason = format!("{app} was not ready within {} s: {cause}", seconds.unwrap_or(0));
            for created in self.created_apps(&id) {
                self.disown_volumes(&created, output);
            }
            match self.cancel(&id, false, now, output) {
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
        let originals =
            self.state.deployments().get(deployment).into_iter().flat_map(|it| &it.originals);
        let created = originals.filter(|original| self.state.definition_of(original).is_none());
        created.filter_map(|original| self.state.apps.get(&original.app).cloned()).collect()
    }

    fn store_rollback(&mut self, rollback: Rollback, output: &mut Output) {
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

    /// The definition that a rollback of the change to `new` restores. That is the current one, but
    /// an app with a deadline skips a version whose own deployment is unfinished and is replaced.
    pub(super) fn rollback_target(
        &self,
        app: &AppId,
        new: Option<&AppDefinition>,
    ) -> Option<Arc<AppDefinition>> {
        let has_deadline = new.is_some_and(|new| new.deadline_seconds().is_some());
        let is_stored = |before: &Arc<AppDefinition>| {
            self.state.versions.get(app).is_some_and(|all| all.contains_key(&before.version))
        };
        let unfinished =
            self.state.locks(app).filter(|lock| has_deadline && !lock.deployment.is_rollback);
        let mut before = unfinished.filter_map(|lock| self.state.definition_of(lock.original?));
        before.find(is_stored).or_else(|| self.state.apps.get(app).cloned())
    }
}
