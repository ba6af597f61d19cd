use crate::closest_name::closest_name;
use crate::draft::{ALL, GroupId, HostId};
use crate::group_data::Groups;
use crate::hash_behaviour::HashBehaviour;
use crate::merge::{FromGroups, VarSources};
use crate::var_files::{GROUP_VARS, HOST_VARS, VarsPlugins};
use crate::vault::VaultPasswords;
use crate::{
    Host, InventoryError, InventoryErrorKind, Notice, NoticeKind, Origin, Source, Var, Vars,
};
use indexmap::IndexMap;
use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::{Arc, OnceLock};

/// Hosts and groups with merged variables.
#[derive(Clone, Debug)]
pub struct Inventory {
    pub(crate) source: Source,
    pub(crate) is_ini: bool,
    pub(crate) hosts: IndexMap<String, Host>,
    pub(crate) groups: Groups,
    /// All hosts in Ansible's order. Computed at the first use.
    pub(crate) order: OnceLock<Vec<HostId>>,
    /// The variables of the group `all` and of `-e`.
    pub(crate) common: Vars,
    /// See [`Self::read_localhost_vars`].
    pub(crate) localhost: Vec<(String, crate::Value)>,
    pub(crate) notices: Vec<Notice>,
    /// Connection variables for hosts that do not set them.
    pub(crate) defaults: Vars,
    pub(crate) sources: VarSources,
    /// Cache of merged group variables for hosts that a playbook has changed, keyed by the host's direct groups.
    pub(crate) group_vars_cache: HashMap<Arc<[GroupId]>, FromGroups>,
    /// The plugins that have run, and the inventory without their variables.
    pub(crate) vars_plugins: Option<(Arc<dyn VarsPlugins>, Arc<Self>)>,
    pub(crate) vault: VaultPasswords,
}

impl Inventory {
    pub fn source(&self) -> &Source {
        &self.source
    }

    /// Whether the inventory is one INI file, to which lines can be added.
    pub fn is_ini(&self) -> bool {
        self.is_ini
    }

    /// Warnings about possible mistakes.
    pub fn notices(&self) -> &[Notice] {
        &self.notices
    }

    /// Whether dictionaries of the same name are merged instead of replaced (`hash_behaviour = merge`).
    pub fn merges_dictionaries(&self) -> bool {
        self.sources.hash_behaviour == HashBehaviour::Merge
    }

    /// All hosts in Ansible's order (breadth first).
    pub fn hosts(&self) -> impl Iterator<Item = &Host> {
        let order = self.order.get_or_init(|| self.host_ids_of(ALL));
        order.iter().filter_map(|id| self.host_at(*id))
    }

    pub fn host(&self, name: &str) -> Option<&Host> {
        self.hosts.get(name)
    }

    /// A variable of the group `all` or of `-e`.
    pub fn var(&self, name: &str) -> Option<&Var> {
        self.common.get(name).map(|var| &**var)
    }

    /// The variables of the group `all` and of `-e`.
    pub fn common_vars(&self) -> impl Iterator<Item = (&str, &Var)> {
        self.common.iter().map(|(name, var)| (&**name, &**var))
    }

    pub(crate) fn unknown_host(&self, host: &str) -> InventoryError {
        let nearest = closest_name(host, self.hosts.keys().map(String::as_str));
        let error_kind = InventoryErrorKind::UnknownHost { host: host.to_owned(), nearest };
        InventoryError { origin: Origin::option("--host"), kind: error_kind }
    }

    pub(crate) fn host_at(&self, id: HostId) -> Option<&Host> {
        self.hosts.get_index(id).map(|(_, host)| host)
    }

    /// Whether the group `top` has direct or indirect members.
    pub(crate) fn has_hosts(&self, top: GroupId) -> bool {
        let (mut visited, mut pending) = (HashSet::from([top]), vec![top]);
        while let Some((_, group)) = pending.pop().and_then(|id| self.groups.get_index(id)) {
            if !group.hosts.is_empty() {
                return true;
            }
            pending.extend(group.children.iter().filter(|child| visited.insert(**child)));
        }
        false
    }

    /// All direct and indirect members of the group `top`, breadth first, without duplicates.
    pub(crate) fn host_ids_of(&self, top: GroupId) -> Vec<HostId> {
        let group_at = |id: GroupId| self.groups.get_index(id).map(|(_, group)| group);
        // Fast path: most groups have no children, and direct members have no duplicates.
        if let Some(group) = group_at(top).filter(|group| group.children.is_empty()) {
            return group.hosts.clone();
        }
        let mut hosts = Vec::new();
        let mut visited_hosts = vec![false; self.hosts.len()];
        let mut visited_groups = HashSet::from([top]);
        let mut pending = VecDeque::from([top]);
        while let Some(group) = pending.pop_front().and_then(group_at) {
            for id in &group.hosts {
                if !std::mem::replace(&mut visited_hosts[*id], true) {
                    hosts.push(*id);
                }
            }
            pending.extend(group.children.iter().filter(|child| visited_groups.insert(**child)));
        }
        if top == ALL {
            hosts.retain(|id| !self.hosts[*id].is_implicit);
        }
        hosts
    }

    /// Checks that a host has the variables of all its files. A host that is in no inventory has the files of `all`.
    ///
    /// # Errors
    /// No password decrypts one of the files.
    pub fn check_var_files(&self, host: &str) -> Result<(), String> {
        let applies = |owner: &str| match owner.split_once('/') {
            Some((GROUP_VARS, group)) => {
                group == "all" || self.host(host).is_some_and(|host| host.in_group(group))
            }
            other => other == Some((HOST_VARS, host)),
        };
        self.notices.iter().try_for_each(|notice| match &notice.kind {
            NoticeKind::UndecryptableFile { owner, cause } if applies(owner) => {
                Err(format!("{}: cannot decrypt these variables of {host}: {cause}", notice.origin))
            }
            _ => Ok(()),
        })
    }
}
