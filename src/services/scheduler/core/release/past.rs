//! The releases of an app or a group that have succeeded.
//!
//! Changes through Marathon's routes and by version 0.5 have no record, so they are read from the histories of the apps.

use crate::core::State;
use crate::model::{AppDefinition, AppId, Outcome, Release, Rollback, Timestamp};
use mesoform_api::releases::{PastRelease, ReleaseSource};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What one release has changed.
#[derive(Debug, Default)]
pub(super) struct Entry {
    pub record: Option<Arc<Release>>,
    /// The earlier version of each app; `None`: the release has created it, or it is the oldest one in its history.
    pub apps: BTreeMap<AppId, Option<Timestamp>>,
}

impl Entry {
    pub fn is_return(&self) -> bool {
        self.before().is_some_and(|before| before.is_return)
    }

    pub fn before(&self) -> Option<&crate::model::Before> {
        self.record.as_ref()?.before.as_ref()
    }
}

/// Whether `app` is the app `path`, or in the group `path`.
pub(super) fn is_at(app: &AppId, path: &str) -> bool {
    app.as_str() == path || app.is_within(path)
}

impl State {
    /// The releases of an app or a group, with the failed ones. Newest first.
    pub fn list_releases(&self, path: &str) -> Vec<PastRelease> {
        let mut all = BTreeMap::new();
        for (version, entry) in self.releases_of(path) {
            let jobs =
                entry.record.iter().flat_map(|it| &it.jobs).map(|it| it.after.name.to_string());
            let removed = entry.before().into_iter().flat_map(|it| &it.removed).map(|it| &it.id);
            let release = PastRelease {
                version: version.to_string(),
                is_rollback: entry.is_return(),
                changed: entry
                    .apps
                    .keys()
                    .chain(removed)
                    .map(AppId::to_string)
                    .chain(jobs)
                    .collect(),
                source: self.source_of(version),
                failure: None,
            };
            all.insert(version, release);
        }
        for Rollback { version, reason, undo, .. } in self.failed_releases_of(path) {
            let kept = undo.iter().flat_map(|undo| undo.kept.keys());
            let release = PastRelease {
                version: version.to_string(),
                is_rollback: false,
                changed: kept.map(AppId::to_string).collect(),
                source: self.source_of(*version),
                failure: Some(reason.clone()),
            };
            all.insert(*version, release);
        }
        all.into_values().rev().collect()
    }

    /// The commit and the author of the release with this version, whether it runs, has succeeded or has failed.
    pub fn source_of(&self, version: Timestamp) -> ReleaseSource {
        let running = || self.deployments().values().find(|it| it.version == version);
        let failed = || self.rollbacks.get(&version)?.undo.as_ref();
        let source = (self.past_releases.get(&version).map(|release| &release.source))
            .or_else(|| Some(&running()?.release.source))
            .or_else(|| Some(&failed()?.source));
        source.cloned().unwrap_or_default()
    }

    /// Those that the scheduler has undone or refused. Oldest first.
    pub(super) fn failed_releases_of(&self, path: &str) -> impl Iterator<Item = &Rollback> {
        self.rollbacks.values().filter(move |failed| {
            failed.undo.iter().flat_map(|undo| &undo.named).any(|app| is_at(app, path))
        })
    }

    /// By version. Restarts and scalings are no releases.
    pub(super) fn releases_of(&self, path: &str) -> BTreeMap<Timestamp, Entry> {
        let mut entries = self.changes_in_histories(path);
        // Older records name versions that are no longer stored.
        let Some(oldest) = entries.keys().next().copied() else { return entries };
        for (version, release) in self.past_releases.iter_from(&oldest) {
            if !release.apps.iter().any(|app| is_at(app, path)) {
                continue;
            }
            let mut entry = entries.remove(version).unwrap_or_default();
            let mut has_effect = !release.jobs.is_empty() || !entry.apps.is_empty();
            if let Some(before) = &release.before {
                entry.apps = before.apps.clone();
                entry.apps.retain(|app, _| is_at(app, path));
                has_effect = !release.jobs.is_empty()
                    || !before.removed.is_empty()
                    || release.is_all_or_nothing && !before.secrets.is_empty()
                    || entry.apps.iter().any(|(app, earlier)| self.differ(app, *earlier, *version));
            }
            if has_effect {
                entries.insert(*version, Entry { record: Some(release.clone()), ..entry });
            }
        }
        // A group that was removed and deployed again begins anew.
        let creation = |app: &AppId| {
            entries.iter().rfind(|(_, entry)| entry.apps.get(app) == Some(&None)).map(|(at, _)| *at)
        };
        let apps = self.apps.keys().filter(|app| is_at(app, path));
        let first = apps.map(|app| creation(app).unwrap_or(oldest)).min().unwrap_or(oldest);
        entries.split_off(&first)
    }

    /// The version that `app` had at `time`.
    pub(super) fn version_at(&self, app: &AppId, time: Timestamp) -> Option<&Arc<AppDefinition>> {
        self.versions.get(app)?.range(..=time).next_back().map(|(_, version)| version)
    }

    fn differ(&self, app: &AppId, earlier: Option<Timestamp>, later: Timestamp) -> bool {
        let both = earlier.and_then(|it| self.version_at(app, it)).zip(self.version_at(app, later));
        both.is_none_or(|(old, new)| !has_same_settings(old, new) || old.instances != new.instances)
    }

    fn changes_in_histories(&self, path: &str) -> BTreeMap<Timestamp, Entry> {
        let apps = || self.apps.values().filter(|app| is_at(&app.id, path));
        let history =
            |app: &AppDefinition| self.versions.get(&app.id).into_iter().flat_map(|it| it.values());
        // If one app of a release has never worked, the others are no version to return to either.
        let mut failed = BTreeSet::new();
        for app in apps() {
            let replaced = history(app).filter(|it| it.version != app.version);
            failed.extend(replaced.filter(|it| self.has_failed(it)).map(|it| it.version));
        }
        let mut entries = BTreeMap::<_, Entry>::new();
        for app in apps() {
            let mut accepted: Option<&AppDefinition> = None;
            for next in history(app) {
                let undo = self.rollbacks.get(&next.version).and_then(|it| it.undo.as_ref());
                let has_stayed = undo.is_some_and(|undo| undo.kept.contains_key(&app.id));
                if failed.contains(&next.version) && next.version != app.version && !has_stayed {
                    continue;
                }
                if !has_stayed && accepted.is_none_or(|last| !is_only_scaled(last, next)) {
                    let earlier = accepted.map(|last| last.version);
                    entries.entry(next.version).or_default().apps.insert(app.id.clone(), earlier);
                }
                accepted = Some(next);
            }
        }
        entries
    }

    /// Whether this version has failed. It has not if a change of the number of instances has only interrupted its deployment.
    fn has_failed(&self, app: &AppDefinition) -> bool {
        self.outcome(app) == Outcome::NeverReady
            && !self.past_releases.contains_key(&app.version)
            && (app.config_version() != app.version || !self.has_worked(app))
    }
}

/// Whether the two differ at most in their number of instances.
pub(super) fn has_same_settings(one: &AppDefinition, other: &AppDefinition) -> bool {
    one.same_configuration(other) && one.labels == other.labels
}

/// Scaling a Compose service with a volume also changes how it mounts that volume.
pub(super) fn is_only_scaled(one: &AppDefinition, other: &AppDefinition) -> bool {
    has_same_settings(one, other)
        || one.shares_own_volumes() != other.shares_own_volumes()
            && one.images().eq(other.images())
            && one.env == other.env
}
