//! A return to earlier versions of apps: the jobs of their releases return too. It names what stays new.

use super::admit::Plan;
use crate::core::changes::Draft;
use crate::core::secrets::way_back;
use crate::core::{Command, State};
use crate::model::{Action, AppDefinition, GroupChange, Release, Timestamp};
use mesoform_api::risks::{Risk, RiskKind};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl State {
    /// The earlier versions that `command` would run again, with those of jobs as their runs. Only the API can see whether
    /// their images and files still exist.
    pub fn returned_by(&self, command: &Command) -> Vec<Arc<AppDefinition>> {
        let stored = |app, version| self.versions.get(app)?.get(&version).cloned();
        let mut apps: Vec<Arc<AppDefinition>> = match command {
            Command::Update { changes, .. } => {
                changes.iter().filter_map(|it| stored(&it.app, it.update.version?)).collect()
            }
            Command::Deploy { definitions, .. } if definitions.is_return => {
                definitions.apps.iter().cloned().map(Arc::new).collect()
            }
            Command::ChangeGroup { change, .. } => {
                let GroupChange::Version { group, version } = &**change else { return Vec::new() };
                let Some(old) = self.group_version(group, *version) else { return Vec::new() };
                let members = old.apps.iter().filter(|(app, _)| group.contains_app(app));
                members
                    .filter_map(|(app, version)| self.versions.get(app)?.get(version).cloned())
                    .collect()
            }
            _ => return Vec::new(),
        };
        let undoes = match command {
            Command::Deploy { definitions, .. } => definitions.undoes.as_deref(),
            _ => None,
        };
        let undone = self.undone_releases(undoes, apps.iter());
        let jobs = self.undo_jobs(&undone, &mut Vec::new());
        apps.extend(jobs.iter().map(|it| Arc::new(it.after.sample_specification())));
        apps
    }

    pub(super) fn plan_return(&self, draft: &Draft, plan: &mut Plan) {
        let apps = || {
            draft
                .apps
                .iter()
                .filter(|it| it.action == Action::Restart)
                .flat_map(|it| &it.definition)
        };
        let undone = self.undone_releases(draft.undoes.as_deref(), apps());
        let release = &mut plan.deployment.release;
        release.jobs.extend(self.undo_jobs(&undone, &mut plan.warnings));
        if !release.jobs.is_empty() {
            release.apps.extend(apps().map(|app| app.id.clone()));
        }
        plan.warnings.extend(apps().flat_map(|app| self.jobs_left_behind(app, release)));
        if draft.undoes.is_some() {
            release.apps.extend(undone.iter().flat_map(|it| &it.apps).cloned());
        } else {
            plan.risks.extend(apps().filter_map(|app| self.risk_of_passing_job(app)));
            plan.warnings.extend(apps().filter_map(|app| self.apps_left_behind(app, draft)));
        }
        // A later restart may have brought a value, too.
        let since = self.undone_releases(None, apps());
        let revisions = BTreeSet::from_iter(since.iter().flat_map(|it| &it.secrets));
        for (name, revision) in revisions {
            let record = self
                .secrets
                .get(name.as_str())
                .filter(|it| it.changed_at == Some(*revision) && it.earlier_period.is_none());
            let user = apps().find(|app| app.secrets.values().any(|it| it.name() == *name));
            let Some((record, app)) = record.zip(user) else { continue };
            let (id, way_back) = (&app.id, way_back(record));
            match self.has_only_restarted_since(app, *revision) {
                true => plan.risks.push(Risk::new(
                    RiskKind::RollbackPastSecret,
                    format!("the last release of {id} only brought a new value of the secret {name}; this would keep that value, and undo the release before"),
                    format!("To get the earlier value, {way_back} and `mesoform app restart {id}`"),
                )),
                false => plan.warnings.push(format!(
                    "{id} keeps the new value of the secret {name} for its next start; for the earlier one, {way_back}"
                )),
            }
        }
    }

    /// The risk if the last release of the app has changed only a job.
    fn risk_of_passing_job(&self, AppDefinition { id, .. }: &AppDefinition) -> Option<Risk> {
        let config = self.apps.get(id)?.config_version();
        let (_, last) = self.past_releases.iter().rfind(|(version, it)| {
            **version > config && it.apps.contains(id) && it.has_jobs_or_secrets()
        })?;
        let job = &last.jobs.iter().find(|it| !it.is_rollback)?.after.name;
        Some(Risk::new(
            RiskKind::RollbackPastJob,
            format!(
                "the last release of {id} has changed the job {job}, and not the app; this would also undo the release before"
            ),
            "Deploy the file with the earlier job",
        ))
    }

    /// The releases with the versions `named`, or else those that a return to the earlier `apps` undoes. Oldest first.
    fn undone_releases<'a>(
        &self,
        named: Option<&[Timestamp]>,
        apps: impl Iterator<Item = &'a Arc<AppDefinition>>,
    ) -> Vec<&Release> {
        if let Some(versions) = named {
            return versions.iter().filter_map(|it| Some(&**self.past_releases.get(it)?)).collect();
        }
        let mut releases = BTreeMap::new();
        for (app, since) in apps.filter_map(|app| Some((app, self.replaced_at(app)?))) {
            let later =
                self.past_releases.iter_from(&since).filter(|(_, it)| it.apps.contains(&app.id));
            releases.extend(later.map(|(version, it)| (*version, &**it)));
        }
        releases.into_values().collect()
    }

    /// When another configuration last took the place of that of `earlier`; `None` if the app has it now.
    fn replaced_at(&self, earlier: &AppDefinition) -> Option<Timestamp> {
        let history = self.versions.get(&earlier.id)?;
        let newest_first = history.values().rev().filter(|it| !self.is_undone(it));
        newest_first.take_while(|it| !it.same_configuration(earlier)).last().map(|it| it.version)
    }

    fn has_only_restarted_since(&self, app: &AppDefinition, time: Timestamp) -> bool {
        let history = self.versions.get(&app.id);
        let Some((_, then)) = history.and_then(|all| all.range(..time).next_back()) else {
            return false;
        };
        self.apps.get(&app.id).is_some_and(|now| now.same_configuration(then))
    }

    /// Names the other apps that have got their configuration together with `app`.
    fn apps_left_behind(&self, app: &AppDefinition, draft: &Draft) -> Option<String> {
        let config = self.apps.get(&app.id).filter(|_| draft.apps.len() == 1)?.config_version();
        let others =
            self.apps.values().filter(|it| it.config_version() == config && it.id != app.id);
        let names = Vec::from_iter(others.map(|it| it.id.as_str()).take(10)).join(", ");
        (!names.is_empty())
            .then(|| format!("the same release has changed {names}; each app needs its own `mesoform app rollback`"))
    }

    /// Names the jobs that keep an image from which `app` returns. They were deployed separately, or by version 0.4.
    fn jobs_left_behind(&self, app: &AppDefinition, release: &Release) -> Vec<String> {
        let current = self.apps.get(&app.id).into_iter().flat_map(|it| it.images());
        let left = &BTreeSet::from_iter(current) - &BTreeSet::from_iter(app.images());
        let jobs = self.jobs.all().map(|job| &job.definition).filter(|job| {
            !job.disabled
                && release.jobs.iter().all(|it| it.after.name != job.name)
                && job.sample_specification().images().any(|it| left.contains(it))
        });
        jobs.map(|job| {
            format!(
                "the job {} keeps the image that {} leaves; disable it, or deploy it with another image",
                job.name, app.id
            )
        })
        .collect()
    }
}
