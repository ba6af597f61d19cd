//! Hosts that are drained for maintenance: their instances are first replaced on other
//! hosts, and then stopped.

use super::{CommandResult, Core, Now, Output};
use crate::model::{AppId, DrainedHost};
use std::collections::BTreeSet;
use std::sync::Arc;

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

    fn recheck_apps_on(&mut self, host: &str) {
        let instances = self.state.instances_on(host);
        let apps: BTreeSet<AppId> = instances.map(|instance| instance.app.clone()).collect();
        self.dirty.extend(apps);
        self.recheck_apps_on_every_agent();
    }
}
