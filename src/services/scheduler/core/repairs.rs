//! Keeps the instances of a version that is in charge, while its successor has no ready instance.
//!
//! Its lost instances are launched outside the launch queue, which has the successor's. An old version that keeps
//! crashing must not delay the release that corrects it.

use super::converge::{InstanceDiff, Ready, kill_order};
use super::offer_plan::OfferPlan;
use super::offer_queue::OfferQueue;
use super::{Core, Now, Output};
use crate::model::{AppDefinition, AppId, Instance};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Between two rounds of repairs of one app.
const PAUSE: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub struct Repairs {
    /// The number of instances to launch now.
    missing: BTreeMap<AppId, usize>,
    paused_until: BTreeMap<AppId, Duration>,
}

impl Repairs {
    pub fn needs_offers(&self) -> bool {
        !self.missing.is_empty()
    }
}

impl Core {
    /// Takes the instances of `old` out of those that `diff` kills. Returns how many `old` lacks.
    pub(super) fn spare_predecessor(
        &self,
        old: &AppDefinition,
        instances: &[Arc<Instance>],
        ready: &Ready<'_>,
        diff: &mut InstanceDiff,
    ) -> usize {
        let is_own =
            |it: &&Arc<Instance>| it.config_version == old.config_version() && it.is_active();
        let own = kill_order(old, instances.iter().filter(is_own).collect(), ready);
        let wanted = self.state.wanted_instances(old);
        let spared = BTreeSet::from_iter(own.iter().rev().take(wanted).map(|it| &it.id));
        diff.to_kill.retain(|id| !spared.contains(id));
        wanted - spared.len()
    }

    pub(super) fn queue_repairs(&mut self, app: &AppId, count: usize) {
        if count == 0 || self.repairs.paused_until.contains_key(app) {
            self.repairs.missing.remove(app);
        } else if self.repairs.missing.insert(app.clone(), count) < Some(count) {
            self.subscription.request_revive();
        }
    }

    pub(super) fn resume_repairs(&mut self, now: Now) {
        self.repairs.paused_until.retain(|app, until| {
            let is_due = *until <= now.monotonic;
            self.dirty.extend(is_due.then(|| app.clone()));
            !is_due
        });
    }

    pub(super) fn place_repairs(
        &mut self,
        offer_plans: &mut [OfferPlan],
        now: Now,
        output: &mut Output,
    ) {
        for (id, count) in self.repairs.missing.clone() {
            let Some(old) = self.state.versions_of(&id).predecessor() else {
                self.repairs.missing.remove(&id);
                continue;
            };
            let (rules, mut placed) = (self.state.rules_of(&old), self.placed_instances(&old));
            let mut queue = OfferQueue::new(offer_plans, &old, &placed, &self.backoffs);
            for number in
                self.free_numbers(&old).map(Some).chain(std::iter::repeat(None)).take(count)
            {
                let Some(offer_plan) = queue.best(offer_plans, &old, &rules, &placed) else {
                    break;
                };
                let Some(launch) = self.launch_on(offer_plan, &old, None, number, now, output)
                else {
                    break;
                };
                placed.add(&old, &launch.instance);
                offer_plan.add(launch, super::offer_plan::max_task_size(&old));
                self.repairs.missing.remove(&id);
                self.repairs.paused_until.insert(id.clone(), now.monotonic + PAUSE);
            }
        }
    }
}
