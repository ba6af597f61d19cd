use super::Now;
use crate::model::{AppDefinition, AppId, Instance, Timestamp};
use std::collections::BTreeMap;
use std::time::Duration;

/// Exponential launch backoff per app, as in Marathon: each failed task increases the delay of the next launch. The
/// backoff is reset if no task fails for the length of the maximum delay.
#[derive(Debug, Default)]
pub struct Backoffs(BTreeMap<AppId, Backoff>);

#[derive(Debug)]
struct Backoff {
    /// The app's configuration version when the task failed. A new configuration launches without delay.
    config_version: Timestamp,
    delay: Duration,
    /// When the delay ends.
    until: Duration,
    /// When the backoff returns to its initial delay, unless another task fails first.
    reset_at: Duration,
    /// The number of tasks that failed before they ran, by agent id, since a task last started.
    failed_launches: BTreeMap<String, u32>,
}

impl Backoffs {
    /// Delays the next launch, since a task of `app` has failed.
    pub fn task_failed(&mut self, app: &AppDefinition, instance: &Instance, now: Now) {
        let max_delay = Duration::from_secs(app.max_launch_delay_seconds);
        let is_current = |backoff: &&Backoff| backoff.config_version == app.config_version();
        let previous = self.0.get(&app.id).filter(is_current);
        let mut failed_launches = previous.map(|b| b.failed_launches.clone()).unwrap_or_default();
        if instance.started_at.is_none() {
            let count = failed_launches.entry(instance.agent_id.clone()).or_default();
            *count = count.saturating_add(1);
        }
        let delay = match previous.filter(|backoff| now.monotonic <= backoff.reset_at) {
            // Both factor and delay have a maximum, so this cannot overflow.
            Some(backoff) => backoff.delay.mul_f64(app.backoff_factor),
            None => Duration::from_secs(app.backoff_seconds),
        };
        let delay = delay.min(max_delay);
        let until = now.monotonic.saturating_add(delay);
        let reset_at = until.saturating_add(max_delay);
        let config_version = app.config_version();
        let backoff = Backoff { config_version, delay, until, reset_at, failed_launches };
        self.0.insert(app.id.clone(), backoff);
    }

    /// Records that a task of `app` has started. If no task fails during the maximum delay from now
    /// on, the backoff is reset.
    pub fn task_started(&mut self, app: &AppDefinition, now: Now) {
        if let Some(backoff) = self.0.get_mut(&app.id) {
            let max_delay = Duration::from_secs(app.max_launch_delay_seconds);
            backoff.reset_at = now.monotonic.saturating_add(max_delay);
            backoff.failed_launches.clear();
        }
    }

    /// How many launches of `app` have failed on this agent since a task of `app` last started.
    pub fn failed_launches(&self, app: &AppDefinition, agent_id: &str) -> u32 {
        let is_current = |backoff: &&Backoff| backoff.config_version == app.config_version();
        let backoff = self.0.get(&app.id).filter(is_current);
        backoff.and_then(|backoff| backoff.failed_launches.get(agent_id)).copied().unwrap_or(0)
    }

    /// The end of the current delay; `None` if there is none.
    pub fn delayed_until(&self, app: &AppDefinition, now: Now) -> Option<Duration> {
        let is_current = |backoff: &&Backoff| backoff.config_version == app.config_version();
        let backoff = self.0.get(&app.id).filter(is_current)?;
        Some(backoff.until).filter(|until| *until > now.monotonic)
    }

    /// Ends the delay of `app`, and forgets its failures.
    pub fn reset(&mut self, app: &AppId) {
        self.0.remove(app);
    }
}
