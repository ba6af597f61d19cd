//! Checks new quotas. `allocate::fairness` enforces them.

use super::invalid;
use crate::core::roles::{self, ROOT};
use crate::core::{Core, Policy, Quota, Refusal};
use mesoform_mesos::is_valid_role;
use std::collections::BTreeMap;

impl Core {
    pub(super) fn set_quotas(
        &self,
        policy: &mut Policy,
        quotas: Vec<(String, Quota)>,
        force: bool,
    ) -> Result<(), Refusal> {
        for (role, quota) in quotas {
            if role == "*" || !is_valid_role(&role) {
                return invalid(format!(
                    "Invalid QuotaConfig: the role '{role}' cannot have quota"
                ));
            }
            if let Some((name, _)) =
                quota.limits.iter().find(|(name, limit)| quota.guarantee(name) > **limit)
            {
                return invalid(format!(
                    "Invalid QuotaConfig: the guarantee of {name} for '{role}' exceeds its limit"
                ));
            }
            policy.quotas.insert(role, quota);
        }
        policy.quotas.retain(|_, quota| *quota != Quota::default());
        let mut of_children: BTreeMap<(&str, &str), u64> = BTreeMap::new();
        for (role, quota) in &policy.quotas {
            for (name, milli) in &quota.guarantees {
                let sum = of_children.entry((roles::parent(role), name)).or_default();
                *sum = sum.saturating_add(*milli);
            }
        }
        for ((parent, name), sum) in of_children {
            if parent == ROOT && !force && sum > self.total.milli(name) {
                return Err(Refusal::Conflict(format!(
                    "The guarantees of {name} exceed what the cluster has; 'force' allows this"
                )));
            }
            if parent != ROOT && sum > policy.quotas.get(parent).map_or(0, |it| it.guarantee(name))
            {
                return invalid(format!(
                    "Invalid QuotaConfig: the guarantees of {name} below '{parent}' exceed its own"
                ));
            }
        }
        Ok(())
    }

    pub(super) fn check_consumption(&self, quotas: &[(String, Quota)]) -> Result<(), Refusal> {
        let usage = self.roles_without_offers();
        for (role, quota) in quotas {
            if let Some((name, _)) =
                quota.limits.iter().find(|(name, limit)| usage.charged(role, name) > **limit)
            {
                return invalid(format!(
                    "Role '{role}' already consumes more {name} than the limit; 'force' allows this"
                ));
            }
        }
        Ok(())
    }
}
