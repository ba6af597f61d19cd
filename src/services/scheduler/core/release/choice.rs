//! Chooses what a rollback returns to. The rollback of a group undoes whole releases; that of an app changes only it.

use super::past::{Entry, has_same_settings, is_at, is_only_scaled};
use super::request::Definitions;
use crate::core::{Refusal, State};
use crate::model::{AppDefinition, AppId, GroupId, Outcome, ScalingPolicy, Timestamp};
use mesoform_api::releases::{RollbackPlan, RollbackRequest};
use mesoform_api::risks::{Risk, RiskKind};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How many versions of an app are searched for an earlier rollback.
const RECENT_VERSIONS: usize = 10;

/// The release that makes a rollback.
#[derive(Debug, Default)]
pub struct Return {
    pub definitions: Definitions,
    /// The secrets that get their previous values.
    pub secrets: Vec<String>,
    pub warnings: Vec<String>,
    pub plan: RollbackPlan,
}

impl State {
    /// # Errors
    /// There is nothing to return to.
    pub fn choose_return(&self, request: &RollbackRequest) -> Result<Return, Refusal> {
        let id = AppId::parse(&request.id).map_err(Refusal::NotFound)?;
        let (path, app) = (id.as_str(), self.apps.get(&id));
        if !self.apps.keys().any(|app| is_at(app, path)) {
            return Err(Refusal::NoSuchApp(id));
        }
        let releases = self.releases_of(path);
        if request.version.is_none() && self.has_just_failed(path, &releases) {
            let plan = self.plan_after_undo(path, &releases, request);
            return Ok(Return { plan, ..Return::default() });
        }
        let mut chosen = match app {
            Some(app) => self.return_of_app(app, request)?,
            None => self.return_of_group(path, releases, request)?,
        };
        chosen.definitions.is_return = true;
        Ok(chosen)
    }

    /// Names the versions to which a user can still go back.
    fn plan_after_undo(
        &self,
        path: &str,
        releases: &BTreeMap<Timestamp, Entry>,
        request: &RollbackRequest,
    ) -> RollbackPlan {
        let undo = self.failed_releases_of(path).last().and_then(|failed| failed.undo.as_ref());
        let kept = undo.into_iter().flat_map(|undo| undo.kept.keys()).filter(|id| is_at(id, path));
        let way_back = |id: &AppId| {
            let earlier = self.previous_version(self.apps.get(id)?, request)?;
            Some((id.to_string(), earlier.version.to_string()))
        };
        let kept = BTreeMap::from_iter(kept.filter_map(way_back));
        let further = self.standing_releases(releases).into_iter().nth_back(1);
        let has_returned = releases.values().next_back().is_some_and(Entry::is_return);
        let further = match self.apps.values().find(|app| app.id.as_str() == path) {
            None => further,
            Some(app) if has_returned && kept.is_empty() => {
                further.and_then(|time| self.version_at(&app.id, time)).map(|it| it.version)
            }
            Some(app) => self.previous_version(app, request).map(|it| it.version),
        };
        RollbackPlan { version: further.map(|it| it.to_string()), already_undone: true, kept }
    }

    /// The versions of `releases`, without the rollbacks and those that they have undone.
    fn standing_releases(&self, releases: &BTreeMap<Timestamp, Entry>) -> Vec<Timestamp> {
        let mut standing = Vec::new();
        for (version, entry) in releases {
            let is_target = |earlier: &Timestamp| {
                entry.apps.keys().all(|app| {
                    let both = self.version_at(app, *earlier).zip(self.version_at(app, *version));
                    both.is_some_and(|(one, other)| has_same_settings(one, other))
                })
            };
            match standing.iter().rposition(is_target) {
                Some(target) if entry.is_return() => standing.truncate(target + 1),
                _ => standing.push(*version),
            }
        }
        standing
    }

    /// Whether the last thing that happened to the apps at `path` is a release that the scheduler has undone or refused.
    fn has_just_failed(&self, path: &str, releases: &BTreeMap<Timestamp, Entry>) -> bool {
        let Some(undo) = self.failed_releases_of(path).last().and_then(|it| it.undo.as_ref())
        else {
            return false;
        };
        let is_scaled_later = |app: &Arc<AppDefinition>| {
            app.id.as_str() == path && app.version > undo.version && !self.is_in_project(app)
        };
        releases.keys().all(|version| *version <= undo.version)
            && !self.apps.values().any(is_scaled_later)
    }

    fn is_in_project(&self, app: &AppDefinition) -> bool {
        self.project(GroupId::parent_of_app(&app.id).as_str()).is_some()
    }

    fn return_of_app(
        &self,
        app: &AppDefinition,
        request: &RollbackRequest,
    ) -> Result<Return, Refusal> {
        let id = &app.id;
        let earlier = match &request.version {
            Some(start) => {
                let versions = self.versions.get(id).into_iter().flat_map(|all| all.keys());
                let version = named(id.as_str(), versions.copied(), start)?;
                self.version_at(id, version).ok_or(Refusal::NoSuchVersion(id.clone(), version))?
            }
            None => self.previous_version(app, request).ok_or_else(|| {
                Refusal::NotFound(format!(
                    "{id} has no earlier version that differs and became ready; `mesoform app show {id}` lists its versions, and `mesoform app remove {id}` removes the app"
                ))
            })?,
        };
        let mut chosen = Return::default();
        if self.outcome(earlier) == Outcome::NeverReady {
            chosen.warnings.push(format!("the version {} never became ready", earlier.version));
        }
        if request.version.is_none() && has_same_settings(earlier, app) {
            chosen.warnings.push(format!(
                "this only undoes a scaling; `mesoform app rollback {id} --keep-instances` returns to the previous release"
            ));
        } else if request.version.is_none() && self.has_returned(app) {
            chosen.definitions.risks.push(risk_of_repeating(id.as_str()));
        }
        let mut definition = AppDefinition::clone(earlier);
        if request.keep_instances || request.version.is_none() && self.is_in_project(app) {
            definition = self.with_count(earlier, app, request);
        }
        chosen.plan.version = Some(earlier.version.to_string());
        chosen.definitions.apps.push(definition);
        Ok(chosen)
    }

    /// The latest ready version with another definition. A restart creates a version with the same one.
    fn previous_version(
        &self,
        app: &AppDefinition,
        request: &RollbackRequest,
    ) -> Option<&Arc<AppDefinition>> {
        let undoes_scaling = !request.keep_instances
            && !self.is_in_project(app)
            && ScalingPolicy::of(app).metric().is_none();
        // An app that was stopped and started again is not stopped by a rollback.
        let differs = |earlier: &AppDefinition| {
            !is_only_scaled(earlier, app)
                || undoes_scaling && earlier.instances != app.instances && earlier.instances > 0
        };
        let earlier =
            || self.versions.get(&app.id).into_iter().flat_map(|all| all.range(..app.version));
        let latest = |is_usable: fn(Outcome) -> bool| {
            earlier().map(|(_, it)| it).rfind(|it| is_usable(self.outcome(it)) && differs(it))
        };
        latest(Outcome::counts_as_ready).or_else(|| latest(|outcome| outcome == Outcome::Untested))
    }

    /// Whether `app` had its settings before, and others since.
    fn has_returned(&self, app: &AppDefinition) -> bool {
        let history = self.versions.get(&app.id).into_iter().flat_map(|all| all.values().rev());
        let recent = history.filter(|it| !self.is_undone(it)).take(RECENT_VERSIONS + 1);
        let mut recent = Vec::from_iter(recent.map(|it| &**it));
        recent.dedup_by(|one, other| is_only_scaled(one, other));
        is_return(&recent, &|one, other| has_same_settings(one, other))
    }

    /// `earlier` with the present number of instances, unless the release that has replaced it has changed the number.
    fn with_count(
        &self,
        earlier: &AppDefinition,
        current: &AppDefinition,
        request: &RollbackRequest,
    ) -> AppDefinition {
        let history = self.versions.get(&earlier.id).into_iter().flat_map(|all| all.values());
        let mut later = history.filter(|it| it.version > earlier.version && !self.is_undone(it));
        let was_changed = later.next().is_some_and(|next| next.instances != earlier.instances);
        let returns_count = was_changed && earlier.instances > 0 && !request.keep_instances
            || earlier.shares_own_volumes() != current.shares_own_volumes();
        let instances = if returns_count { earlier.instances } else { current.instances };
        AppDefinition { instances, ..earlier.clone() }
    }

    fn return_of_group(
        &self,
        group: &str,
        mut releases: BTreeMap<Timestamp, Entry>,
        request: &RollbackRequest,
    ) -> Result<Return, Refusal> {
        let nothing = || {
            Refusal::NotFound(format!(
                "the last release of {group} has changed no earlier app; nothing was changed"
            ))
        };
        let target = match &request.version {
            Some(start) => named(group, releases.keys().copied(), start)?,
            None => *releases.keys().nth_back(1).ok_or_else(nothing)?,
        };
        let undone = releases.split_off(&target.plus_millis(1));
        let mut chosen = Return::default();
        let staying = self.return_apps(group, &undone, request, &mut chosen)?;
        let Return { definitions, secrets, warnings, plan } = &mut chosen;
        let records = Vec::from_iter(undone.values().flat_map(|entry| &entry.record));
        for release in records.iter().filter(|it| it.is_all_or_nothing) {
            let brought = self.brought_by(release).into_iter().filter(|it| it.previous.is_some());
            secrets.extend(brought.map(|record| record.name.clone()));
        }
        warnings.extend(
            secrets.iter().map(|name| format!("the secret {name} gets its previous value")),
        );
        let project = undone.values().find_map(|entry| entry.before()?.project.as_ref());
        definitions.project = project.map(|earlier| self.restored_project(earlier, &staying));
        let has_jobs = records.iter().any(|release| !release.jobs.is_empty());
        let changes_apps = !(definitions.apps.is_empty() && definitions.remove_last.is_empty());
        if !undone.is_empty() && !changes_apps && !has_jobs && secrets.is_empty() {
            return Err(nothing());
        }
        let is_repeated = undone.values().any(|entry| match entry.before() {
            Some(before) => before.is_return,
            None => {
                entry.apps.keys().filter_map(|id| self.apps.get(id)).any(|it| self.has_returned(it))
            }
        });
        if is_repeated && request.version.is_none() {
            definitions.risks.push(risk_of_repeating(group));
        }
        definitions.undoes = Some(undone.into_keys().collect());
        definitions.commit = self.source_of(target).commit;
        plan.version = Some(target.to_string());
        Ok(chosen)
    }

    /// Adds the apps as they were before the `undone` releases. Returns the new apps that stay.
    fn return_apps(
        &self,
        group: &str,
        undone: &BTreeMap<Timestamp, Entry>,
        request: &RollbackRequest,
        Return { definitions, warnings, .. }: &mut Return,
    ) -> Result<Vec<Arc<AppDefinition>>, Refusal> {
        // The oldest release that has changed an app says how it was.
        let mut first_changes = BTreeMap::new();
        for entry in undone.values() {
            for (id, version) in &entry.apps {
                first_changes.entry(id).or_insert((*version, entry));
            }
            for removed in entry.before().into_iter().flat_map(|before| &before.removed) {
                let is_first = first_changes.insert(&removed.id, (None, entry)).is_none();
                if is_first && is_at(&removed.id, group) && !self.apps.contains_key(&removed.id) {
                    definitions.apps.push(AppDefinition::clone(removed));
                }
            }
        }
        let mut staying = Vec::new();
        for (id, (version, entry)) in first_changes {
            let Some(current) = self.apps.get(id) else { continue };
            if let Some(version) = version {
                let earlier = self.versions.get(id).and_then(|all| all.get(&version));
                let earlier = earlier.ok_or(Refusal::NoSuchVersion(id.clone(), version))?;
                // It may have stayed from a failed release.
                let is_usable =
                    self.has_worked(earlier) || self.outcome(earlier) == Outcome::Untested;
                let earlier =
                    self.last_ready_before(earlier).filter(|_| !is_usable).unwrap_or(earlier);
                definitions.apps.push(self.with_count(earlier, current, request));
            } else if self.project(group).is_some_and(|it| it.successors.contains(id.as_str())) {
                return Err(Refusal::Conflict(format!(
                    "the last release has replaced a service with {id}, which a rollback cannot undo; nothing was changed. Deploy the earlier file with --remove-orphans"
                )));
            } else if entry.before().is_some_and(|before| before.apps.contains_key(id))
                && !current.keeps_data_outside_sandbox()
            {
                definitions.remove_last.push(id.clone());
            } else {
                warnings.push(format!(
                    "{id} is new in the last release, and stays; `mesoform app remove {id}` removes it"
                ));
                staying.push(current.clone());
            }
        }
        Ok(staying)
    }
}

/// The only one of `versions` that begins with `start`.
fn named(
    id: &str,
    versions: impl DoubleEndedIterator<Item = Timestamp>,
    start: &str,
) -> Result<Timestamp, Refusal> {
    let all = Vec::from_iter(versions.rev());
    let list = || Vec::from_iter(all.iter().map(Timestamp::to_string)).join(", ");
    match Vec::from_iter(all.iter().filter(|it| it.to_string().starts_with(start)))[..] {
        [version] => Ok(*version),
        [] => Err(Refusal::NotFound(format!("{id} has no version {start}; it has: {}", list()))),
        _ => Err(Refusal::Conflict(format!(
            "several versions of {id} begin with {start}: {}",
            list()
        ))),
    }
}

fn risk_of_repeating(id: &str) -> Risk {
    Risk::new(
        RiskKind::SecondRollback,
        format!(
            "the last release of {id} has been undone already; this would leave the version that it has returned to"
        ),
        format!("Name a version from `mesoform app show {id}`"),
    )
}

/// `versions` begins with the latest. A second attempt at a release that was undone is no return.
fn is_return<T>(versions: &[T], is_same: &impl Fn(&T, &T) -> bool) -> bool {
    versions.split_first().is_some_and(|(latest, earlier)| {
        let is_second_attempt =
            earlier.get(1).is_some_and(|it| is_same(it, latest)) && is_return(earlier, is_same);
        earlier.iter().any(|it| is_same(it, latest)) && !is_second_attempt
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_second_attempt_can_be_rolled_back() {
        let histories: [&[u8]; 5] =
            [&[2, 1], &[1, 2, 1], &[2, 1, 2, 1], &[1, 2, 1, 2, 1], &[1, 3, 2, 1]];
        let returns = histories.map(|history| super::is_return(history, &u8::eq));
        assert_eq!(returns, [false, true, false, true, true]);
    }
}
