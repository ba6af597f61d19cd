use super::deadlines::Deadlines;
use super::{CommandResult, Refusal};
use super::{Core, Now, OfferStats, State};
use crate::model::{AppDefinition, AppId, Timestamp};
use mesoform_sharedmap::SharedMap;
use std::sync::Arc;
use std::time::Duration;

/// The instances that an app lacks.
#[derive(Debug, Clone, PartialEq)]
pub struct PendingLaunches {
    pub missing: usize,
    /// Whether the instances are those of a canary.
    pub is_canary: bool,
    pub since: Timestamp,
    /// The end of the back-off delay; `None`: the instances can be launched now.
    pub delayed_until: Option<Duration>,
    pub offers: Arc<OfferStats>,
}

/// The missing instances of all apps.
#[derive(Debug, Default)]
pub struct LaunchQueue {
    all: SharedMap<AppId, PendingLaunches>,
    delayed: Deadlines<AppId>,
}

impl LaunchQueue {
    pub fn all(&self) -> &SharedMap<AppId, PendingLaunches> {
        &self.all
    }

    pub fn get(&self, app: &AppId) -> Option<&PendingLaunches> {
        self.all.get(app)
    }

    pub fn set(&mut self, app: &AppId, pending: PendingLaunches) {
        self.delayed.set(app, pending.delayed_until);
        self.all.insert(app.clone(), pending);
    }

    pub fn remove(&mut self, app: &AppId) -> Option<PendingLaunches> {
        self.delayed.set(app, None);
        self.all.remove(app)
    }

    /// The end of the next back-off delay.
    pub fn next(&self) -> Option<Duration> {
        self.delayed.next()
    }

    /// Whether any instance can be launched now.
    pub fn any_launchable(&self) -> bool {
        self.all.len() > self.delayed.len()
    }

    /// The apps with missing instances that can be launched now, longest-waiting first.
    pub fn launchable(&self) -> Vec<AppId> {
        let ready = self.all.iter().filter(|(_, pending)| pending.delayed_until.is_none());
        let mut apps: Vec<_> = ready.map(|(app, pending)| (pending.since, app)).collect();
        apps.sort();
        apps.into_iter().map(|(_, app)| app.clone()).collect()
    }

    /// Ends the back-off delays that have expired. Returns whether there were any.
    fn end_delays(&mut self, now: Now) -> bool {
        let mut any_ended = false;
        while let Some((_, app)) = self.delayed.take_due(now.monotonic) {
            any_ended = true;
            if let Some(pending) = self.all.get_mut(&app) {
                pending.delayed_until = None;
            }
        }
        any_ended
    }
}

impl State {
    /// The definition from which the missing instances of `app` are launched.
    pub(super) fn definition_to_launch(
        &self,
        app: &AppId,
        is_canary: bool,
    ) -> Option<Arc<AppDefinition>> {
        if is_canary || self.lends_volumes(app) {
            self.apps.get(app).cloned()
        } else {
            self.versions_of(app).serving()
        }
    }
}

impl Core {
    /// Sets the number of missing instances of `app`.
    pub(super) fn queue_launches(
        &mut self,
        app: &AppId,
        missing: usize,
        is_canary: bool,
        now: Now,
    ) {
        let Some(definition) =
            self.state.definition_to_launch(app, is_canary).filter(|_| missing > 0)
        else {
            self.launch_queue.remove(app);
            return;
        };
        let delayed_until = self.backoffs.delayed_until(&definition, now);
        let before = self.launch_queue.get(app).filter(|pending| pending.is_canary == is_canary);
        // The queue is ordered by this time.
        let entered =
            if definition.is_high_priority_job() { Timestamp::default() } else { now.wall };
        let since = before.map_or(entered, |pending| pending.since);
        let launchable = before
            .filter(|pending| pending.delayed_until.is_none())
            .map_or(0, |pending| pending.missing);
        let offers = before.map(|pending| pending.offers.clone()).unwrap_or_default();
        if delayed_until.is_none() && missing > launchable {
            self.subscription.request_revive();
        }
        self.request_survey();
        self.launch_queue
            .set(app, PendingLaunches { missing, is_canary, since, delayed_until, offers });
    }

    /// Allows launches whose back-off delay has ended.
    pub(super) fn end_delays(&mut self, now: Now) {
        if self.launch_queue.end_delays(now) {
            self.request_survey();
            self.subscription.request_revive();
        }
    }

    pub(super) fn reset_delay(&mut self, app: AppId) -> Result<CommandResult, Refusal> {
        if self.launch_queue.get(&app).is_none() {
            return Err(Refusal::NotQueued(app));
        }
        self.backoffs.reset(&app);
        self.dirty.insert(app);
        Ok(CommandResult::Done)
    }

    /// Only apps with labels for scaling or priorities need surveys.
    pub(super) fn request_survey(&mut self) {
        if !self.autoscaler.apps.is_empty() {
            self.preemption.survey_soon();
        }
    }
}
