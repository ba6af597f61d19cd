//! When a release is undone, an app with a volume may keep its new version, which may have changed the data. If that version
//! then crashes at each start, this module restores the previous one.

use crate::core::changes::Draft;
use crate::core::{Core, Now, Output, ProblemKind, State, View};
use crate::model::{AppDefinition, AppId, Outcome, Rollback};
use mesoform_api::releases::OnFailure;

/// After this time from the undo, the version may have served, and its crashes may have another cause.
const WATCH_SECONDS: f64 = 300.0;
/// A version that has once run for this long may have served or converted its files, whatever its checks say.
const MAX_RUN_SECONDS: f64 = 15.0;

impl State {
    /// Whether a new version crashes, and has never worked. Without checks, it may have passed for ready before a crash.
    pub(super) fn has_only_crashed(&self, app: &AppDefinition, view: &View, now: Now) -> bool {
        let problem = view.app_problem(&app.id, now.wall);
        problem.is_some_and(|problem| problem.kind == ProblemKind::Crashing)
            && !(self.is_proven(app) && app.has_checks())
    }
}

impl Core {
    pub(super) fn review_kept_versions(&mut self, now: Now, output: &mut Output) {
        let rollbacks = self.state.rollbacks.clone();
        let is_recent = |it: &&Rollback| it.timestamp.seconds_until(now.wall) < WATCH_SECONDS;
        for rollback in rollbacks.values().filter(is_recent) {
            for id in rollback.undo.iter().flat_map(|undo| undo.kept.keys()) {
                self.return_if_crashing(rollback, id, now, output);
            }
        }
    }

    fn return_if_crashing(&mut self, failed: &Rollback, id: &AppId, now: Now, output: &mut Output) {
        let Some(app) = self.state.apps.get(id).cloned() else { return };
        let is_broken = app.config_version() == failed.version
            && self.failure_streak(&app).is_some_and(|it| it.longest_run_seconds < MAX_RUN_SECONDS)
            && self.state.locks(id).next().is_none()
            && !self.state.has_worked(&app)
            && self.state.has_only_crashed(&app, &self.view(now), now);
        let earlier =
            self.state.versions.get(id).and_then(|all| all.range(..failed.version).last());
        let Some((_, earlier)) = earlier.filter(|_| is_broken) else { return };
        let draft = Draft {
            is_rollback: true,
            on_failure: Some(OnFailure::Undo),
            ..Draft::of_apps(vec![self.plan_restoration(earlier, self.next_version(now))])
        };
        let force = false;
        if self.deploy(draft, force, now, output).is_err() {
            return;
        }
        self.store_outcome(&app, Outcome::NeverReady, now.wall, output);
        self.note(
            "failure",
            [id],
            "the version that an undo had kept crashes, and is undone, too",
            None,
            now,
        );
        let Some(mut record) = self.state.rollbacks.get(&failed.version).cloned() else { return };
        for undo in record.undo.iter_mut() {
            undo.kept.remove(id);
            undo.restored.insert(id.clone());
        }
        self.store_rollback(record, output);
    }
}
