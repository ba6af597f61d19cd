//! Which tasks are private, and their ports. Does no IO.

use crate::core::TaskKey;
use crate::live_task::{LiveTask, MainProcess};
use mesoform_endpoints::{Privacy, Table};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

#[derive(Debug, Default)]
pub struct Tasks {
    all: BTreeMap<TaskKey, Entry>,
    /// [`Self::changed`] of the previous process.
    earlier: BTreeMap<String, bool>,
}

#[derive(Debug)]
struct Entry {
    /// Its ports include those at which it was found to listen.
    task: LiveTask,
    is_private: bool,
    is_unprotected: bool,
}

impl Tasks {
    pub fn new(earlier: BTreeMap<String, bool>) -> Self {
        Self { all: BTreeMap::new(), earlier }
    }

    pub fn add(&mut self, mut task: LiveTask) {
        let is_private = match self.all.remove(&task.key) {
            Some(mut old) => {
                task.ports.append(&mut old.task.ports);
                old.is_private
            }
            None => self.earlier.remove(&task.key.short_name()).unwrap_or(task.is_private),
        };
        self.all.insert(task.key.clone(), Entry { task, is_private, is_unprotected: false });
    }

    pub fn keys(&self) -> BTreeSet<TaskKey> {
        self.all.keys().cloned().collect()
    }

    /// The tasks of `known` that are not `live` have ended.
    pub fn replace(&mut self, known: &BTreeSet<TaskKey>, live: Vec<LiveTask>) {
        let keys: BTreeSet<&TaskKey> = live.iter().map(|task| &task.key).collect();
        self.all.retain(|key, _| keys.contains(key) || !known.contains(key));
        live.into_iter().for_each(|task| self.add(task));
    }

    /// A task becomes public only by a table that is newer than its launch.
    pub fn follow(&mut self, table: &Table, is_new: bool) {
        for (key, entry) in &mut self.all {
            let found = table.app_of_task(&key.task);
            entry.is_unprotected =
                found.is_some_and(|(app, _)| app.privacy == Privacy::Unprotected);
            match found {
                Some((app, _)) if app.privacy.closes_host_ports() => entry.is_private = true,
                Some((_, true)) if is_new => entry.is_private = false,
                _ => {}
            }
        }
    }

    pub fn private_in_host_network(&self) -> BTreeMap<TaskKey, MainProcess> {
        let tasks = self.private().filter(|task| task.addresses.is_empty());
        tasks.filter_map(|task| Some((task.key.clone(), task.process?))).collect()
    }

    pub fn add_ports(&mut self, ports: Vec<(TaskKey, u16)>) {
        for (key, port) in ports {
            self.all.entry(key).and_modify(|entry| _ = entry.task.ports.insert(port));
        }
    }

    /// The host ports and the containers' addresses.
    pub fn private_endpoints(&self) -> (BTreeSet<u16>, BTreeSet<IpAddr>) {
        let ports = self.private().flat_map(|task| &task.ports).copied().collect();
        (ports, self.private().flat_map(|task| &task.addresses).copied().collect())
    }

    /// Some ports of the tasks whose labels ask for privacy, also if the cluster does not enforce it. Each has the id
    /// of its task.
    pub fn ports_to_close(&self) -> Vec<(u16, String)> {
        const MAX_PORTS: usize = 100;
        let tasks = self.all.values().filter(|it| it.is_private || it.is_unprotected);
        let ports =
            tasks.flat_map(|it| it.task.ports.iter().map(|port| (*port, it.task.key.task.clone())));
        ports.take(MAX_PORTS).collect()
    }

    /// Whether a task is private, by its short name, if that has changed since its launch.
    pub fn changed(&self) -> BTreeMap<String, bool> {
        let changed = self.all.values().filter(|it| it.is_private != it.task.is_private);
        changed.map(|it| (it.task.key.short_name(), it.is_private)).collect()
    }

    fn private(&self) -> impl Iterator<Item = &LiveTask> {
        self.all.values().filter(|entry| entry.is_private).map(|entry| &entry.task)
    }
}
