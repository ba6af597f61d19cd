use super::deadlines::Deadlines;
use super::{Core, Effect, Now, Output, TaskRef};
use crate::model::InstanceId;
use std::time::Duration;

/// Kills may get lost, so they are retried at this interval until the task has ended.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Instances that must be killed, and when to send the next kill of each.
#[derive(Debug, Default)]
pub struct Kills(Deadlines<InstanceId>);

impl Kills {
    /// Schedules an immediate kill of `id`.
    pub fn add(&mut self, id: &InstanceId) {
        self.0.set(id, Some(Duration::ZERO));
    }

    /// Schedules an immediate kill of each instance, even if one was sent before.
    pub fn add_all(&mut self, ids: impl IntoIterator<Item = InstanceId>) {
        ids.into_iter().for_each(|id| self.add(&id));
    }

    pub fn remove(&mut self, id: &InstanceId) {
        self.0.set(id, None);
    }

    /// When the next kill is due.
    pub fn next(&self) -> Option<Duration> {
        self.0.next()
    }

    /// Returns the instances whose kill is due, each with a flag that is true if the kill is a
    /// retry. Also schedules their next kills.
    fn take_due(&mut self, now: Now) -> Vec<(InstanceId, bool)> {
        let mut taken = Vec::new();
        while let Some((due, id)) = self.0.take_due(now.monotonic) {
            // `add` sets the deadline 0. Any other deadline is a retry.
            taken.push((id, !due.is_zero()));
        }
        for (id, _) in &taken {
            self.0.set(id, Some(now.monotonic.saturating_add(RETRY_INTERVAL)));
        }
        taken
    }
}

impl Core {
    pub(super) fn send_due_kills(&mut self, now: Now, output: &mut Output) {
        if !self.subscription.is_connected() {
            return;
        }
        for (id, is_retry) in self.kills.take_due(now) {
            let app = InstanceId::of_task(id.as_str()).map(|(_, app)| app);
            let instance = app.and_then(|app| self.state.instance(&app, &id).cloned());
            let Some(instance) = instance else {
                self.kills.remove(&id);
                continue;
            };
            if is_retry {
                // Also ask the master about the task: it may have ended, and its final status
                // update may have been lost.
                self.reconciliation.add(id, now);
            }
            output.effects.extend(TaskRef::all(&instance).map(Effect::Kill));
        }
    }
}
