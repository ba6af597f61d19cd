use super::consul;
use super::records::{Entry, Rank, Records};
use mesoform_endpoints::dcos;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The records of all names. A query needs one lookup, and a change touches only the changed names.
#[derive(Debug, Default)]
pub struct Index {
    nodes: HashMap<Arc<str>, Node>,
    /// The number of changes. 0: there is no table yet.
    serial: u32,
}

/// A name with records, or the parent of such a name.
#[derive(Debug, Default)]
struct Node {
    contributions: Vec<(Rank, Arc<Records>)>,
    /// The union of the contributions of the first rank.
    records: Option<Arc<Records>>,
    children: u32,
}

/// The result of [`Index::lookup`].
#[derive(Debug, PartialEq, Eq)]
pub enum Lookup {
    Records(Arc<Records>),
    /// Only names below this one have records.
    Parent,
    Unknown,
}

impl Index {
    /// `None` before the first table.
    pub fn serial(&self) -> Option<u32> {
        Some(self.serial).filter(|serial| *serial > 0)
    }

    pub fn lookup(&self, name: &str) -> Lookup {
        let name = dcos::in_mesos(name).map_or_else(|| consul::normalize(name), Into::into);
        let address = || Some(Records::of_addresses([consul::address_in(&name)?]));
        match self.nodes.get(&*name) {
            Some(node) => node.records.clone().map_or(Lookup::Parent, Lookup::Records),
            None => address().map_or(Lookup::Unknown, Lookup::Records),
        }
    }

    /// `removed` are entries that an earlier call has added.
    pub(super) fn change<'a>(
        &mut self,
        removed: impl Iterator<Item = &'a Entry>,
        added: impl Iterator<Item = &'a Entry>,
    ) {
        let mut changed = HashSet::new();
        for Entry { name, rank, records } in removed {
            let Some(Node { contributions, .. }) = self.nodes.get_mut(name) else { continue };
            let is_same = |(r, other): &(Rank, _)| r == rank && Arc::ptr_eq(other, records);
            if let Some(position) = contributions.iter().position(is_same) {
                contributions.swap_remove(position);
            }
            changed.insert(name);
        }
        for Entry { name, rank, records } in added {
            self.node(name).contributions.push((*rank, records.clone()));
            changed.insert(name);
        }
        for name in changed {
            if let Some(node) = self.nodes.get_mut(name) {
                node.merge();
            }
            self.remove_if_unused(name);
        }
        self.serial = self.serial.wrapping_add(1).max(1);
    }

    /// Creates the node and its parents if they are missing.
    fn node(&mut self, name: &Arc<str>) -> &mut Node {
        if let Some((_, parent)) = name.split_once('.').filter(|_| !self.nodes.contains_key(name)) {
            self.node(&parent.into()).children += 1;
        }
        self.nodes.entry(name.clone()).or_default()
    }

    fn remove_if_unused(&mut self, name: &str) {
        let is_unused = |node: &Node| node.contributions.is_empty() && node.children == 0;
        if !self.nodes.get(name).is_some_and(is_unused) {
            return;
        }
        self.nodes.remove(name);
        let Some((_, parent)) = name.split_once('.') else { return };
        if let Some(node) = self.nodes.get_mut(parent) {
            node.children -= 1;
        }
        self.remove_if_unused(parent);
    }

    /// All names in order.
    #[cfg(test)]
    pub(super) fn names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.nodes.keys().map(|name| &**name).collect();
        names.sort_unstable();
        names
    }
}

impl Node {
    fn merge(&mut self) {
        self.contributions.shrink_to_fit();
        let first_rank = self.contributions.iter().map(|(rank, _)| *rank).min();
        let first = self.contributions.iter().filter(|(rank, _)| Some(*rank) == first_rank);
        let first: Vec<&Arc<Records>> = first.map(|(_, records)| records).collect();
        self.records = match first[..] {
            [] => None,
            [only] => Some(only.clone()),
            _ => Some(Records::union(&first)),
        };
    }
}

impl Lookup {
    pub fn into_records(self) -> Option<Arc<Records>> {
        match self {
            Self::Records(records) => Some(records),
            Self::Parent | Self::Unknown => None,
        }
    }
}
