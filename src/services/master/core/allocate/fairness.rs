//! Which role is next, and how much it may get.

use crate::core::roles::{self, ROOT};
use crate::core::{Core, Quota};
use mesoform_mesos::{FrameworkId, Resources};
use std::collections::BTreeSet;

/// A role of a framework that wants offers.
#[derive(Debug, Clone)]
pub(super) struct Recipient {
    pub framework_id: FrameworkId,
    pub role: String,
    pub is_built_in: bool,
}

impl Core {
    /// The lowest rank gets the next offer. On each level of the tree of roles, those below their guarantee come first,
    /// and then the lowest dominant share in relation to the weight.
    pub(super) fn rank(&self, recipient: &Recipient) -> impl Ord + use<> {
        let Recipient { framework_id, role, .. } = recipient;
        let level = |role: &str| {
            let is_short =
                |quota: &Quota| quota.guarantees.keys().any(|name| self.shortfall(role, name) > 0);
            let share =
                self.roles.0.get(role).map_or(0, |it| it.allocated.dominant_share(&self.total));
            (
                !self.policy.quotas.get(role).is_some_and(is_short),
                (share as f64 / self.policy.weight(role)) as u64,
            )
        };
        // The role's own frameworks compete with its children like one more child.
        let own = self.roles.0.get(role).map_or(0, |it| it.own.dominant_share(&self.total));
        let levels: Vec<_> = roles::path(role).map(level).chain([(true, own)]).collect();
        let framework = self.frameworks.get(framework_id);
        framework.map(|it| (it.keeps_offers, levels, it.allocated.dominant_share(&self.total)))
    }

    /// The part of `resources` that would exceed a limit of `role`, or that the guarantees of other roles need.
    pub(super) fn excess_over_quota(&self, role: &str, resources: &Resources) -> Resources {
        let quotas = &self.policy.quotas;
        let names = quotas.values().flat_map(|it| it.limits.keys().chain(it.guarantees.keys()));
        names.collect::<BTreeSet<_>>().into_iter().fold(Resources::new(), |excess, name| {
            // The guarantee of a role includes those of its children.
            let others = quotas.keys().filter(|other| {
                !roles::is_within(role, other) && roles::is_within(role, roles::parent(other))
            });
            let taken = others
                .map(|other| self.shortfall(other, name))
                .fold(self.roles.charged(ROOT, name), u64::saturating_add);
            let available =
                self.total.milli(name).saturating_sub(taken).max(self.shortfall(role, name));
            let below_limits = roles::path(role).filter_map(|role| {
                Some(
                    quotas
                        .get(role)?
                        .limits
                        .get(name)?
                        .saturating_sub(self.roles.charged(role, name)),
                )
            });
            let allowed = below_limits.fold(available, u64::min);
            excess.with_milli(name, resources.unreserved().milli(name).saturating_sub(allowed))
        })
    }

    /// What a role lacks of its guarantee.
    fn shortfall(&self, role: &str, resource: &str) -> u64 {
        let guarantee = self.policy.quotas.get(role).map_or(0, |it| it.guarantee(resource));
        guarantee.saturating_sub(self.roles.charged(role, resource))
    }
}
