//! Messages for users about apps with missing instances.

use super::preemption::BlockedHandover;
use super::{QueueItem, View};
use crate::model::{AppId, Claim, Deployment, Instance, Timestamp};

/// An app with missing instances.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Waiting {
    pub app: AppId,
    /// The number of missing instances.
    pub instances: usize,
    pub reason: String,
    pub since: Timestamp,
}

impl View {
    /// Apps whose instances cannot be launched yet, and apps that wait for other apps.
    pub fn waiting(&self, now: Timestamp) -> impl Iterator<Item = Waiting> {
        let is_needed = |item: &QueueItem| {
            !self.state.lacks_only_optional_instances(&item.app)
                && self.waiting_for_agent(&item.app.id).is_none()
        };
        let queued =
            self.queue().filter(is_needed).map(move |item| self.waiting_for_launch(&item, now));
        let queued =
            queued.chain(self.fit_checks.keys().filter_map(|id| self.waiting_for_agent(id)));
        let deployments = self.state.deployments().values();
        let blocked = self.blocked_handovers.keys().filter(|app| self.queue_item(app).is_none());
        queued
            .chain(blocked.filter_map(|app| self.waiting_for_handover(app)))
            .chain(deployments.flat_map(move |d| self.waiting_for_dependencies(d)))
    }

    /// Why the missing instances of `app` are not launched yet; `None` if it lacks none.
    pub fn waiting_in_queue(&self, app: &AppId, now: Timestamp) -> Option<Waiting> {
        let queued = self.queue_item(app).map(|item| self.waiting_for_launch(&item, now));
        queued.or_else(|| self.waiting_for_handover(app))
    }

    pub(super) fn waiting_for_handover(&self, app: &AppId) -> Option<Waiting> {
        let BlockedHandover { instances, since, reason, .. } =
            self.blocked_handovers.get(app)?.clone();
        Some(Waiting { app: app.clone(), instances, reason, since })
    }

    fn waiting_for_launch(&self, item: &QueueItem, now: Timestamp) -> Waiting {
        Waiting {
            app: item.app.id.clone(),
            instances: item.count,
            reason: self.reason(item, now),
            since: item.since,
        }
    }

    /// Why the missing instances of `item` are not launched.
    pub fn reason(&self, item: &QueueItem, now: Timestamp) -> String {
        if let Some(until) = item.delayed_until.filter(|until| *until > now) {
            let seconds = now.seconds_until(until).ceil();
            let failure = self.last_end(&item.app.id).map(|f| f.message.as_str());
            let failure = failure.filter(|message| !message.is_empty());
            let cause = failure.map(|message| format!(" ({message})")).unwrap_or_default();
            return format!("the next launch is in {seconds} s, since tasks failed{cause}");
        }
        if self.master.is_none() {
            return "the scheduler is not connected to a master".to_owned();
        }
        let mut stopped = self.state.stopped_of(&item.app.id);
        match stopped.find(|it| it.is_active() && it.claim() == Some(Claim::Held)) {
            Some(instance) => {
                let cause = self.relaunch_obstacle(item, instance);
                format!("waits for its volumes on {}: {cause}", instance.host)
            }
            None if item.app.is_resident() && self.delays_new_volumes => {
                "waits until the master has listed the volumes of all agents; a master of an \
                 earlier version needs `mesoform up`"
                    .to_owned()
            }
            None => item.offers.agents.explain(&item.app, self.state.drained.len()),
        }
    }

    /// Whether the host of `instance` is connected, but does not have the instance's volumes.
    pub fn lacks_volumes(&self, instance: &Instance) -> bool {
        self.missing_volumes.contains_key(&instance.id)
    }

    fn relaunch_obstacle(&self, item: &QueueItem, instance: &Instance) -> String {
        if self.state.is_paused(&instance.id) {
            return "a backup, an export or a move copies them".to_owned();
        }
        if self.state.drained.contains_key(instance.host.as_str()) {
            return "the host is drained".to_owned();
        }
        if self.lacks_volumes(instance) {
            return "the agent does not have them; restore its work directory, `mesoform volume import` a backup, or wipe the instance \
                    to start with empty volumes"
                .to_owned();
        }
        item.offers.agents.explain_agent(&item.app, &instance.agent_id).unwrap_or_else(|| {
            "the agent has not offered them yet; if this lasts, it is down, or a task still uses them"
                .to_owned()
        })
    }

    /// The apps of `deployment` that wait for their dependencies.
    fn waiting_for_dependencies(&self, deployment: &Deployment) -> Vec<Waiting> {
        // Deletions are in step 0, and no app waits for them.
        let unfinished = deployment.targets.iter().filter(|target| {
            (1..=deployment.progress.step()).contains(&target.step_number)
                && self.unfinished.contains_key(&target.app)
                && self.state.apps.get(&target.app).is_none_or(|it| it.is_awaited())
        });
        let names: Vec<&str> = unfinished.map(|target| target.app.as_str()).take(5).collect();
        let reason = match names.is_empty() {
            true => "waits for the earlier steps of its release".to_owned(),
            false => format!("waits for {} to run and be healthy", names.join(", ")),
        };
        let waiting_targets =
            deployment.targets.iter().filter(|t| t.step_number > deployment.progress.step());
        let waiting = waiting_targets.map(|target| Waiting {
            app: target.app.clone(),
            instances: self.state.apps.get(&target.app).map_or(0, |app| app.instances as usize),
            reason: reason.clone(),
            since: deployment.version,
        });
        waiting.collect()
    }
}
