//! The table of endpoints. Clones share all apps and hosts.

use crate::App;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::ops::Bound;
use std::sync::Arc;

/// The apps of a cluster with their running instances, and the cluster's own hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Table {
    pub position: Position,
    /// By the id of the app, such as `/shop/web`. An entry stays the same `Arc` until it changes.
    pub apps: BTreeMap<Arc<str>, Arc<AppEntry>>,
    /// By host name: the hosts on which a service follows the table.
    pub hosts: BTreeMap<Arc<str>, Arc<Host>>,
    pub leaders: Leaders,
    /// No release before 0.4.0 has set the cluster up, so it gets the newer defaults.
    pub is_new_cluster: bool,
}

/// Identifies a version of the table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// A random number that each leader chooses. 0: the table is a copy from the disk.
    pub epoch: u64,
    /// Counts the updates within the epoch.
    pub number: u64,
}

/// An app and its running instances.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AppEntry {
    pub app: Arc<App>,
    /// By task id.
    pub instances: BTreeMap<Arc<str>, Arc<Instance>>,
}

/// A running task of an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Instance {
    pub task_id: Arc<str>,
    pub agent_id: String,
    /// The name of the host.
    pub host: String,
    /// The address of the host.
    pub address: IpAddr,
    /// The container's own address. Other hosts may have no route to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container_address: Option<IpAddr>,
    /// Whether `container_address` belongs to the overlay network.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_on_overlay: bool,
    /// In the order of [`App::ports`]. During a deployment, old instances may have other ports.
    pub ports: Vec<InstancePort>,
    pub health: Health,
    /// The number of the instance, if its app has stable indexes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u32>,
    /// The instance is about to be stopped, and must get no new requests.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_draining: bool,
    /// The instance has the version of [`App::canary`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_canary: bool,
    /// Its own names within its group. Empty until the scheduler knows its host name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
}

/// A port of an instance.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstancePort {
    /// `None`: the port exists only at the container's address.
    pub host: Option<u16>,
    /// The port in the task's network. `None`: a port of the image, which only the agent knows.
    pub container: Option<u16>,
}

/// The result of all health checks of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// All checks pass, or the app has none.
    Healthy,
    Unhealthy,
    /// A health check has no result yet, or a readiness check has not passed.
    #[serde(other)]
    Pending,
}

/// A host of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    pub address: IpAddr,
    /// The ports of its services: `quorum`, `master`, `scheduler`, `agent` and `balancer`.
    pub services: BTreeMap<String, u16>,
    /// The addresses of its interfaces.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub sources: BTreeSet<IpAddr>,
    /// A service is being removed there. If no other one follows the table, the host has left the cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_leaving: bool,
}

impl Host {
    pub fn new(address: IpAddr, services: BTreeMap<String, u16>) -> Self {
        Self { address, services, sources: BTreeSet::new(), is_leaving: false }
    }
}

/// The addresses of the leaders' APIs (5050 and 8080), and the names of their hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leaders {
    pub master: Option<Leader>,
    pub scheduler: Option<Leader>,
}

/// A leading master or scheduler.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leader {
    pub host: String,
    pub address: SocketAddr,
}

impl Table {
    /// The app of a task such as `shop_web.instance-UUID.CONTAINER.1`, and whether it lists the task's instance.
    pub fn app_of_task(&self, task_id: &str) -> Option<(&App, bool)> {
        let (app, rest) = task_id.rsplit_once(".instance-")?;
        let entry = self.apps.get(format!("/{}", app.replace('_', "/")).as_str())?;
        let instance = format!("{app}.instance-{}.", rest.split('.').next()?);
        let from = (Bound::Included(instance.as_str()), Bound::Unbounded);
        let next = entry.instances.range::<str, _>(from).next();
        Some((&entry.app, next.is_some_and(|(id, _)| id.starts_with(&instance))))
    }
}

impl Instance {
    /// Whether the instance may get new requests.
    pub fn is_servable(&self) -> bool {
        self.health == Health::Healthy && !self.is_draining
    }

    /// Where other hosts reach the port with this index: at the host, or else at the container.
    pub fn endpoint(&self, index: usize) -> Option<SocketAddr> {
        let port = self.ports.get(index)?;
        match port.host {
            Some(host_port) => Some(SocketAddr::new(self.address, host_port)),
            None => Some(SocketAddr::new(self.container_address?, port.container?)),
        }
    }
}

impl AppEntry {
    pub fn new(app: App, instances: impl IntoIterator<Item = Instance>) -> Self {
        let by_task = instances.into_iter().map(|i| (i.task_id.clone(), Arc::new(i)));
        Self { app: Arc::new(app), instances: by_task.collect() }
    }

    /// The instances that get the traffic which passes no balancer. Such traffic could not keep a canary to its share.
    pub fn servable(&self) -> Vec<&Instance> {
        let mut servable =
            Vec::from_iter(self.instances.values().map(|it| &**it).filter(|it| it.is_servable()));
        if servable.iter().any(|it| !it.is_canary) {
            servable.retain(|it| !it.is_canary);
        }
        servable
    }

    /// The instances to which the app's names lead. They may have to find each other before they can become healthy.
    pub fn listed(&self) -> Vec<&Instance> {
        let starting =
            || self.instances.values().map(|it| &**it).filter(|it| !it.is_draining).collect();
        Some(self.servable()).filter(|all| !all.is_empty()).unwrap_or_else(starting)
    }
}

impl FromIterator<AppEntry> for Table {
    fn from_iter<I: IntoIterator<Item = AppEntry>>(entries: I) -> Self {
        let apps = entries.into_iter().map(|entry| (entry.app.id.clone(), Arc::new(entry)));
        Self { apps: apps.collect(), ..Self::default() }
    }
}
