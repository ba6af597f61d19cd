//! Messages for users about apps with missing instances.

use super::{QueueItem, View};
use crate::model::{AppId, Deployment, Timestamp};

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
        let is_needed = |item: &QueueItem| !self.state.lacks_only_optional_instances(&item.app);
        let queued =
            self.queue().filter(is_needed).map(move |item| self.waiting_for_launch(&item, now));
        let deployments = self.state.deployments().values();
        queued.chain(deployments.flat_map(move |d| self.waiting_for_dependencies(d)))
    }

    /// Why the missing instances of `app` are not launched yet; `None` if the app is not in the
    /// launch queue.
    pub fn waiting_in_queue(&self, app: &AppId, now: Timestamp) -> Option<Waiting> {
        Some(self.waiting_for_launch(&self.queue_item(app)?, now))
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
        match self.master {
            Some(_) => item.offers.agents.explain(&item.app, self.state.drained.len()),
            None => "the scheduler is not connected to a master".to_owned(),
        }
    }

    /// The apps of `deployment` that wait for their dependencies.
    fn waiting_for_dependencies(&self, deployment: &Deployment) -> Vec<Waiting> {
        // Deletions are in step 0, and no app waits for them.
        let unfinished = deployment.targets.iter().filter(|target| {
            (1..=deployment.last_started_step).contains(&target.step_number)
                && self.unfinished.contains_key(&target.app)
        });
        let names: Vec<&str> = unfinished.map(|target| target.app.as_str()).take(5).collect();
        let reason = format!("waits for {} to run and be healthy", names.join(", "));
        let waiting_targets =
            deployment.targets.iter().filter(|t| t.step_number > deployment.last_started_step);
        let waiting = waiting_targets.map(|target| Waiting {
            app: target.app.clone(),
            instances: self.state.apps.get(&target.app).map_or(0, |app| app.instances as usize),
            reason: reason.clone(),
            since: deployment.version,
        });
        waiting.collect()
    }
}
