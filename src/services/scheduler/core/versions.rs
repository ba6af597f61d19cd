//! The stored versions of apps.

use super::{Core, Now, Output, State, View};
use crate::model::{AppDefinition, AppId, Outcome, Timestamp};
use mesoform_sharedmap::SharedSet;
use std::sync::Arc;

/// Maximum number of stored versions per app. Marathon's default.
const MAX_VERSIONS: usize = 50;

impl Core {
    /// A version that is later than all existing ones, even if the wall clock was set back.
    pub(super) fn next_version(&self, now: Now) -> Timestamp {
        now.wall.max(self.latest_version.plus_millis(1))
    }

    /// Makes `app` the current version, and deletes the oldest versions if there are too many.
    pub(super) fn store_app(&mut self, app: Arc<AppDefinition>, output: &mut Output) {
        self.pause_if_scaled_by_hand(&app, output);
        output.put_app(&app);
        self.state.put_version(&app);
        self.latest_version = self.latest_version.max(app.version);
        self.ports.add(&app);
        let id = app.id.clone();
        if let Some(before) = self.state.apps.insert(id.clone(), app.clone()) {
            self.ports.remove(&before);
        }
        self.prune_versions(&id, output);
        self.store_outcome(&app, Outcome::NeverReady, app.version, output);
    }

    /// Deletes the oldest versions of `app` if there are too many, or all versions if the app was
    /// deleted. Versions that a deployment or a group version refers to are kept, and so is
    /// the last ready one.
    pub(super) fn prune_versions(&mut self, app: &AppId, output: &mut Output) {
        let Some(versions) = self.state.versions.get(app) else { return };
        let max_versions = if self.state.apps.contains_key(app) { MAX_VERSIONS } else { 0 };
        let excess = versions.len().saturating_sub(max_versions);
        let last_ready = self.state.apps.get(app).and_then(|it| self.state.last_ready_before(it));
        let last_ready = last_ready.map(|it| it.version);
        let oldest = versions.keys().copied().filter(|it| Some(*it) != last_ready).take(excess);
        let unneeded: Vec<Timestamp> = oldest.filter(|v| !self.is_referenced(app, *v)).collect();
        if unneeded.len() == versions.len() {
            output.delete_versions(app);
            self.state.versions.remove(app);
            self.delete_outcomes(app, output);
            return;
        }
        let Some(versions) = self.state.versions.get_mut(app) else { return };
        for version in unneeded {
            Arc::make_mut(versions).remove(&version);
            output.delete_version(app, version);
        }
    }

    pub(super) fn is_in_history(&self, app: &AppDefinition) -> bool {
        self.state.versions.get(&app.id).is_some_and(|all| all.contains_key(&app.version))
    }

    fn is_referenced(&self, app: &AppId, version: Timestamp) -> bool {
        self.state.locks(app).any(|lock| {
            lock.waits_for_command() || lock.original.is_some_and(|o| o.version == Some(version))
        }) || self.state.group_versions.values().any(|group| group.apps.get(app) == Some(&version))
    }
}

impl State {
    /// The apps that an earlier version of mesoform has accepted, and this one would refuse.
    pub(super) fn invalid_apps(&self) -> SharedSet<AppId> {
        let invalid = self.apps.values().filter(|app| !app.violations().is_empty());
        invalid.map(|app| (app.id.clone(), ())).collect()
    }
}

impl View {
    /// Whether the app was invalid when this leader loaded it.
    pub fn was_invalid(&self, app: &AppId) -> bool {
        self.invalid_at_load.contains_key(app)
    }

    /// The stored apps that are invalid, each with its first violation.
    pub fn violations(&self) -> impl Iterator<Item = (&AppId, String)> {
        self.invalid_at_load.keys().filter_map(|id| {
            let violations = self.state.apps.get(id)?.violations();
            let (path, message) = violations.errors().next()?;
            Some((id, format!("{path}: {message}")))
        })
    }
}
