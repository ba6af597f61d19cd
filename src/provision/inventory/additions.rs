//! Hosts and groups that a playbook adds during its run (`add_host`, `group_by`). They get the same variables as if
//! the inventory had declared them.

#[cfg(test)]
mod tests;

use crate::decryption::decrypt_vars;
use crate::diagnostics::Diagnostics;
use crate::draft::{ALL, GroupId, HostId, UNGROUPED};
use crate::group_data::GroupData;
use crate::host_vars::HostVars;
use crate::reconcile::DEFAULT_PRIORITY;
use crate::{
    Host, Inventory, InventoryError, InventoryErrorKind, InventoryErrors, Notice, Origin, Value,
    Var, Vars, merge,
};
use serde_json::Map;
use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, OnceLock};

/// The result of [`Inventory::add_host`] or [`Inventory::add_to_group`].
#[derive(Debug)]
pub struct Addition {
    /// Whether the inventory has changed. False if it already had the host, the groups and the values.
    pub is_new: bool,
    /// Warnings about the variable files that were read for this addition.
    pub notices: Vec<Notice>,
}

impl Inventory {
    /// Adds a host to groups, and sets variables as if an inventory file had set them for the host.
    /// Creates the host and the groups if they are missing.
    ///
    /// # Errors
    /// All errors in the variable files of the host and the groups. The inventory stays as it is.
    pub fn add_host(
        &mut self,
        name: &str,
        vars: &Map<String, Value>,
        groups: &[String],
    ) -> Result<Addition, InventoryErrors> {
        let notices = self.read_var_files(name, groups.iter().map(String::as_str))?;
        let first_new_group = self.groups.len();
        let host = self.host_id(name);
        // An implicit host is not listed in `all`. `host_id` creates new hosts as implicit, also a
        // `localhost` that `add_to_group` has added. `add_host` makes such a host explicit.
        let mut is_new = std::mem::take(&mut self.hosts[host].is_implicit);
        if is_new {
            self.add_member(ALL, host);
        }
        for group in groups {
            let group = self.group_id(group);
            is_new |= self.add_member(group, host);
        }
        let mut inventory_vars = self.hosts[host].vars.inventory_vars().clone();
        for (name, value) in vars {
            let name: Arc<str> = name.as_str().into();
            let var = Arc::new(Var::from_stored(value.clone(), Origin::option("add_host")));
            let before = inventory_vars.get(&name).cloned();
            self.sources.hash_behaviour.set(&mut inventory_vars, &name, &var);
            is_new |= before.is_none_or(|before| before.stored() != inventory_vars[&name].stored());
        }
        self.apply_group_rules(host, first_new_group);
        self.merge_vars(host, inventory_vars);
        Ok(Addition { is_new, notices })
    }

    /// Adds `host` to `group`, and `group` to `parents`. Creates missing groups. The host must be in the inventory, or
    /// be `localhost`.
    ///
    /// # Errors
    /// The variable files of the groups have errors, or a group would contain itself. The inventory
    /// stays as it is.
    pub fn add_to_group(
        &mut self,
        host: &str,
        group: &str,
        parents: &[String],
    ) -> Result<Addition, InventoryErrors> {
        self.check_parents(group, parents)?;
        let names = parents.iter().map(String::as_str).chain([group]);
        let notices = self.read_var_files(host, names)?;
        let first_new_group = self.groups.len();
        let (host, group_id) = (self.host_id(host), self.group_id(group));
        let mut is_new = false;
        // The hosts whose groups change.
        let mut changed = BTreeSet::new();
        for parent in parents {
            let parent = self.group_id(parent);
            if self.add_child(parent, group_id) {
                is_new = true;
                changed.extend(self.host_ids_of(group_id));
            }
        }
        // As in Ansible, a host that is already in a descendant group is not added.
        if !self.hosts[host].in_group(group) {
            is_new |= self.add_member(group_id, host);
            changed.insert(host);
        }
        self.apply_group_rules(host, first_new_group);
        for host in changed {
            let inventory_vars = self.hosts[host].vars.inventory_vars().clone();
            self.merge_vars(host, inventory_vars);
        }
        Ok(Addition { is_new, notices })
    }

    /// Reads `host_vars/localhost`, which also applies to a `localhost` that is in no inventory.
    ///
    /// # Errors
    /// All errors in the variable files.
    pub fn read_localhost_vars(&mut self) -> Result<(), InventoryErrors> {
        if self.hosts.contains_key("localhost") {
            return Ok(());
        }
        self.read_var_files("localhost", std::iter::empty())?;
        // The host exists only for the merge, since patterns such as `*` must not select it.
        let id = self.host_id("localhost");
        self.merge_vars(id, Vars::new());
        crate::decryption::decrypt(
            std::iter::once(&mut self.hosts[id]),
            &mut Vars::new(),
            &self.vault,
        );
        let vars = self.hosts[id].vars().map(|(name, var)| (name.to_owned(), var.stored().clone()));
        self.localhost = vars.collect();
        self.hosts.pop();
        Ok(())
    }

    /// The variables that [`Self::read_localhost_vars`] has found.
    pub fn localhost_vars(&self) -> &[(String, Value)] {
        &self.localhost
    }

    /// Reads the variable files of a host and of groups that the inventory does not have yet.
    fn read_var_files<'n>(
        &mut self,
        host: &str,
        groups: impl Iterator<Item = &'n str>,
    ) -> Result<Vec<Notice>, InventoryErrors> {
        let groups: Vec<&str> = groups.filter(|name| !self.groups.contains_key(*name)).collect();
        let is_known_host = self.hosts.contains_key(host);
        let (behaviour, vault) = (self.sources.hash_behaviour, &self.vault);
        let mut diagnostics = Diagnostics::for_playbooks();
        for files in &mut self.sources.files {
            if !groups.is_empty() {
                files.add_groups(&groups, behaviour, vault, &mut diagnostics);
            }
            if !is_known_host {
                files.add_host(host, behaviour, vault, &mut diagnostics);
            }
        }
        diagnostics.into_result().inspect(|notices| self.notices.extend_from_slice(notices))
    }

    /// Rejects parents that would create a cycle.
    fn check_parents(&self, group: &str, parents: &[String]) -> Result<(), InventoryErrors> {
        let id = |name: &str| self.groups.get_index_of(name);
        let is_below = |parent: &&String| match (id(group), id(parent)) {
            (Some(group), Some(parent)) => self.is_within(group, parent),
            _ => group == parent.as_str(),
        };
        let Some(parent) = parents.iter().find(is_below) else { return Ok(()) };
        let kind = InventoryErrorKind::ParentIsDescendant {
            group: group.to_owned(),
            parent: parent.clone(),
        };
        Err(InventoryError { origin: Origin::option("group_by"), kind }.into())
    }

    /// Whether `group` is `top` or one of its descendants.
    fn is_within(&self, top: GroupId, group: GroupId) -> bool {
        let (mut visited, mut pending) = (HashSet::from([top]), vec![top]);
        while let Some(id) = pending.pop() {
            if id == group {
                return true;
            }
            pending.extend(self.groups[id].children.iter().filter(|child| visited.insert(**child)));
        }
        false
    }

    /// Returns the index of a host. A missing host is created as an implicit host without groups.
    fn host_id(&mut self, name: &str) -> HostId {
        if let Some(id) = self.hosts.get_index_of(name) {
            return id;
        }
        let host = Host {
            name: name.to_owned(),
            origin: Origin::option("add_host"),
            own_groups: Arc::default(),
            groups: Arc::default(),
            is_implicit: true,
            vars: HostVars::default(),
            unrendered: Vec::new(),
        };
        self.hosts.insert_full(name.to_owned(), host).0
    }

    /// Returns the index of a group. A missing group is created without a parent.
    fn group_id(&mut self, name: &str) -> GroupId {
        if let Some(id) = self.groups.get_index_of(name) {
            return id;
        }
        let group = GroupData {
            name: name.to_owned(),
            origin: None,
            vars: Vars::new(),
            children: Vec::new(),
            hosts: Vec::new(),
            depth: 0,
            priority: DEFAULT_PRIORITY,
        };
        self.groups.insert_full(name.to_owned(), group).0
    }

    /// Adds a host to a group. Returns false if the group already contains it directly.
    fn add_member(&mut self, group: GroupId, host: HostId) -> bool {
        let own_groups = &self.hosts[host].own_groups;
        if own_groups.contains(&group) {
            return false;
        }
        let own_groups = own_groups.iter().copied().chain([group]).collect();
        self.hosts[host].own_groups = own_groups;
        self.groups[group].hosts.push(host);
        true
    }

    /// Adds the group `child` to `parent`. Returns false if `parent` already contains it directly.
    fn add_child(&mut self, parent: GroupId, child: GroupId) -> bool {
        if self.groups[parent].children.contains(&child) {
            return false;
        }
        self.groups[parent].children.push(child);
        // Each group is deeper than its parents, since its variables have priority over theirs.
        let (mut depth, mut level) = (self.groups[parent].depth + 1, BTreeSet::from([child]));
        while !level.is_empty() {
            let mut below: BTreeSet<GroupId> = BTreeSet::new();
            for id in level {
                let group = &mut self.groups[id];
                if group.depth < depth {
                    group.depth = depth;
                    below.extend(&group.children);
                }
            }
            (depth, level) = (depth + 1, below);
        }
        self.group_vars_cache.clear();
        true
    }

    /// Applies Ansible's rules: adds new groups without a parent to `all`, and keeps the host in
    /// `ungrouped` only if it is in no other group. An implicit host is not added to `ungrouped`.
    fn apply_group_rules(&mut self, host: HostId, first_new_group: GroupId) {
        for id in first_new_group..self.groups.len() {
            if !self.groups.values().any(|group| group.children.contains(&id)) {
                self.add_child(ALL, id);
            }
        }
        let Host { own_groups, is_implicit, .. } = &self.hosts[host];
        if own_groups.iter().all(|group| matches!(*group, ALL | UNGROUPED)) {
            if !is_implicit {
                self.add_member(UNGROUPED, host);
            }
        } else if own_groups.contains(&UNGROUPED) {
            let others = own_groups.iter().copied().filter(|group| *group != UNGROUPED).collect();
            self.hosts[host].own_groups = others;
            self.groups[UNGROUPED].hosts.retain(|member| *member != host);
        }
        self.order = OnceLock::new();
    }

    /// Merges the variables of a host again. `inventory_vars` holds the variables that inventory
    /// files and `add_host` have set for the host itself.
    pub(crate) fn merge_vars(&mut self, id: HostId, inventory_vars: Vars) {
        let host = &self.hosts[id];
        let shared = match self.group_vars_cache.get(&host.own_groups) {
            Some(shared) => shared.clone(),
            None => {
                let parents = merge::parents(&self.groups);
                let mut shared =
                    merge::from_groups(&host.own_groups, &self.groups, &parents, &self.sources);
                decrypt_vars(Arc::make_mut(&mut shared.vars), &self.vault);
                self.group_vars_cache.insert(Arc::clone(&shared.own_groups), shared.clone());
                shared
            }
        };
        let vars = merge::host_vars(&host.name, inventory_vars.clone(), shared.vars, &self.sources);
        // Keep `inventory_vars` to compare later additions with. `vars.own` cannot be used for
        // that, since `host_vars` files may have overridden its values.
        let mut vars = vars.with_inventory_vars(inventory_vars);
        decrypt_vars(&mut vars.own, &self.vault);
        let host = &mut self.hosts[id];
        host.vars = vars;
        host.own_groups = shared.own_groups;
        host.groups = shared.names;
    }
}
