//! Records which versions of an app became ready. All rollbacks choose their version from this record.

use super::{Core, Now, Output, State};
use crate::model::{AppDefinition, AppId, Goal, Instance, Outcome, Outcomes, Timestamp};
use crate::records;
use mesoform_coordination::Op;
use std::sync::Arc;

/// Without checks, a task may be ready and end a moment later. Repeated failures within this time
/// take the outcome back.
const PROBATION_SECONDS: f64 = 30.0;

impl State {
    pub fn outcome(&self, app: &AppDefinition) -> Outcome {
        let stored = self.outcomes.get(&app.id).and_then(|all| all.versions.get(&app.version));
        let is_rolled_back = self.rollbacks.get(&app.version).is_some_and(|it| it.app == app.id);
        let is_deploying = || self.locks(&app.id).any(|it| it.deployment.version == app.version);
        match stored {
            Some(outcome) => *outcome,
            None if is_rolled_back || is_deploying() || self.failed_on_return(app) => {
                Outcome::NeverReady
            }
            None => Outcome::Unknown,
        }
    }

    /// Whether the latest rollback to `app` has not become ready.
    fn failed_on_return(&self, app: &AppDefinition) -> bool {
        let (Some(versions), Some(outcomes)) =
            (self.versions.get(&app.id), self.outcomes.get(&app.id))
        else {
            return false;
        };
        let later = versions
            .range(app.version..)
            .skip_while(|(_, it)| it.config_version() == app.config_version());
        let returns = later.filter_map(|(version, it)| {
            outcomes.versions.get(version).filter(|_| it.same_configuration(app))
        });
        returns.last() == Some(&Outcome::NeverReady)
    }

    /// Whether any version with the configuration of `app` became ready.
    pub(super) fn has_worked(&self, app: &AppDefinition) -> bool {
        let config = app.config_version();
        let mut since = self.versions.get(&app.id).into_iter().flat_map(|all| all.range(config..));
        since.any(|(_, it)| it.config_version() == config && self.outcome(it).counts_as_ready())
    }

    /// Whether an instance with the configuration of `app` became ready in a release that is all or nothing.
    pub(super) fn is_proven(&self, app: &AppDefinition) -> bool {
        self.outcomes.get(&app.id).is_some_and(|all| all.proven == Some(app.config_version()))
    }

    /// Whether the release of this version has failed, and the app has returned to the version before.
    pub fn is_undone(&self, app: &AppDefinition) -> bool {
        self.rollbacks.get(&app.version).is_some_and(|it| it.has_restored(&app.id))
    }

    /// The latest version before `app` that became ready.
    pub(super) fn last_ready_before(&self, app: &AppDefinition) -> Option<&Arc<AppDefinition>> {
        let mut earlier = self.versions.get(&app.id)?.range(..app.version).map(|(_, it)| it);
        earlier.rfind(|it| it.is_app() == app.is_app() && self.outcome(it).counts_as_ready())
    }
}

impl Core {
    /// Updates the outcome of the current version. The app must be converged, since a new leader
    /// takes instances for healthy until then.
    pub(super) fn record_outcome(&mut self, id: &AppId, now: Now, output: &mut Output) {
        let Some(app) = self.state.apps.get(id).cloned() else { return };
        let record = self.state.outcomes.get(id);
        let stored = record.and_then(|all| all.versions.get(&app.version)).copied();
        let is_recent =
            record.is_some_and(|all| all.changed_at.seconds_until(now.wall) < PROBATION_SECONDS);
        let known = self.state.outcome(&app);
        let instances = || self.state.instances_of(id);
        let outcome = match known {
            Outcome::Ready if !is_recent => return,
            _ if self.fails_at_start(&app, now) => Outcome::NeverReady,
            Outcome::Ready => return,
            _ if self.has_reached_goal(id) => {
                let has_worked = self.state.has_worked(&app)
                    || self.state.ended_instances(&app) > 0
                    || instances().any(|it| self.is_ready(it));
                if has_worked { Outcome::Ready } else { Outcome::Untested }
            }
            Outcome::Untested if instances().next().is_some() => Outcome::NeverReady,
            Outcome::Unknown => return,
            _ => known,
        };
        if stored != Some(outcome) {
            self.store_outcome(&app, outcome, now.wall, output);
        }
    }

    /// Updates the outcome of a version that is about to be replaced. No event shows that the tasks
    /// of an app without checks have stopped failing.
    pub(super) fn record_last_outcome(&mut self, id: &AppId, now: Now, output: &mut Output) {
        if self.state.apps.get(id).is_some_and(|app| app.health_checks.is_empty()) {
            self.record_outcome(id, now, output);
        }
    }

    fn fails_at_start(&self, app: &AppDefinition, now: Now) -> bool {
        let Some(streak) = self.failure_streak(app) else { return false };
        let mut starts = self.state.instances_of(&app.id).filter_map(|it| it.started_at);
        app.health_checks.is_empty()
            && app.readiness_checks.is_empty()
            && streak.count > 1
            && !starts.any(|at| at.seconds_until(now.wall) > 2.0 * streak.run_seconds + 1.0)
    }

    pub(super) fn store_outcome(
        &mut self,
        app: &AppDefinition,
        outcome: Outcome,
        changed_at: Timestamp,
        output: &mut Output,
    ) {
        let (earlier, history) =
            (self.state.outcomes.get(&app.id), self.state.versions.get(&app.id));
        let mut versions = earlier.map(|all| all.versions.clone()).unwrap_or_default();
        let proven = earlier.and_then(|all| all.proven);
        versions.retain(|version, _| history.is_some_and(|all| all.contains_key(version)));
        versions.insert(app.version, outcome);
        self.put_outcomes(Outcomes { app: app.id.clone(), versions, changed_at, proven }, output);
    }

    /// Notes the first ready instance of a release that can still be undone. The app must be converged.
    pub(super) fn record_proof(&mut self, id: &AppId, output: &mut Output) {
        let (Some(app), Some(record)) = (self.state.apps.get(id), self.state.outcomes.get(id))
        else {
            return;
        };
        let config = app.config_version();
        if record.proven != Some(config)
            && self.state.locks(id).any(|lock| lock.deployment.is_undoable())
            && self
                .state
                .instances_of(id)
                .any(|it| it.config_version == config && self.is_ready(it))
        {
            self.put_outcomes(Outcomes { proven: Some(config), ..Outcomes::clone(record) }, output);
        }
    }

    fn put_outcomes(&mut self, record: Outcomes, output: &mut Output) {
        output.put(records::outcomes_key(&record.app), &record);
        self.state.outcomes.insert(record.app.clone(), Arc::new(record));
    }

    /// Whether the new instances of the app are ready, and all others have been told to stop.
    pub(super) fn only_awaits_stops(&self, id: &AppId) -> bool {
        let Some(app) = self.state.apps.get(id) else { return false };
        let is_held = self.state.locks(id).any(|lock| lock.is_held());
        let active = || self.state.instances_of(id).filter(|it| it.goal == Goal::Running);
        !is_held
            && active().count() == self.state.wanted_instances(app).max(1)
            && active().all(|it| it.config_version == app.config_version() && self.is_ready(it))
    }

    pub(super) fn delete_outcomes(&mut self, app: &AppId, output: &mut Output) {
        if self.state.outcomes.remove(app).is_some() {
            output.ops.push(Op::delete(records::outcomes_key(app)));
        }
    }

    /// Whether the app has exactly the wanted instances, all with its current configuration, and
    /// those that its latest version has launched are healthy. As in Marathon, scaling does not
    /// depend on the health of the instances that it keeps, and neither does a rollback, unless
    /// their configuration has never worked.
    pub(super) fn has_reached_goal(&self, app: &AppId) -> bool {
        let reachable =
            || self.state.instances_of(app).filter(|i| !self.is_unreachable_too_long(i));
        let Some(wanted) = self.state.apps.get(app) else { return reachable().next().is_none() };
        if self.state.locks(app).any(|lock| lock.waits_for_command() || lock.waits_for_promotion())
        {
            return false;
        }
        if wanted.runs_on_every_agent() && self.agents.is_none()
            || self.may_fit_nowhere(wanted)
            || self.state.has_failed_for_good(wanted)
        {
            return false;
        }
        if let Some(required) = self.state.required_instances(wanted) {
            return self.has_required_instances(wanted, required);
        }
        let has_worked = self.state.has_worked(wanted);
        let is_kept = |i: &Instance| {
            has_worked
                && i.version != wanted.version
                && i.goal == Goal::Running
                && i.started_at.is_some()
        };
        let is_done = |i: &Instance| {
            i.config_version == wanted.config_version()
                && (is_kept(i) || self.is_ready(i))
                && !self.can_stand_in(wanted, i)
        };
        reachable().count() == self.state.wanted_instances(wanted)
            && reachable().all(|i| is_done(i))
    }
}
