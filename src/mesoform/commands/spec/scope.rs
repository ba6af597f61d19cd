//! A cluster with the hosts that `--limit` selects.

use super::machines::Machines;
use mesoform_cluster::{ClusterSpec, Service};
use std::collections::BTreeSet;

/// The cluster of an inventory, and the hosts that the command may change.
pub struct Scope {
    pub spec: ClusterSpec,
    /// The hosts that are machines of cloud providers.
    pub machines: Option<Machines>,
    /// `None`: all hosts.
    pub limit: Option<BTreeSet<String>>,
}

impl Scope {
    /// Excludes these hosts. Returns `None` if no host remains.
    pub(super) fn without(mut self, hosts: &BTreeSet<String>) -> Option<Self> {
        if hosts.is_empty() {
            return Some(self);
        }
        // The plans of the remaining hosts contain the addresses of the excluded ones.
        Machines::put_placeholders(&mut self.spec);
        let names = self.spec.hosts.iter().map(|host| host.name.clone());
        let limit = self.limit.take();
        let remains = |name: &String| {
            !hosts.contains(name) && limit.as_ref().is_none_or(|limit| limit.contains(name))
        };
        let remaining: BTreeSet<String> = names.filter(remains).collect();
        if remaining.is_empty() {
            return None;
        }
        self.limit = Some(remaining);
        Some(self)
    }

    /// The same cluster without a limit.
    pub fn without_limit(&self) -> Self {
        Self { spec: self.spec.clone(), machines: None, limit: None }
    }

    /// The hosts that `--limit` selects; `None` if it excludes no host of the cluster.
    pub fn selected_hosts(&self) -> Option<Vec<String>> {
        let limit = self.limit.as_ref()?;
        let (selected, others): (Vec<_>, Vec<_>) =
            self.spec.hosts.iter().partition(|host| limit.contains(&host.name));
        let names = || selected.into_iter().map(|host| host.name.clone()).collect();
        (!others.is_empty()).then(names)
    }

    /// The agents that `--limit` selects; empty without `--limit`, or if it selects all agents.
    pub fn selected_agents(&self) -> Vec<String> {
        let Some(limit) = &self.limit else { return Vec::new() };
        let agents = self.spec.hosts.iter().filter(|host| host.runs(Service::Agent));
        let (selected, others): (Vec<_>, Vec<_>) =
            agents.partition(|host| limit.contains(&host.name));
        if others.is_empty() {
            return Vec::new();
        }
        selected.into_iter().map(|host| host.name.clone()).collect()
    }
}
