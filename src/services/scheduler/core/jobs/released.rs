//! The jobs of releases: they change when the apps are ready, and return with them.

use super::{DeployMode, JobPlan};
use crate::core::roles::KEPT_VERSIONS;
use crate::core::{Core, Now, Output, State};
use crate::model::job::{JobDefinition, JobName, JobRequest};
use crate::model::{AppId, JobUpdate, Release};
use mesoform_api::risks::{Risk, RiskKind};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Core {
    /// Makes the updates, except for those that another request has overtaken. Returns those that were made.
    pub(in crate::core) fn update_jobs(
        &mut self,
        updates: &[JobUpdate],
        now: Now,
        output: &mut Output,
    ) -> Vec<JobUpdate> {
        let made = self.state.possible_updates(updates);
        for update in &made {
            let old = self.state.jobs.get(update.after.name.as_str()).cloned();
            let mut definition = JobDefinition::clone(&update.after);
            // A user may have disabled it during the release.
            let may_enable =
                !update.is_rollback && update.before.as_ref().is_some_and(|it| it.disabled);
            definition.disabled |=
                !may_enable && old.as_ref().is_some_and(|it| it.definition.disabled);
            let mut job = self.redefine(old.as_deref(), definition, DeployMode::Declare, now.wall);
            if old.is_none() {
                job.state.counters.clone_from(&update.counters);
            }
            if update.is_rollback {
                job.state.next_due =
                    job.definition.schedule.as_ref().and_then(|it| it.after(now.wall));
                job.await_all_parents(&self.state.jobs);
            }
            self.store_job(job.clone(), output);
            self.update_queued_attempts(&job, now, output);
        }
        for JobUpdate { after, .. } in updates {
            let text = match made.iter().any(|it| it.after.name == after.name) {
                true => format!("a release has changed the job {}", after.name),
                false => format!(
                    "a release has left the job {} out, since it or a parent was changed meanwhile",
                    after.name
                ),
            };
            self.note("change", [], &text, None, now);
        }
        made
    }
}

impl State {
    fn possible_updates(&self, updates: &[JobUpdate]) -> Vec<JobUpdate> {
        let is_current = |it: &&JobUpdate| self.job_is(&it.after.name, it.before.as_deref());
        let current = Vec::from_iter(updates.iter().filter(is_current).cloned());
        let requests = Vec::from_iter(current.iter().map(|it| JobRequest {
            definition: JobDefinition::clone(&it.after),
            counters: Default::default(),
            suspect_fields: Default::default(),
        }));
        if self.jobs.check_graph(requests.iter().enumerate()).is_empty() {
            return current;
        }
        // These can add neither a cycle nor an unknown parent.
        let keeps_parents = |it: &JobUpdate| {
            it.after.parents.is_empty()
                || it.before.as_ref().is_some_and(|old| old.parents == it.after.parents)
        };
        current.into_iter().filter(keeps_parents).collect()
    }

    /// Whether the job has the definition `expected`, disabled or not.
    fn job_is(&self, name: &JobName, expected: Option<&JobDefinition>) -> bool {
        let enabled = |it: &JobDefinition| JobDefinition { disabled: false, ..it.clone() };
        self.jobs.get(name.as_str()).map(|job| enabled(&job.definition)) == expected.map(enabled)
    }

    /// The updates that undo `releases`, oldest first. A job that they have created is disabled, and keeps its history.
    pub(in crate::core) fn undo_jobs(
        &self,
        releases: &[&Release],
        warnings: &mut Vec<String>,
    ) -> Vec<JobUpdate> {
        let mut changes = BTreeMap::new();
        for JobUpdate { before, after, .. } in releases.iter().flat_map(|it| &it.jobs) {
            changes.entry(&after.name).or_insert((before, after)).1 = after;
        }
        let mut updates = Vec::new();
        for (name, (earlier, latest)) in changes {
            let Some(current) = self.jobs.get(name.as_str()).map(|it| &it.definition) else {
                continue;
            };
            if self.job_is(name, earlier.as_deref()) {
                continue;
            }
            if !self.job_is(name, Some(latest)) {
                warnings.push(format!(
                    "the job {name} stays as it is, since it was changed after the release"
                ));
                continue;
            }
            let mut after = JobDefinition::clone(earlier.as_ref().unwrap_or(current));
            after.disabled |= current.disabled || earlier.is_none();
            if after != **current {
                updates.push(JobUpdate {
                    before: Some(current.clone()),
                    after: Arc::new(after),
                    counters: Default::default(),
                    is_rollback: true,
                });
            }
        }
        updates
    }

    /// The current definitions, and those that wait for their release.
    pub fn jobs_in_use(&self) -> impl Iterator<Item = &Arc<JobDefinition>> {
        let pending = self.deployments().values().flat_map(|it| &it.release.jobs);
        self.jobs.all().map(|job| &job.definition).chain(pending.map(|it| &it.after))
    }

    pub fn jobs_kept_for_rollback(&self) -> impl Iterator<Item = &Arc<JobDefinition>> {
        let mut by_name = BTreeMap::<_, Vec<_>>::new();
        for job in self.past_releases.values().flat_map(|it| &it.jobs).flat_map(|it| &it.before) {
            by_name.entry(&job.name).or_default().push(job);
        }
        by_name.retain(|name, _| self.jobs.get(name.as_str()).is_some());
        by_name.into_values().flat_map(|all| all.into_iter().rev().take(KEPT_VERSIONS - 1))
    }

    /// The last finished release that has changed the job, and that change.
    fn last_release_of(&self, job: &JobName) -> Option<(&Release, &JobUpdate)> {
        self.jobs.get(job.as_str())?;
        let all = self.past_releases.values();
        all.filter_map(|release| {
            Some((&**release, release.jobs.iter().find(|it| it.after.name == *job)?))
        })
        .next_back()
    }

    /// Names the jobs that were released with `apps`, and go on although the new request lacks them.
    pub(in crate::core) fn omitted_jobs(
        &self,
        apps: &BTreeSet<AppId>,
        plans: &[JobPlan],
    ) -> Vec<String> {
        let earlier = self
            .past_releases
            .values()
            .filter(|it| it.apps.is_subset(apps))
            .flat_map(|it| &it.jobs);
        let mut names = &BTreeSet::from_iter(earlier.map(|it| &it.after.name))
            - &BTreeSet::from_iter(plans.iter().map(|it| &it.after.name));
        names.retain(|name| self.jobs.get(name.as_str()).is_some_and(|it| !it.definition.disabled));
        names
            .iter()
            .map(|name| format!("the job {name} was released with these apps, and stays scheduled although the files lack it; `mesoform job remove {name}` ends it"))
            .collect()
    }

    /// With safeguards, a release does not undo `mesoform job disable`.
    pub(in crate::core) fn stays_disabled(&self, new: &JobDefinition) -> bool {
        self.safeguards
            && !new.disabled
            && self.jobs.get(new.name.as_str()).is_some_and(|it| it.definition.disabled)
            && self.last_release_of(&new.name).is_some_and(|(_, update)| !update.after.disabled)
    }

    /// The risk if a release of `apps` changes the job of other apps, as a copied file for staging does.
    pub(in crate::core) fn risk_of_taking(
        &self,
        job: &JobName,
        apps: &BTreeSet<AppId>,
    ) -> Option<Risk> {
        let (last, _) = self
            .last_release_of(job)
            .filter(|(it, _)| !apps.is_empty() && it.apps.is_disjoint(apps))?;
        let owner = last.apps.iter().find(|app| self.apps.contains_key(*app))?;
        Some(Risk::new(
            RiskKind::JobOfOtherApp,
            format!("this would replace the job {job}, which was released with {owner}"),
            "Give the job another name",
        ))
    }
}
