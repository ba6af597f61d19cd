//! What a forced change does to the deployments that lock its apps. As in Marathon, it ends them,
//! but it never ends a deadline or the duty to undo without replacing it.

use super::admit::Plan;
use super::deployments::End;
use crate::core::changes::{Draft, PlannedChange};
use crate::core::{Core, Now, Output};
use crate::model::{
    Action, AppDefinition, AppId, Before, Deployment, InheritedApp, OriginalApp, Target, Timestamp,
};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Core {
    /// Gives the old and the new version another number of instances, if that is all that `draft` does to an app that waits
    /// for a migration, or whose release is all or nothing. Returns the id and the version of the running deployment.
    pub(in crate::core) fn scale_during_release(
        &mut self,
        draft: &Draft,
        output: &mut Output,
    ) -> Option<(String, Timestamp)> {
        let [PlannedChange { app, definition: Some(scaled), action: Action::Scale }] =
            &draft.apps[..]
        else {
            return None;
        };
        let lock = self.state.locks(app).find(|lock| {
            lock.waits_for_command()
                || lock.deployment.release.is_all_or_nothing && !lock.waits_for_promotion()
        })?;
        let with_count = |app: &AppDefinition| {
            Arc::new(AppDefinition { instances: scaled.instances, ..app.clone() })
        };
        let candidate = with_count(self.state.apps.get(app)?);
        if !self.source.consent.is_own_route
            || !draft.risks.is_empty()
            || scaled.labels != candidate.labels
            || lock.waits_for_command() && candidate.migrates_volumes()
        {
            return None;
        }
        let mut deployment = Deployment::clone(lock.deployment);
        let inherited = deployment.inherited.iter_mut().map(|it| &mut it.original);
        for original in deployment.originals.iter_mut().chain(inherited).filter(|it| it.app == *app)
        {
            let old = with_count(&*self.state.definition_of(original)?);
            if !old.violations().is_empty() {
                return None;
            }
            (original.definition, original.version) = (Some(old), None);
        }
        self.pause_if_scaled_by_hand(scaled, output);
        output.put_app(&candidate);
        self.state.put_version(&candidate);
        self.state.apps.insert(app.clone(), candidate);
        let running = (deployment.id.clone(), deployment.version);
        self.update_deployment(deployment, output);
        Some(running)
    }

    /// A change through our own routes takes over the duty to undo the releases that it replaces.
    pub(super) fn inherit_undo(&self, draft: &Draft, plan: &mut Plan) {
        let only_removes = draft.apps.iter().all(|it| it.action == Action::Stop);
        if !self.source.consent.is_own_route || draft.is_rollback || only_removes {
            return;
        }
        let (changed, new) = (draft.changed_apps(), &mut plan.deployment);
        let replaced =
            plan.conflicting.iter().filter_map(|id| self.state.deployments().get(id.as_str()));
        for old in replaced {
            let is_whole = self.ends_for(old, &changed);
            let earlier = old.release.before.as_ref().filter(|_| is_whole);
            if let Some((before, earlier)) = new.release.before.as_mut().zip(earlier) {
                before.project = earlier.project.clone().or(before.project.take());
            }
            if !old.is_undoable() {
                continue;
            }
            if draft.on_failure.is_none() {
                new.release.is_all_or_nothing = true;
                new.release.source = old.release.source.clone();
            }
            for original in self.rollback_originals(old, true) {
                if is_whole || changed.contains(&original.app) {
                    new.inherited.retain(|it| it.original.app != original.app);
                    new.inherited.push(self.inherited_app(original));
                }
            }
            let before = new.release.before.get_or_insert_with(|| Before {
                project: earlier.and_then(|it| it.project.clone()),
                ..Before::default()
            });
            if let Some(earlier) = earlier {
                for (name, revision) in &earlier.secrets {
                    before.secrets.entry(name.clone()).or_insert(*revision);
                }
                new.release.apps.extend(old.release.apps.iter().cloned());
                new.groups.retain(|own| old.groups.iter().all(|it| it.id != own.id));
                new.groups.extend(old.groups.iter().cloned());
            }
        }
    }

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
        // The jobs and the verdict wait for all apps, and a canary for its user.
        let needs_all = old.release.has_last_step() || old.is_undoable();
        let awaited = old.targets.iter().map(|target| &target.app).filter(|app| {
            old.progress.is_canary(app) || needs_all && self.releases.unfinished.contains_key(*app)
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
        // A scaling during the release has changed only the copy in its record.
        let is_stored =
            |it: &&Arc<AppDefinition>| self.state.version_at(&app, it.version) == Some(it);
        let original = match original.definition.as_ref().filter(is_stored) {
            Some(before) => OriginalApp { app, definition: None, version: Some(before.version) },
            None => original.clone(),
        };
        InheritedApp { original, config_version }
    }
}
