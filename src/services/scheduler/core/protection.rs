//! Who reaches an app while several of its versions run. The stricter protection applies.

use super::State;
use crate::model::{AppDefinition, Timestamp};
use mesoform_endpoints::routes::PrivacyRules;
use mesoform_endpoints::{App, Privacy};
use mesoform_mesos::TaskState;
use std::collections::{BTreeMap, BTreeSet};

/// What an app gets in addition to the protection of the version that is in charge.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Protection {
    /// A private version still runs. Its instances may lack the login that the version in charge adds.
    is_private: bool,
    /// The labels for passwords and allowed networks of the version that is being replaced.
    restrictions: BTreeMap<String, String>,
    /// The stricter configurations that are not in charge yet. Their instances get no requests.
    withheld: BTreeSet<Timestamp>,
}

impl Protection {
    /// The app as the balancers and the agents get it.
    pub fn publish(&self, in_charge: &AppDefinition, rules: &PrivacyRules) -> App {
        let mut app = in_charge.published();
        for (name, value) in &self.restrictions {
            app.labels.entry(name.clone()).or_insert_with(|| value.clone());
        }
        let app = rules.apply(app);
        let privacy = match app.privacy {
            _ if self.is_private => Privacy::Private,
            Privacy::Public if !self.withheld.is_empty() => Privacy::Guarded,
            privacy => privacy,
        };
        App { privacy, ..app }
    }

    pub fn withholds(&self, config: Timestamp) -> bool {
        self.withheld.contains(&config)
    }
}

impl State {
    pub fn protection(&self, in_charge: &AppDefinition, rules: &PrivacyRules) -> Protection {
        let (id, config) = (&in_charge.id, in_charge.config_version());
        // Whether an instance has served, for each other configuration that runs.
        let mut others = BTreeMap::<Timestamp, bool>::new();
        for instance in self.instances_of(id) {
            if instance.config_version != config && instance.state == TaskState::Running {
                *others.entry(instance.config_version).or_default() |= self.has_served(instance);
            }
        }
        let is_untried = self.versions_of(id).predecessor().is_some();
        let mut protection = Protection::default();
        for (other, has_served) in others {
            // The last labels of a configuration apply to all its instances.
            let mut newest_first =
                self.versions.get(id).into_iter().flat_map(|all| all.values().rev());
            let Some(last) = newest_first.find(|it| it.config_version() == other) else { continue };
            if other < config || has_served && !is_untried {
                protection.is_private |= is_private(last, rules);
            } else if is_stricter(last, in_charge, rules) {
                protection.withheld.insert(other);
            }
        }
        let locks = self.locks(id).filter(|lock| lock.deployment.release.is_all_or_nothing);
        for replaced in locks.filter_map(|lock| self.definition_of(lock.original?)) {
            if is_stricter(&replaced, in_charge, rules) {
                protection.is_private |= is_private(&replaced, rules);
                let labels = restrictions(&replaced);
                protection.restrictions.extend(labels.map(|(name, it)| (name.clone(), it.clone())));
            }
        }
        protection
    }
}

/// Whether `app` keeps out a client that `other` lets in.
pub(super) fn is_stricter(
    app: &AppDefinition,
    other: &AppDefinition,
    rules: &PrivacyRules,
) -> bool {
    !is_private(other, rules)
        && (is_private(app, rules)
            || restrictions(app).any(|(name, value)| other.labels.get(name) != Some(value)))
}

fn is_private(app: &AppDefinition, rules: &PrivacyRules) -> bool {
    rules.apply(app.published()).privacy == Privacy::Private
}

fn restrictions(app: &AppDefinition) -> impl Iterator<Item = (&String, &String)> {
    app.labels.iter().filter(|(name, _)| {
        name.starts_with("HAPROXY_")
            && (name.ends_with("_AUTH") || name.ends_with("_BACKEND_NETWORK_ALLOWED_ACL"))
    })
}
