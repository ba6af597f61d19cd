use crate::diagnostics::Diagnostics;
use crate::hash_behaviour::HashBehaviour;
use crate::notice::NoticeKind;
use crate::{InventoryErrorKind, Origin, Value, Var, Vars};
use indexmap::IndexMap;
use indexmap::map::Entry;
use std::collections::HashSet;
use std::sync::Arc;

pub(crate) type HostId = usize;
pub(crate) type GroupId = usize;

/// Index of the group `all`.
pub(crate) const ALL: GroupId = 0;
/// Index of the group `ungrouped`.
pub(crate) const UNGROUPED: GroupId = 1;

/// An inventory while its files are read, before Ansible's rules for groups are applied.
pub(crate) struct Draft {
    pub hosts: IndexMap<String, HostDraft>,
    pub groups: IndexMap<String, GroupDraft>,
    pub hash_behaviour: HashBehaviour,
}

#[derive(Clone)]
pub(crate) struct HostDraft {
    pub origin: Origin,
    pub vars: Vars,
    pub groups: Vec<GroupId>,
    /// The first variable that sets the host's address. Used to detect a conflicting address.
    address: Option<Arc<Var>>,
    /// The port (`name:port`) on the first line that lists the host.
    port: Option<u16>,
}

#[derive(Default)]
pub(crate) struct GroupDraft {
    pub origin: Option<Origin>,
    pub vars: Vars,
    /// Direct child groups, each with the position where it is listed as a child; `None` for implicit children.
    pub children: IndexMap<GroupId, Option<Origin>>,
    pub hosts: Vec<HostId>,
    pub priority: Option<i64>,
    /// The same hosts as `hosts`, as a set for finding duplicates.
    members: HashSet<HostId>,
}

impl Draft {
    pub fn new() -> Self {
        let hash_behaviour = HashBehaviour::default();
        let mut draft = Self { hosts: IndexMap::new(), groups: IndexMap::new(), hash_behaviour };
        let all = draft.add_group("all", None);
        let ungrouped = draft.add_group("ungrouped", None);
        draft.add_child(all, ungrouped, None);
        draft
    }

    /// Returns the group, and creates it if needed.
    pub fn add_group(&mut self, name: &str, origin: Option<&Origin>) -> GroupId {
        if let Some(id) = self.groups.get_index_of(name) {
            if self.groups[id].origin.is_none() {
                self.groups[id].origin = origin.cloned();
            }
            return id;
        }
        let group = GroupDraft { origin: origin.cloned(), ..GroupDraft::default() };
        self.groups.insert_full(name.to_owned(), group).0
    }

    pub fn add_child(&mut self, parent: GroupId, child: GroupId, origin: Option<Origin>) {
        self.groups[parent].children.entry(child).or_insert(origin);
    }

    /// Adds a host to `group`. Creates the host if needed.
    ///
    /// Like Ansible, uses the port only from the first line that lists the host.
    pub fn add_host(
        &mut self,
        name: String,
        port: Option<u16>,
        group: GroupId,
        origin: &Origin,
        diagnostics: &mut Diagnostics,
    ) -> HostId {
        let entry = self.hosts.entry(name);
        let id = entry.index();
        match entry {
            Entry::Occupied(known) => {
                if let Some(port) = port.filter(|_| known.get().port != port) {
                    let (host, first) = (known.key().clone(), known.get().origin.clone());
                    let notice = NoticeKind::PortIgnored { host, port, first };
                    diagnostics.notice(origin.clone(), notice);
                }
            }
            Entry::Vacant(new) => {
                new.insert(HostDraft::new(port, origin));
            }
        }
        let group_draft = &mut self.groups[group];
        if group_draft.members.insert(id) {
            group_draft.hosts.push(id);
            self.hosts[id].groups.push(group);
        }
        id
    }

    /// Sets a variable of a single host. A second address for the same host is an error.
    pub fn set_host_var(
        &mut self,
        id: HostId,
        name: &Arc<str>,
        var: &Arc<Var>,
        diagnostics: &mut Diagnostics,
    ) {
        let Some((host, draft)) = self.hosts.get_index_mut(id) else { return };
        if matches!(&**name, "ansible_host" | "ansible_ssh_host") {
            let text = |var: &Var| var.as_source_text().unwrap_or_else(|| var.value.to_string());
            let first = draft.address.get_or_insert_with(|| Arc::clone(var));
            // A later inventory can override an earlier one.
            let is_in_same_file = first.origin.source == var.origin.source;
            if is_in_same_file && text(first) != text(var) {
                let error_kind = InventoryErrorKind::TwoAddresses {
                    host: host.clone(),
                    first: text(first),
                    first_origin: first.origin.clone(),
                    second: text(var),
                };
                diagnostics.error(var.origin.clone(), error_kind);
            }
        }
        self.hash_behaviour.set(&mut draft.vars, name, var);
    }

    /// Sets a variable of a group.
    pub fn set_group_var(
        &mut self,
        id: GroupId,
        name: &str,
        var: Var,
        diagnostics: &mut Diagnostics,
    ) {
        let group = &mut self.groups[id];
        if name != "ansible_group_priority" {
            self.hash_behaviour.set(&mut group.vars, &Arc::from(name), &Arc::new(var));
            return;
        }
        match priority(&var) {
            Some(priority) => group.priority = Some(priority),
            None => {
                let found = crate::var::shown(&var.value);
                diagnostics.error(var.origin, InventoryErrorKind::Priority { found });
            }
        }
    }
}

/// Parses the value of `ansible_group_priority`. Truncates fractions like Python's `int()`.
fn priority(var: &Var) -> Option<i64> {
    match &var.value {
        Value::Number(n) => n.as_i64().or_else(|| n.as_f64().map(|f| f as i64)),
        Value::Bool(truth) => Some(i64::from(*truth)),
        Value::String(text) => text.trim().parse().ok(),
        _ => None,
    }
}

impl HostDraft {
    fn new(port: Option<u16>, origin: &Origin) -> Self {
        let mut vars = Vars::new();
        if let Some(port) = port {
            let var = Var::new(port.into(), origin.clone());
            vars.insert("ansible_port".into(), Arc::new(var));
        }
        Self { origin: origin.clone(), vars, groups: Vec::new(), address: None, port }
    }
}
