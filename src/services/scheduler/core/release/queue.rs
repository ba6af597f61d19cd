//! Decides whether a release waits for the running ones, or replaces them.
//!
//! A waiting release is not stored: its plan depends on how the others end, and a cancelled pipeline must change nothing.
//! Its client asks again, with a ticket that keeps the order of arrival, also for a new leader.

use super::review::is_fatal;
use crate::core::changes::{Draft, PlannedChange};
use crate::core::{Core, Now};
use crate::model::{Action, AppId, Deployment, Timestamp};
use mesoform_api::releases::Turn;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A client that has not asked for this long loses its turn.
const TICKET_LIFETIME: Duration = Duration::from_secs(10);
const MAX_TICKETS: usize = 100;

/// By ticket: when it expires, and the apps of the release.
pub(super) type Queue = BTreeMap<Timestamp, (Duration, BTreeSet<AppId>)>;

pub(super) enum Verdict {
    /// It may replace the deployments that lock its apps, if there are any.
    Proceed,
    Wait(Turn),
    /// Only a user can end a deployment that locks its apps.
    Locked,
}

impl Core {
    /// `named` are all apps of the request, changed or not.
    pub(super) fn find_turn(
        &mut self,
        draft: &Draft,
        named: &BTreeSet<AppId>,
        ticket: Option<Timestamp>,
        now: Now,
    ) -> Verdict {
        let queue = &mut self.releases.queue;
        queue.retain(|_, (expiry, _)| *expiry > now.monotonic);
        if draft.apps.is_empty() {
            return Verdict::Proceed;
        }
        if let Some(ticket) =
            ticket.filter(|it| queue.len() < MAX_TICKETS || queue.contains_key(it))
        {
            queue.insert(ticket, (now.monotonic + TICKET_LIFETIME, named.clone()));
        }
        let last = queue.keys().next_back().copied().unwrap_or_default();
        let ticket = ticket.unwrap_or(now.wall.max(last.plus_millis(1)));
        let wait = |reason, is_migration| Verdict::Wait(Turn { reason, is_migration, ticket });
        let conflicting = self.conflicting_deployments(&draft.apps);
        // The other apps of a file must pass neither its migration nor its verdict, and its jobs not the apps.
        let related =
            named.iter().flat_map(|app| self.state.locks(app)).map(|lock| lock.deployment);
        let related = related.filter(|it| {
            conflicting.contains(&it.id)
                || !it.progress.commands().is_empty()
                || it.release.has_last_step()
                || it.release.is_all_or_nothing
        });
        let related = BTreeMap::from_iter(related.map(|it| (&it.id, it)));
        let commands = related.values().flat_map(|it| it.progress.commands());
        for app in commands.map(|it| &it.app).chain(named) {
            if let Some(migration) = self.state.migration_of(app).filter(|it| !self.is_silent(it)) {
                return wait(format!("the migration of {app} runs on {}", migration.host), true);
            }
        }
        for deployment in related.values() {
            let failing = self.failing_apps(deployment, now);
            if failing.is_empty() && deployment.progress.canary_percent().is_none() {
                let mut apps = deployment.targets.iter().map(|it| it.app.as_str());
                let app = apps
                    .find(|app| self.releases.unfinished.contains_key(*app))
                    .unwrap_or("its apps");
                return wait(
                    format!("the release of {app} is still running"),
                    !deployment.progress.commands().is_empty(),
                );
            }
            let is_corrected = !failing.is_empty() && failing.is_subset(named);
            if conflicting.contains(&deployment.id) && !is_corrected {
                return Verdict::Locked;
            }
        }
        match self.releases.queue.range(..ticket).any(|(_, (_, apps))| !apps.is_disjoint(named)) {
            true => wait("an earlier release of the same apps comes first".to_owned(), false),
            false => Verdict::Proceed,
        }
    }

    fn failing_apps(&self, deployment: &Deployment, now: Now) -> BTreeSet<AppId> {
        let view = self.view(now);
        // The scheduler ends such a release by itself.
        let will_end = |kind| deployment.release.is_all_or_nothing && is_fatal(kind, deployment);
        let fails = |app: &&AppId| {
            view.app_problem(app, now.wall)
                .is_some_and(|it| it.deployment.is_some() && !will_end(it.kind))
        };
        deployment.targets.iter().map(|it| &it.app).filter(fails).cloned().collect()
    }

    /// Adds the `named` apps that the replaced releases have not finished, so that they keep their order and their migrations.
    pub(super) fn take_over_unfinished(
        &self,
        draft: &mut Draft,
        named: &BTreeSet<AppId>,
        version: Timestamp,
    ) {
        let replaced = self.conflicting_deployments(&draft.apps);
        let indexes = BTreeMap::from_iter(draft.apps.iter().map(|it| it.app.clone()).zip(0..));
        for app in named.iter().filter_map(|id| self.state.apps.get(id)) {
            let Some(lock) =
                self.state.locks(&app.id).find(|it| replaced.contains(&it.deployment.id))
            else {
                continue;
            };
            let action = lock.target.action;
            let is_held = lock.is_held() && action != Action::Scale;
            match indexes.get(&app.id).and_then(|index: &usize| draft.apps.get_mut(*index)) {
                Some(planned)
                    if is_held
                        && planned.action == Action::Scale
                        && !lock.waits_for_promotion() =>
                {
                    planned.action = action
                }
                None if is_held => draft
                    .apps
                    .push(PlannedChange { action, ..PlannedChange::restart(app, version) }),
                None if self.releases.unfinished.contains_key(&app.id) => {
                    draft.apps.push(PlannedChange::keep(app, version))
                }
                _ => {}
            }
        }
    }
}
