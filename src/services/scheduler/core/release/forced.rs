//! What a forced change does to the deployments that lock its apps. As in Marathon, it ends them,
//! but it never ends a deadline without replacing it.

use super::deployments::End;
use crate::core::changes::{Draft, PlannedChange};
use crate::core::{Core, Now, Output};
use crate::model::{Action, AppId, Deployment, InheritedApp, OriginalApp, Target};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Core {
    /// Makes the rollback of a correction with a deadline also undo the deployments that it corrects.
    pub(in crate::core) fn inherit_rollback(&self, new: &mut Deployment, draft: &Draft) {
        let mut definitions = draft.apps.iter().filter_map(|it| it.definition.as_ref());
        if !definitions.any(|app| app.deadline_seconds().is_some()) {
            return self.inherit_failed_release(new, draft);
        }
        let changed: BTreeSet<&AppId> = draft.apps.iter().map(|it| &it.app).collect();
        let is_unfinished = |it: &&PlannedChange| self.releases.unfinished.contains_key(&it.app);
        for id in self.conflicting_deployments(draft.apps.iter().filter(is_unfinished)) {
            let old = self.state.deployments().get(id.as_str());
            let Some(old) = old.filter(|old| !old.progress.is_rollback()) else { continue };
            // Without a deadline, the old deployment may have been serving in part for a long time.
            let has_deadline = self.late_candidates(old).next().is_some();
            let is_whole = has_deadline && self.late_candidates(old).all(|it| changed.contains(it));
            for original in self.rollback_originals(old, has_deadline) {
                let existed = self.state.definition_of(original).is_some();
                if is_whole || changed.contains(&original.app) && (existed || has_deadline) {
                    new.inherited.push(self.inherited_app(original));
                }
            }
            if is_whole {
                new.groups.retain(|own| old.groups.iter().all(|it| it.id != own.id));
                new.groups.extend(old.groups.iter().cloned());
            }
        }
        // Another number of instances corrects nothing, so it gains no time.
        let is_scaled = |it: &&mut Target| it.action == Action::Scale;
        for target in new.targets.iter_mut().filter(is_scaled) {
            let app = self.state.apps.get(&target.app).filter(|app| !self.state.has_worked(app));
            let lock = app.and_then(|app| self.state.locks(&app.id).next());
            target.since = lock.map(|lock| lock.target.since.unwrap_or(lock.deployment.version));
        }
    }

    /// Makes the rollback of a corrected file also undo the failed release of that file, so that its apps stay at one version.
    fn inherit_failed_release(&self, new: &mut Deployment, draft: &Draft) {
        let Some(file) = draft
            .release
            .as_ref()
            .filter(|_| !draft.is_return && new.progress.canary_percent().is_none())
        else {
            return;
        };
        for id in self.conflicting_deployments(draft.apps.iter()) {
            let old = self.state.deployments().get(id.as_str()).filter(|old| {
                old.release.apps.len() > 1
                    && file.apps.is_superset(&old.release.apps)
                    && !old.progress.is_rollback()
            });
            let originals = old.into_iter().flat_map(|old| self.rollback_originals(old, false));
            let existing = originals
                .filter(|it| file.apps.contains(&it.app) && self.state.definition_of(it).is_some());
            new.inherited.extend(existing.map(|it| self.inherited_app(it)));
        }
    }

    /// Ends the deployment `id`, which conflicts with `new`. If it must still wait for another app, it
    /// goes on without the apps of `new`.
    pub(in crate::core) fn give_way(
        &mut self,
        id: &str,
        new: &Deployment,
        now: Now,
        output: &mut Output,
    ) {
        let Some(old) = self.state.deployments().get(id).cloned() else { return };
        let changed: BTreeSet<&AppId> = new.targets.iter().map(|it| &it.app).collect();
        if self.ends_for(&old, &changed) {
            return self.end_deployment(id, End::Canceled, now, output);
        }
        // An app that is only scaled still runs the old deployment's release.
        let scaled = new.targets.iter().filter(|it| it.action == Action::Scale);
        let scaled: BTreeSet<&AppId> = scaled.map(|it| &it.app).collect();
        let mut rest = Deployment { targets: Vec::new(), originals: Vec::new(), ..(*old).clone() };
        rest.progress.drop_commands(|app| changed.contains(app));
        rest.inherited.retain(|it| !changed.contains(&it.original.app));
        let originals = self.rollback_originals(&old, true).into_iter();
        let originals = originals.filter(|it| scaled.contains(&it.app));
        rest.inherited.extend(originals.map(|it| self.inherited_app(it)));
        for (target, original) in old.targets.iter().zip(&old.originals) {
            if changed.contains(&target.app) {
                self.releases.deadlines.set(&(old.id.clone(), target.app.clone()), None);
            } else {
                rest.targets.push(target.clone());
                rest.originals.push(original.clone());
            }
        }
        // Converging them records their progress again.
        self.dirty.extend(rest.targets.iter().map(|it| it.app.clone()));
        self.releases.unfinished_by_deployment.remove(id);
        self.state.remove_deployment(id);
        output.put_deployment(&rest);
        self.state.put_deployment(Arc::new(rest));
        for command in old.progress.commands().iter().filter(|it| changed.contains(&it.app)) {
            self.stop_migration(&command.run, now, output);
        }
    }

    /// Whether `old` ends if a forced change takes these apps.
    pub(super) fn ends_for(&self, old: &Deployment, changed: &BTreeSet<&AppId>) -> bool {
        let with_commands = old.progress.commands().iter().map(|command| &command.app);
        // The jobs wait for all apps, and a canary for its user.
        let awaited = old.targets.iter().map(|target| &target.app).filter(|app| {
            old.progress.is_canary(app)
                || old.release.has_last_step() && self.releases.unfinished.contains_key(*app)
        });
        self.late_candidates(old)
            .chain(with_commands)
            .chain(awaited)
            .all(|app| changed.contains(app))
    }

    /// The apps that can still miss their deadline in this deployment.
    fn late_candidates<'a>(
        &'a self,
        deployment: &'a Deployment,
    ) -> impl Iterator<Item = &'a AppId> {
        deployment.targets.iter().map(|target| &target.app).filter(|app| {
            self.releases.unfinished.contains_key(*app)
                && self.releases.deadlines.contains(&(deployment.id.clone(), (*app).clone()))
        })
    }

    /// Refers to the app's history if possible, so that repeated corrections keep the record small.
    fn inherited_app(&self, original: &OriginalApp) -> InheritedApp {
        let app = original.app.clone();
        let config_version = self.state.apps.get(&app).map(|current| current.config_version());
        let original = match original.definition.as_ref().filter(|it| self.is_in_history(it)) {
            Some(before) => OriginalApp { app, definition: None, version: Some(before.version) },
            None => original.clone(),
        };
        InheritedApp { original, config_version }
    }
}
