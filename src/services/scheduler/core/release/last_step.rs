//! What follows when the apps of a release are ready: its jobs change, apps are removed, and its record is kept.

use super::admit::Plan;
use crate::core::changes::{Draft, PlannedChange};
use crate::core::{Core, Now, Op, Output};
use crate::model::{Action, Deployment, Release, Timestamp};
use crate::records::{RELEASES, encode};
use std::collections::BTreeMap;
use std::sync::Arc;

/// For each app; as many as its versions.
const MAX_PAST_RELEASES: usize = 50;
/// Only a release of thousands of apps or jobs is larger. It is not kept.
const MAX_RECORD_BYTES: usize = 1 << 20;

impl Core {
    /// The release of a deployment that is about to end, with the versions that it has replaced.
    pub(super) fn completed(&self, deployment: &Deployment) -> Release {
        let mut release = deployment.release.clone();
        let Some(before) = &mut release.before else { return release };
        for original in self.rollback_originals(deployment, true) {
            let earlier = self.state.definition_of(original);
            if self.state.apps.contains_key(&original.app) {
                before.apps.insert(original.app.clone(), earlier.map(|it| it.version));
                release.apps.insert(original.app.clone());
            } else {
                before.removed.extend(earlier);
            }
        }
        release
    }

    /// All of it is in the transaction that ends the deployment.
    pub(super) fn take_last_step(
        &mut self,
        release: &Release,
        version: Timestamp,
        now: Now,
        output: &mut Output,
    ) {
        if release.is_empty() {
            return;
        }
        let jobs = self.update_jobs(&release.jobs, now, output);
        let removed = Vec::from_iter(release.removals.iter().filter_map(|(app, config)| {
            self.state.apps.get(app).filter(|it| it.config_version() == *config).cloned()
        }));
        let mut kept = Release { jobs, removals: BTreeMap::new(), ..release.clone() };
        kept.before.iter_mut().for_each(|before| before.removed.extend(removed.iter().cloned()));
        self.keep_release(kept, version, output);
        let removed = removed.iter().map(|app| PlannedChange {
            app: app.id.clone(),
            definition: None,
            action: Action::Stop,
        });
        let (draft, force) = (Draft::of_apps(removed.collect()), true);
        if !draft.apps.is_empty()
            && let Err(refusal) = self.deploy(draft, force, now, output)
        {
            let text = format!("a release could not remove these apps: {refusal}");
            self.note("failure", release.removals.keys(), &text, None, now);
        }
        output.atomic_ops = output.ops.len();
    }

    fn keep_release(&mut self, release: Release, version: Timestamp, output: &mut Output) {
        let record = encode(&(version, &release));
        let has_changed = release.has_jobs_or_secrets()
            || release.before.as_ref().is_some_and(|before| {
                !(before.apps.is_empty() && before.removed.is_empty() && before.secrets.is_empty())
            });
        if !has_changed || record.len() > MAX_RECORD_BYTES {
            return;
        }
        output.ops.push(Op::put(format!("{RELEASES}{version}"), record));
        self.latest_version = self.latest_version.max(version);
        self.state.past_releases.insert(version, Arc::new(release));
        let (all, mut counts) = (self.state.past_releases.clone(), BTreeMap::<_, usize>::new());
        for (version, release) in Vec::from_iter(all.iter()).into_iter().rev() {
            let mut is_needed = false;
            for app in release.apps.iter().filter(|app| self.state.apps.contains_key(*app)) {
                // Releases without jobs must not displace the one that says whose a job is.
                let count = counts.entry((app, release.jobs.is_empty())).or_default();
                *count += 1;
                is_needed |= *count <= MAX_PAST_RELEASES;
            }
            if !is_needed {
                output.ops.push(Op::delete(format!("{RELEASES}{version}")));
                self.state.past_releases.remove(version);
            }
        }
    }

    /// A forced change such as a scaling ends a release, but leaves its apps new. Then it must change the jobs, too.
    pub(super) fn inherit_last_step(&self, draft: &Draft, plan: &mut Plan) {
        let (changed, own) = (draft.changed_apps(), &mut plan.deployment.release);
        let ended =
            plan.conflicting.iter().filter_map(|id| self.state.deployments().get(id.as_str()));
        for old in ended.filter(|old| old.release.has_last_step() && self.ends_for(old, &changed)) {
            let is_redefined =
                draft.release.as_ref().is_some_and(|new| new.apps.is_superset(&old.release.apps));
            let removes = draft.apps.iter().any(|it| it.action == Action::Stop);
            if draft.is_rollback || draft.is_return || removes || is_redefined {
                continue;
            }
            let is_new = |name| own.jobs.iter().all(|it| it.after.name != name);
            let jobs = Vec::from_iter(
                old.release.jobs.iter().filter(|it| is_new(it.after.name.clone())).cloned(),
            );
            own.jobs.extend(jobs);
            own.apps.extend(old.release.apps.iter().cloned());
            own.removals.extend(old.release.removals.clone());
        }
    }
}
