//! Which versions of an app serve, are candidates, or are kept for a rollback. Whatever may delete or skip something
//! that a version needs asks here.

use super::State;
use crate::model::{AppDefinition, AppId, Goal, Instance};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Versions that only scale an app count as one.
pub(super) const KEPT_VERSIONS: usize = 5;

#[derive(Clone, Copy)]
pub struct Versions<'a> {
    state: &'a State,
    app: &'a AppId,
}

impl State {
    pub fn versions_of<'a>(&'a self, app: &'a AppId) -> Versions<'a> {
        Versions { state: self, app }
    }

    /// Of all apps, pods and runs, also of removed ones that have left anything.
    pub fn all_versions(&self) -> impl Iterator<Item = Versions<'_>> {
        let targets = self.deployments().values().flat_map(|it| &it.targets).map(|it| &it.app);
        let others = self.versions.keys().chain(self.runs.keys()).chain(targets);
        let others = BTreeSet::from_iter(others.filter(|id| !self.apps.contains_key(*id)));
        self.apps.keys().chain(others).map(|app| self.versions_of(app))
    }
}

impl Versions<'_> {
    /// The version that the instances are brought to. That is the old one while the app's release waits for dependencies, a
    /// migration or a promotion.
    pub fn serving(self) -> Option<Arc<AppDefinition>> {
        let mut held = self.state.locks(self.app).filter(|lock| lock.is_held());
        match held.find_map(|lock| lock.original) {
            Some(original) => self.state.definition_of(original),
            None => self.state.definition(self.app).cloned(),
        }
    }

    /// The version that decides about routes and commands: the predecessor, or else the serving one.
    pub fn in_charge(self) -> Option<Arc<AppDefinition>> {
        self.predecessor().or_else(|| self.serving())
    }

    /// The version that a release replaces, if that is all or nothing, and has no ready instance yet.
    pub fn predecessor(self) -> Option<Arc<AppDefinition>> {
        let Self { state, app } = self;
        let lock = state.locks(app).find(|it| it.deployment.is_undoable() && !it.is_held())?;
        let (old, new) = (state.definition_of(lock.original?)?, state.apps.get(app)?);
        let is_untried = !state.is_proven(new) && state.wanted_instances(new) > 0;
        (old.config_version() != new.config_version() && is_untried).then_some(old)
    }

    /// The version that returns if the app's release is undone.
    pub fn after_undo(self) -> Option<Arc<AppDefinition>> {
        let lock = self.state.locks(self.app).find(|it| it.deployment.is_undoable())?;
        let mut inherited = lock.deployment.inherited.iter().map(|it| &it.original);
        self.state.definition_of(inherited.find(|it| it.app == *self.app).or(lock.original)?)
    }

    /// The version that waits to serve.
    pub fn candidate(self) -> Option<Arc<AppDefinition>> {
        let is_held = self.state.locks(self.app).any(|lock| lock.is_held());
        self.state.apps.get(self.app).filter(|_| is_held).cloned()
    }

    /// The versions that run, or can start without a further release. Some are repeated.
    pub fn in_use(self) -> Vec<Arc<AppDefinition>> {
        let mut all = Vec::from_iter(self.serving().into_iter().chain(self.candidate()));
        all.extend(self.of_instances(|it| it.goal == Goal::Running && !it.is_stopped()));
        // Undoing the running release brings one of these back.
        if self.state.locks(self.app).next().is_some() {
            all.extend(self.before_release().chain(self.last_ready()));
        }
        all
    }

    /// The versions to which a user may return. Some are repeated, or in use.
    pub fn kept_for_rollback(self) -> Vec<Arc<AppDefinition>> {
        let mut all = Vec::from_iter(self.before_release().chain(self.last_ready()));
        all.extend(self.of_instances(|_| true));
        let history = self.state.versions.get(self.app);
        let newest_first = || history.into_iter().flat_map(|all| all.values().rev());
        let mut configurations = BTreeSet::new();
        let latest = newest_first().filter(|it| configurations.insert(it.config_version()));
        all.extend(latest.take(KEPT_VERSIONS).cloned());
        // Failed releases and their rollbacks must not displace those that have run.
        let ready = newest_first().filter(|it| self.state.outcome(it).counts_as_ready());
        let mut contents = BTreeSet::new();
        let has_other_content = |app: &&Arc<AppDefinition>| {
            let files = app.artifacts().map(|it| &it.uri);
            contents.insert(Vec::from_iter(app.images().chain(files).cloned()))
        };
        all.extend(ready.filter(has_other_content).take(KEPT_VERSIONS).cloned());
        all
    }

    fn last_ready(self) -> Option<Arc<AppDefinition>> {
        self.state.last_ready_before(self.state.apps.get(self.app)?).cloned()
    }

    fn before_release(self) -> impl Iterator<Item = Arc<AppDefinition>> {
        let inherited = self.state.deployments().values().flat_map(|it| &it.inherited);
        let inherited = inherited.map(|it| &it.original).filter(move |it| it.app == *self.app);
        let own = self.state.locks(self.app).filter_map(|lock| lock.original);
        own.chain(inherited).filter_map(move |original| self.state.definition_of(original))
    }

    fn of_instances(self, is_selected: fn(&Instance) -> bool) -> Vec<Arc<AppDefinition>> {
        let mut seen = BTreeSet::new();
        let all = self.state.instances_of(self.app).chain(self.state.stopped_of(self.app));
        let selected = all.filter(|it| is_selected(it) && seen.insert(it.version));
        selected.filter_map(|it| self.state.launched_from(it)).collect()
    }
}
