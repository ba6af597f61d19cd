//! The stored versions of apps.

use super::{Core, Now, Output};
use crate::model::{AppDefinition, AppId, Timestamp};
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
        if let Some(before) = self.state.apps.insert(id.clone(), app) {
            self.ports.remove(&before);
        }
        self.prune_versions(&id, output);
    }

    /// Deletes the oldest versions of `app` if there are too many, or all versions if the app was
    /// deleted. Versions that a deployment or a group version refers to are kept.
    pub(super) fn prune_versions(&mut self, app: &AppId, output: &mut Output) {
        let Some(versions) = self.state.versions.get(app) else { return };
        let max_versions = if self.state.apps.contains_key(app) { MAX_VERSIONS } else { 0 };
        let excess = versions.len().saturating_sub(max_versions);
        let oldest = versions.keys().take(excess).copied();
        let unneeded: Vec<Timestamp> = oldest.filter(|v| !self.is_referenced(app, *v)).collect();
        if unneeded.len() == versions.len() {
            output.delete_versions(app);
            self.state.versions.remove(app);
            return;
        }
        let Some(versions) = self.state.versions.get_mut(app) else { return };
        for version in unneeded {
            Arc::make_mut(versions).remove(&version);
            output.delete_version(app, version);
        }
    }

    fn is_referenced(&self, app: &AppId, version: Timestamp) -> bool {
        self.state.locks(app).any(|lock| lock.original.is_some_and(|o| o.version == Some(version)))
            || self.state.group_versions.values().any(|group| group.apps.get(app) == Some(&version))
    }
}
