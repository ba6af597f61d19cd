//! The rules for releases: their canaries, their deadlines, their results and their host names.

use super::super::apps::{App, DEADLINE_SECONDS, Feature, Kind, Quality, release_number};
use super::super::steps::Step;
use super::{History, Rules};
use crate::core::View;
use crate::core::tests::simulation::{Simulation, id};
use crate::model::{Action, Deployment, Timestamp};
use mesoform_endpoints::routes;
use mesoform_mesos::TaskState;

/// A release may fail after an app has lacked instances for this long. It is 30 s, less the time between two checks.
const WAITING_MILLIS: i64 = 28_000;

impl Rules<'_> {
    pub(super) fn check_canary(
        &mut self,
        app: &App,
        history: &mut History,
        cluster: &Simulation,
        view: &View,
    ) {
        let has_failed = self.follow_canary(app, history, cluster, view);
        let canary = view.state.canary(&app.id).map(|it| it.candidate.config_version());
        let before = std::mem::replace(&mut history.canary, canary);
        let has_command = view.state.locks(&app.id).any(|lock| lock.waits_for_command());
        let had_command = std::mem::replace(&mut history.canary_had_command, has_command);
        if canary.is_some()
            && !matches!(app.kind, Kind::Plain | Kind::Autoscaled | Kind::Preemptible)
        {
            self.report("an app without overlap has a canary", &app.id);
        }
        if before.is_none() || before == canary {
            return;
        }
        let is_released =
            view.state.versions_of(&app.id).serving().map(|it| it.config_version()) == before;
        let is_asked = match self.step {
            Some(Step::Promote(_) | Step::Restore) => true,
            Some(
                Step::Deploy { .. }
                | Step::Release { .. }
                | Step::Disturb { .. }
                | Step::Rollback(_)
                | Step::Canary { .. }
                | Step::Remove(_)
                | Step::CancelDeployment { .. },
            ) => !is_released,
            _ => !is_released && had_command,
        };
        let is_undone = has_failed && !is_released;
        if !is_asked && !is_undone {
            self.report(
                "a canary ends without a decision",
                format!("{} in {:?}", app.id, self.step),
            );
        }
        // Its deadline begins now.
        history.version = Timestamp::default();
    }

    /// Whether the canary of the last check has failed: it was a bad release, or has lacked instances for too long.
    fn follow_canary(
        &self,
        app: &App,
        history: &mut History,
        cluster: &Simulation,
        view: &View,
    ) -> bool {
        let now = cluster.now().wall;
        let before = history.canary_fails_at.take();
        let canary = view.state.canary(&app.id).filter(|it| it.deployment.is_undoable());
        if let Some(canary) = canary {
            let serving = cluster.first_tasks(&app.id).filter(|(id, task)| {
                canary.has(&task.instance)
                    && cluster.agents[task.agent].reachable
                    && history.routed.contains(*id)
            });
            history.canary_fails_at = match Quality::of(&canary.candidate) {
                Quality::Good if serving.count() >= canary.wanted => None,
                Quality::Good => before.or(Some(now.plus_millis(WAITING_MILLIS))),
                _ => Some(now),
            };
        }
        before.is_some_and(|at| at <= now)
    }

    pub(super) fn check_release(
        &mut self,
        app: &App,
        history: &mut History,
        cluster: &Simulation,
        view: &View,
    ) {
        let running = cluster.first_tasks(&app.id).filter(|(_, it)| it.state == TaskState::Running);
        history.started.extend(running.map(|(_, task)| release_number(&task.definition)));
        let (now, current) = (cluster.now().wall, view.state.apps.get(&app.id));
        let Some(current) = current.filter(|it| it.instances > 0) else {
            (history.bad_since, history.was_good) = (None, false);
            return;
        };
        if view.state.locks(&app.id).any(|it| it.deployment.progress.canary_percent().is_some()) {
            (history.bad_since, history.instances) = (None, 0);
            return;
        }
        let is_changed =
            std::mem::replace(&mut history.version, current.version) != current.version;
        let has_shrunk =
            std::mem::replace(&mut history.instances, current.instances) > current.instances;
        if Quality::of(current) == Quality::Good {
            history.bad_since = None;
            history.was_good |=
                view.state.locks(&app.id).next().is_none() && !history.serving.is_empty();
            return;
        }
        // Until its command has succeeded, the good version is the one that scales.
        let is_released = !view.state.locks(&app.id).any(|lock| lock.waits_for_command());
        if is_released && has_shrunk && !is_changed && !history.serving.is_empty() {
            self.report("an app scales down while it cannot scale up again", &app.id);
        }
        // Without checks, only a comparison with running predecessors finds a broken release. An app
        // without a minimum is deployed while there is no room for it.
        let is_undetectable = Quality::of(current) == Quality::Broken && !app.has_checks()
            || app.kind == Kind::Preemptible && !Quality::of(current).fits_nowhere();
        if is_undetectable
            && history.serving.values().all(|agent| !cluster.agents[*agent].reachable)
        {
            (history.bad_since, history.was_good) = (None, false);
        }
        if is_changed && history.was_good && app.has(Feature::Deadline) {
            history.bad_since = Some(now);
        }
        // An undo leaves a version that may have converted the files in its volume.
        let is_kept = app.kind == Kind::Volume
            && history.started.contains(&release_number(current))
            && view.state.locks(&app.id).next().is_none()
            && view
                .state
                .rollbacks
                .get(&current.config_version())
                .is_some_and(|it| it.undo.is_some());
        history.bad_since.take_if(|_| is_kept);
        let since = history.bad_since.map(|since| since.max(self.leading_since));
        if since.is_some_and(|since| since.seconds_until(now) > DEADLINE_SECONDS + 2.0) {
            self.report("a bad release outlasts its deadline", &app.id);
        }
    }

    pub(super) fn check_success(&mut self, deployment: &Deployment, view: &View) {
        for target in deployment.targets.iter().filter(|_| !deployment.progress.is_rollback()) {
            let Some(current) = view.state.apps.get(&target.app) else { continue };
            let Some(app) = self.apps.iter().find(|app| app.id == target.app) else { continue };
            let is_excused = match Quality::of(current) {
                Quality::Good => true,
                _ if app.kind == Kind::EveryAgent && !self.histories[&app.id].was_good => true,
                Quality::Typo | Quality::TooLarge => false,
                _ if app.kind == Kind::Preemptible => true,
                quality => quality == Quality::Broken && !app.has_checks(),
            };
            let is_release = matches!(target.action, Action::Start | Action::Restart);
            if is_release
                && current.version == deployment.version
                && current.instances > 0
                && !is_excused
            {
                self.report("a release succeeds without running", &app.id);
            }
        }
    }

    pub(super) fn check_holders(&mut self, apps: &[&mesoform_endpoints::App], view: &View) {
        let settings = Default::default();
        let before = std::mem::take(&mut self.holders);
        for (app, assigned) in
            apps.iter().zip(routes::assign(apps, &settings)).filter(|(app, _)| !app.is_removed)
        {
            let held = assigned.claims();
            if routes::claims(app, &settings)
                .difference(&held)
                .any(|name| before.get(name).is_some_and(|it| **it == *app.id))
            {
                self.report("an app has lost a host name that it still claims", &app.id);
            }
            self.holders.extend(held.into_iter().map(|name| (name, app.id.to_string())));
        }
        // A release that drops a name may still be undone. Until its end, another app only borrows the name.
        self.holders.extend(before.into_iter().filter(|(name, app)| {
            let earlier = view.state.versions_of(&id(app)).after_undo();
            earlier.is_some_and(|it| routes::claims(&it.published(), &settings).contains(name))
        }));
    }
}
