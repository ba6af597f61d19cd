//! What decides who may reach a task, and where.

use crate::container::published_ports;
use crate::core::{Task, TaskKey};
use mesoform_mesos::Resources;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// A task that has not ended.
#[derive(Debug, Clone)]
pub struct LiveTask {
    pub key: TaskKey,
    /// As its launch says.
    pub is_private: bool,
    pub ports: BTreeSet<u16>,
    /// The IP addresses of its container. Empty if the task uses the host's network, or has not started.
    pub addresses: Vec<IpAddr>,
    pub process: Option<MainProcess>,
    /// Why its health check could not be run for a long time.
    pub unchecked: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MainProcess {
    pub pid: i32,
    pub is_in_container: bool,
}

impl LiveTask {
    /// Each member of a group has the ports of the whole group.
    pub fn of(key: &TaskKey, task: &Task) -> Self {
        let (info, executor) = (task.info(), task.info().executor.as_ref());
        let resources = info.resources.iter().chain(executor.iter().flat_map(|it| &it.resources));
        let ranges = Resources::read(resources).unwrap_or_default().ranges("ports");
        let ports = ranges.values().map_while(|port| u16::try_from(port).ok());
        let published = info.container.iter().flat_map(published_ports);
        let running = task.running.as_ref();
        let process = |pid| MainProcess { pid, is_in_container: task.has_image() };
        Self {
            key: key.clone(),
            is_private: info.is_private(),
            unchecked: running.and_then(|it| it.troubles.unchecked.clone()),
            ports: ports.chain(published).collect(),
            addresses: running.map(|it| it.addresses.clone()).unwrap_or_default(),
            process: running.map(|it| it.pid).filter(|pid| *pid > 0).map(process),
        }
    }
}
