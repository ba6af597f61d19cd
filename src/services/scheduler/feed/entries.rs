//! Converts the apps and instances of a view to the entries of the table.

use super::addresses::Addresses;
use crate::core::{CheckResult, Instances, Protection, Results, View};
use crate::model::{self, AppDefinition, AppId, Goal};
use ipnet::Ipv4Net;
use mesoform_endpoints::routes::PrivacyRules;
use mesoform_endpoints::{App, AppEntry, Canary, Health, Instance, InstancePort};
use mesoform_mesos::TaskState;
use mesoform_sharedmap::SharedMap;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// The entries of the last view. Only apps whose data has changed are converted again.
#[derive(Debug, Default)]
pub struct Entries {
    overlay: Option<Ipv4Net>,
    privacy: PrivacyRules,
    by_app: BTreeMap<AppId, Converted>,
    are_most_agents_silent: bool,
}

/// An app's entry in the table of endpoints, with the definition, instances and health results that it was built from.
#[derive(Debug)]
struct Converted {
    definition: Arc<AppDefinition>,
    instances: Option<Instances>,
    health: Option<Results>,
    protection: Protection,
    entry: Arc<AppEntry>,
}

impl Entries {
    pub fn new(overlay: Option<Ipv4Net>, privacy: PrivacyRules) -> Self {
        Self { overlay, privacy, ..Self::default() }
    }

    /// Makes the next call of [`Self::of`] convert all instances.
    pub fn invalidate(&mut self) {
        self.by_app
            .values_mut()
            .for_each(|converted| converted.instances = Some(Instances::default()));
    }

    pub fn of(
        &mut self,
        view: &View,
        addresses: &mut Addresses,
    ) -> BTreeMap<Arc<str>, Arc<AppEntry>> {
        let state = &view.state;
        if self.are_most_agents_silent != view.are_most_agents_silent {
            self.are_most_agents_silent = view.are_most_agents_silent;
            self.invalidate();
        }
        self.by_app.retain(|id, _| state.apps.contains_key(id) || state.instances.contains_key(id));
        let deleted =
            state.instances.keys().filter(|id| !state.apps.contains_key(*id) && !id.is_job_run());
        for id in state.apps.keys().chain(deleted) {
            if let Some(converted) = self.convert_if_changed(view, id, addresses) {
                self.by_app.insert(id.clone(), converted);
            }
        }
        let entries = self.by_app.values().map(|converted| &converted.entry);
        entries.map(|entry| (entry.app.id.clone(), entry.clone())).collect()
    }

    fn convert_if_changed(
        &self,
        view: &View,
        id: &AppId,
        addresses: &mut Addresses,
    ) -> Option<Converted> {
        let (state, old) = (&view.state, self.by_app.get(id));
        // A deleted app stays in the table while its instances drain.
        let definition =
            state.versions_of(id).in_charge().or_else(|| Some(old?.definition.clone())).or_else(
                || state.instances_of(id).find_map(|instance| state.launched_from(instance)),
            )?;
        let (instances, health) = (state.instances.get(id), view.health.get(id));
        let canary = state.canary(id);
        let share = (canary.as_ref())
            .map(|it| Canary { version: it.candidate.version.to_string(), percent: it.percent });
        let lost_routes = state.lost_routes.get(id).map(|all| (**all).clone()).unwrap_or_default();
        let service = state.service_address(&definition);
        let is_removed = state.versions_of(id).serving().is_none();
        let old = old.filter(|old| {
            Arc::ptr_eq(&old.definition, &definition)
                && old.entry.app.canary == share
                && old.entry.app.lost_routes == lost_routes
                && old.entry.app.is_removed == is_removed
                && old.entry.app.service == service
        });
        // The end of a deployment may end a protection, and change nothing else.
        if old.is_some_and(|old| {
            is_same(&old.instances, instances)
                && is_same(&old.health, health)
                && old.protection == Protection::default()
        }) {
            return None;
        }
        let protection = state.protection(&definition, &self.privacy);
        let running = state
            .instances_of(id)
            .filter(|i| (i.state == TaskState::Running || i.may_be_running()) && !i.is_hidden());
        let converted = running.filter_map(|instance| {
            let launched = state.launched_from(instance).unwrap_or_else(|| definition.clone());
            let results = health.and_then(|all| all.get(&instance.id));
            let health = match health_of(&launched, results.map(|results| results.as_slice())) {
                Health::Healthy if state.awaits_readiness(instance) => Health::Pending,
                health => health,
            };
            let has_passed = results.map_or(launched.health_checks.is_empty(), |all| {
                all.iter().all(|check| check.first_success.is_some())
            });
            let may_serve = instance.was_ready
                || has_passed
                    && (launched.readiness_checks.is_empty() || !state.awaits_readiness(instance));
            let is_unreachable = instance.state == TaskState::Unreachable;
            let health = match is_unreachable {
                true if self.are_most_agents_silent && state.has_served(instance) => {
                    Health::Healthy
                }
                true => Health::Unhealthy,
                false => health,
            };
            let (health, may_serve) = if protection.withholds(instance.config_version) {
                (Health::Pending, false)
            } else {
                (health, may_serve)
            };
            let is_canary = canary.as_ref().is_some_and(|canary| canary.has(instance));
            let mut instance = Instance {
                is_canary,
                names: state.names_of(instance),
                ..self.instance(instance, &launched, health, addresses)?
            };
            if launched.config_version() != definition.config_version() {
                reorder_ports(&mut instance, &definition.matching_ports(&launched));
            }
            Some(Candidate { instance, may_serve, is_unreachable })
        });
        let app = match old {
            Some(old) if old.protection == protection => old.entry.app.clone(),
            _ => Arc::new(App {
                canary: share,
                lost_routes,
                is_removed,
                service,
                ..protection.publish(&definition, &self.privacy)
            }),
        };
        let entry = AppEntry { app, instances: keep_last_instances(converted.collect()) };
        // Most changes are only the times of health checks.
        let unchanged = old.map(|old| old.entry.clone()).filter(|old| **old == entry);
        let entry = unchanged.unwrap_or_else(|| Arc::new(entry));
        Some(Converted {
            definition,
            instances: instances.cloned(),
            health: health.cloned(),
            protection,
            entry,
        })
    }

    fn instance(
        &self,
        instance: &model::Instance,
        launched: &AppDefinition,
        health: Health,
        addresses: &mut Addresses,
    ) -> Option<Instance> {
        let address = addresses.get(instance.address.as_ref().unwrap_or(&instance.host))?;
        let mut own_addresses = instance.task_addresses.iter().filter_map(|a| a.parse().ok());
        let container_address =
            own_addresses.find(|own: &IpAddr| *own != address && !launched.has_host_network());
        let is_on_overlay = match (container_address, self.overlay) {
            (Some(IpAddr::V4(own)), Some(range)) => range.contains(&own),
            _ => false,
        };
        let ports = launched.assigned_ports(instance).into_iter();
        Some(Instance {
            task_id: instance.task_id().into(),
            agent_id: instance.agent_id.clone(),
            host: instance.host.clone(),
            address,
            container_address,
            is_on_overlay,
            ports: ports.map(|p| InstancePort { host: p.host, container: p.container }).collect(),
            health,
            index: instance.index,
            is_draining: instance.goal != Goal::Running,
            is_canary: false,
            names: Vec::new(),
        })
    }
}

struct Candidate {
    instance: Instance,
    /// It gets requests if no other instance is servable.
    may_serve: bool,
    is_unreachable: bool,
}

/// If no instance is servable, publishes those as healthy that may serve nevertheless. Other
/// unreachable instances are left out.
fn keep_last_instances(all: Vec<Candidate>) -> BTreeMap<Arc<str>, Arc<Instance>> {
    let is_served = all.iter().any(|it| it.instance.is_servable());
    let publish = |Candidate { mut instance, may_serve, is_unreachable }| {
        if may_serve && !is_served && !instance.is_draining {
            instance.health = Health::Healthy;
        }
        (!is_unreachable || instance.is_servable())
            .then(|| (instance.task_id.clone(), Arc::new(instance)))
    };
    all.into_iter().filter_map(publish).collect()
}

/// Gives the ports of another version's instance the indexes that they have in the app's entry.
fn reorder_ports(instance: &mut Instance, matches: &[Option<usize>]) {
    // DNS takes a port without a host port as a sign that the container's address is routed, and
    // a port that the instance lacks looks the same.
    if !instance.is_on_overlay && instance.ports.iter().all(|port| port.host.is_some()) {
        instance.container_address = None;
    }
    let ports = matches.iter().map(|index| instance.ports.get((*index)?).copied());
    instance.ports = ports.map(Option::unwrap_or_default).collect();
}

fn is_same<K, V>(old: &Option<SharedMap<K, V>>, new: Option<&SharedMap<K, V>>) -> bool {
    match (old, new) {
        (Some(old), Some(new)) => old.is_same(new),
        (old, new) => old.is_none() && new.is_none(),
    }
}

fn health_of(launched: &AppDefinition, results: Option<&[CheckResult]>) -> Health {
    match results {
        _ if launched.health_checks.is_empty() => Health::Healthy,
        Some(all) if all.iter().any(|check| check.alive == Some(false)) => Health::Unhealthy,
        Some(all) if all.iter().all(|check| check.alive == Some(true)) => Health::Healthy,
        _ => Health::Pending,
    }
}
