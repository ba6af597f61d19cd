//! The history of groups: the root group before and after each change of groups.

use super::{Core, Output, State};
use crate::model::{GroupId, GroupVersion, Timestamp};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum number of stored versions.
const MAX_VERSIONS: usize = 25;
/// Maximum size of a stored group version, in bytes. It must fit into one transaction. With more than about 10,000
/// apps, no versions are stored.
const MAX_BYTES: usize = 1 << 20;

impl State {
    /// The versions of an existing group: the stored ones, and the current one.
    pub fn group_versions_of(&self, id: &GroupId) -> BTreeSet<Timestamp> {
        let stored = self.group_versions.values().filter(|group| group.has(id));
        stored.map(|group| group.version).chain([self.version_of(id)]).collect()
    }

    /// The content of a group in one of the versions that [`Self::group_versions_of`] lists. The
    /// result may also contain other groups, since each stored version is a snapshot of the whole
    /// root group.
    pub fn group_version(&self, id: &GroupId, version: Timestamp) -> Option<Arc<GroupVersion>> {
        let stored = self.group_versions.get(&version).filter(|group| group.has(id));
        // The current version is not stored if the last change was to a single app, or if many changes
        // of other groups came later.
        let is_current = || self.has_group(id) && self.version_of(id) == version;
        stored.cloned().or_else(|| is_current().then(|| Arc::new(self.snapshot_group(id, version))))
    }

    /// A snapshot of a group's current content.
    fn snapshot_group(&self, id: &GroupId, version: Timestamp) -> GroupVersion {
        let groups = self.groups_in(id).map(|group| (group.id.clone(), (**group).clone()));
        let apps = self.apps_in(id).map(|app| (app.id.clone(), app.version));
        GroupVersion { version, groups: groups.collect(), apps: apps.collect() }
    }
}

impl Core {
    /// Stores the current root group as `version`, or by default as the version that `GET
    /// /v2/groups` shows.
    pub(super) fn store_group_version(&mut self, version: Option<Timestamp>, output: &mut Output) {
        let root = GroupId::root();
        let version = version.unwrap_or_else(|| self.state.version_of(&root));
        let current = self.state.snapshot_group(&root, version);
        let stored = self.state.group_versions.get(&current.version);
        if stored.is_some_and(|stored| **stored == current) {
            return;
        }
        // Use a later version if other content is already stored under this version. That can
        // happen, since deleting an app changes the group without giving it a new version.
        let version = match stored {
            Some(_) => {
                let last = self.state.group_versions.keys().next_back().copied();
                last.unwrap_or_default().max(current.version).plus_millis(1)
            }
            None => current.version,
        };
        let current = GroupVersion { version, ..current };
        if !output.put_group_version(&current, MAX_BYTES) {
            return;
        }
        self.latest_version = self.latest_version.max(version);
        self.state.group_versions.insert(version, Arc::new(current));
        while self.state.group_versions.len() > MAX_VERSIONS {
            let Some((version, oldest)) = self.state.group_versions.pop_first() else { return };
            output.delete_group_version(version);
            for app in oldest.apps.keys() {
                self.prune_versions(app, output);
            }
        }
    }
}
