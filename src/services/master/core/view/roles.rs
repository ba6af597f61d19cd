//! Roles with their weights, quotas and usage.

use super::resources::resources_json;
use crate::core::Core;
use crate::core::amounts::Amounts;
use crate::core::roles::{self, ROOT, Roles, Usage};
use mesoform_mesos::{FrameworkId, Resources};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

fn in_units(milli: u64) -> f64 {
    milli as f64 / 1000.0
}

fn resources<'a>(amounts: impl Iterator<Item = (&'a str, u64)>) -> Resources {
    amounts.fold(Resources::new(), |sum, (name, milli)| sum.with_milli(name, milli))
}

fn quantities<'a>(amounts: impl Iterator<Item = (&'a str, u64)>) -> Value {
    amounts.map(|(name, milli)| (name, in_units(milli))).collect()
}

fn entries(amounts: &BTreeMap<String, u64>) -> impl Iterator<Item = (&str, u64)> {
    amounts.iter().map(|(name, milli)| (name.as_str(), *milli))
}

fn usage(roles: &Roles, role: &str) -> Usage {
    roles.0.get(role).cloned().unwrap_or_default()
}

impl Core {
    pub(in crate::core) fn roles_without_offers(&self) -> Roles {
        let mut roles = self.roles.clone();
        self.offers
            .values()
            .for_each(|it| roles.change_allocated(&it.role, &it.resources, Amounts::subtract));
        roles
    }

    /// Each role with its frameworks, and the resources of their tasks and offers.
    fn known_roles(&self) -> BTreeMap<String, (BTreeSet<&FrameworkId>, Resources)> {
        let (mut known, none) =
            (BTreeMap::<String, (BTreeSet<_>, Resources)>::new(), Resources::new());
        let mut add = |role: &str, framework: Option<_>, held: &Resources| {
            for name in roles::path(role) {
                let (frameworks, resources) = known.entry(name.to_owned()).or_default();
                frameworks.extend(framework.filter(|_| name == role));
                resources.add(held);
            }
        };
        for (id, framework) in &self.frameworks {
            framework.info.effective_roles().iter().for_each(|role| add(role, Some(id), &none));
            // As in Mesos, a framework is also listed in a role that it has left, as long as it holds resources of it.
            for task in framework.tasks.values().filter(|task| task.holds_resources()) {
                add(task.role().unwrap_or("*"), Some(id), &task.resources);
            }
        }
        self.offers.values().for_each(|it| add(&it.role, Some(&it.framework_id), &it.resources));
        let others =
            self.policy.weights.keys().chain(self.policy.quotas.keys()).chain(self.roles.0.keys());
        others.filter(|role| *role != ROOT).for_each(|role| add(role, None, &none));
        known
    }

    /// Mesos' `/roles`.
    pub fn roles_json(&self) -> Value {
        let without_offers = self.roles_without_offers();
        let roles = self.known_roles().into_iter().map(|(name, (frameworks, held))| {
            let (used, mut offered) =
                (usage(&without_offers, &name), usage(&self.roles, &name).allocated);
            offered.subtract(&resources(used.allocated.iter()));
            let quota = self.policy.quotas.get(&name).cloned().unwrap_or_default();
            json!({
                "name": name,
                "weight": self.policy.weight(&name),
                "quota": {
                    "role": name,
                    "guarantee": quantities(entries(&quota.guarantees)),
                    "limit": quantities(entries(&quota.limits)),
                    "consumed": quantities(used.charged.iter()),
                },
                "resources": resources_json(&held),
                "allocated": quantities(used.allocated.iter()),
                "offered": quantities(offered.iter()),
                "reserved": quantities(used.reserved.iter()),
                "frameworks": Value::from_iter(frameworks.iter().map(|id| id.as_str())),
            })
        });
        json!({ "roles": Value::from_iter(roles) })
    }

    pub(super) fn role_messages(&self) -> Value {
        let roles = self.known_roles().into_iter().map(|(name, (frameworks, held))| {
            let (weight, held) = (self.policy.weight(&name), resources(held.scalars()));
            json!({ "name": name, "weight": weight, "frameworks": frameworks, "resources": held })
        });
        roles.collect()
    }

    /// `quota.QuotaStatus`, in its older and its newer form.
    pub(super) fn quota_status(&self) -> Value {
        let scalars = |all| {
            Value::from_iter(
                entries(all).map(|(name, milli)| (name, json!({ "value": in_units(milli) }))),
            )
        };
        let forms = self.policy.quotas.iter().map(|(role, quota)| {
            let (guarantees, limits) = (scalars(&quota.guarantees), scalars(&quota.limits));
            let info = json!({ "role": role, "guarantee": resources(entries(&quota.guarantees)) });
            (info, json!({ "role": role, "guarantees": guarantees, "limits": limits }))
        });
        let (infos, configs): (Vec<_>, Vec<_>) = forms.unzip();
        json!({ "infos": infos, "configs": configs })
    }

    pub(super) fn role_metrics(&self) -> Vec<(String, f64)> {
        let (mut metrics, all) = (Vec::new(), usage(&self.roles, ROOT));
        for name in ["cpus", "mem", "disk"] {
            metrics.push((format!("resources/{name}/total"), in_units(self.total.milli(name))));
            metrics.push((
                format!("resources/{name}/offered_or_allocated"),
                in_units(all.allocated.milli(name)),
            ));
        }
        for (role, usage) in self.roles.0.iter().filter(|(role, _)| *role != ROOT) {
            let share = usage.allocated.dominant_share(&self.total) as f64 / 1e9;
            metrics
                .push((format!("roles/{role}/shares/dominant"), share / self.policy.weight(role)));
        }
        for (role, quota) in &self.policy.quotas {
            for (kind, amounts) in [("guarantee", &quota.guarantees), ("limit", &quota.limits)] {
                for (name, milli) in amounts {
                    let prefix = format!("quota/roles/{role}/resources/{name}");
                    metrics.push((format!("{prefix}/{kind}"), in_units(*milli)));
                    metrics.push((
                        format!("{prefix}/offered_or_allocated"),
                        in_units(self.roles.charged(role, name)),
                    ));
                }
            }
        }
        metrics
    }
}
