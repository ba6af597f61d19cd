//! Hosts that are drained for maintenance: their instances are first replaced on other
//! hosts, and then stopped.

use super::{CommandResult, Core, Now, Output};
use crate::model::{AppId, DrainedHost, Goal, Instance};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long an instance with volumes waits for the others to leave its host.
const MAX_WAIT_SECONDS: f64 = 300.0;
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Core {
    pub(super) fn drain(&mut self, host: &str, now: Now, output: &mut Output) -> CommandResult {
        if !self.state.drained.contains_key(host) {
            let drained = DrainedHost { host: host.to_owned(), since: now.wall };
            output.put_drained(&drained);
            self.state.drained.insert(host.into(), Arc::new(drained));
            self.recheck_apps_on(host);
        }
        CommandResult::Done
    }

    /// Allows new instances on the host. Instances that were replaced elsewhere do not move back.
    pub(super) fn undrain(&mut self, host: &str, output: &mut Output) -> CommandResult {
        if self.state.drained.remove(host).is_some() {
            output.delete_drained(host);
            self.recheck_apps_on(host);
            // Otherwise, the master would offer this host's declined resources only minutes later.
            self.subscription.request_revive();
        }
        CommandResult::Done
    }

    /// Whether an instance with volumes must run on for now. The replacements of its neighbours may need it to become healthy.
    pub(super) fn awaits_neighbours(&mut self, instance: &Instance, now: Now) -> bool {
        let Some(drained) = self.state.drained.get(instance.host.as_str()) else { return false };
        let can_move = |app: &AppId| {
            self.state
                .apps
                .get(app)
                .is_some_and(|it| !it.is_resident() && it.volumes_of().is_empty())
        };
        let awaits = drained.since.seconds_until(now.wall) < MAX_WAIT_SECONDS
            && !self.is_silent(instance)
            && self
                .state
                .instances_on(&instance.host)
                .any(|it| it.goal == Goal::Running && can_move(&it.app));
        if awaits {
            self.delayed.set(&instance.app, Some(now.monotonic + CHECK_INTERVAL));
        }
        awaits
    }

    fn recheck_apps_on(&mut self, host: &str) {
        let instances = self.state.instances_on(host);
        let apps: BTreeSet<AppId> = instances.map(|instance| instance.app.clone()).collect();
        self.dirty.extend(apps);
        self.recheck_apps_on_every_agent();
    }
}
