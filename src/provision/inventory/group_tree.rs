//! Reads the groups of YAML and TOML inventories: `group: {hosts: …, vars: …, children: …}`.

use crate::diagnostics::Diagnostics;
use crate::draft::{Draft, GroupId};
use crate::node::{Data, Entry, Node, is_falsy, kind_of, variable};
use crate::{InventoryErrorKind, Origin, Value, Var, closest_name, host_pattern, yaml};
use std::sync::Arc;

const SECTIONS: [&str; 3] = ["hosts", "vars", "children"];

pub(crate) struct GroupTree<'a> {
    /// The inventory file.
    pub origin: &'a Origin,
    pub draft: &'a mut Draft,
    pub diagnostics: &'a mut Diagnostics,
}

impl GroupTree<'_> {
    pub fn read(&mut self, groups: Vec<Entry>) {
        for group in groups {
            self.add_group(group);
        }
    }

    fn add_group(&mut self, entry: Entry) -> GroupId {
        self.check_name(&entry);
        let Entry { key: name, at, node, .. } = entry;
        let id = self.draft.add_group(&name, Some(&self.origin.at_position(at)));
        let sections = match node.data {
            Data::Map(sections) => sections,
            _ if node.is_null() => Vec::new(),
            _ => {
                self.report_wrong_type(&name, &node);
                Vec::new()
            }
        };
        for section in sections {
            match section.key.as_str() {
                "hosts" => self.add_hosts(id, section),
                "vars" => self.set_vars(id, section),
                "children" => self.add_children(id, section),
                _ => {
                    let nearest = closest_name(&section.key, SECTIONS.into_iter());
                    let (group, key) = (name.clone(), section.key);
                    let error_kind = InventoryErrorKind::GroupKey { group, key, nearest };
                    self.diagnostics.error(self.origin.at_position(section.at), error_kind);
                }
            }
        }
        id
    }

    /// The entries of a section. As in Ansible, a string counts as a dictionary whose only key is
    /// that string.
    fn entries(&mut self, section: Entry) -> Vec<Entry> {
        let at = section.node.at;
        match section.node.data {
            Data::Map(entries) => entries,
            Data::Plain(Value::Null) => Vec::new(),
            Data::Plain(Value::String(key)) => {
                vec![Entry::new(key, at, Node::new(Data::Plain(Value::Null), at))]
            }
            _ => {
                self.report_wrong_type(&section.key, &section.node);
                Vec::new()
            }
        }
    }

    fn add_hosts(&mut self, group: GroupId, section: Entry) {
        for host in self.entries(section) {
            self.check_name(&host);
            let at = self.origin.at_position(host.at);
            let names = host_pattern::expand(&host.key, &at, self.diagnostics);
            let vars = match host.node.data {
                Data::Map(vars) => vars,
                // As in Ansible, `''` and `false` also mean that there are no variables.
                _ if is_falsy(&host.node) => Vec::new(),
                _ => {
                    self.report_wrong_type(&host.key, &host.node);
                    Vec::new()
                }
            };
            let vars = vars.into_iter().map(|var| self.var(var));
            let vars: Vec<_> = vars.map(|(name, var)| (name, Arc::new(var))).collect();
            let Some((names, port)) = names else { continue };
            for name in names {
                let id = self.draft.add_host(name, port, group, &at, self.diagnostics);
                for (name, var) in &vars {
                    self.draft.set_host_var(id, name, var, self.diagnostics);
                }
            }
        }
    }

    fn set_vars(&mut self, group: GroupId, section: Entry) {
        for entry in self.entries(section) {
            let (name, var) = self.var(entry);
            self.draft.set_group_var(group, &name, var, self.diagnostics);
        }
    }

    fn var(&mut self, entry: Entry) -> (Arc<str>, Var) {
        yaml::report_retyped(&entry, self.origin, self.diagnostics);
        variable(entry, self.origin)
    }

    /// Reads `children`: a dictionary of groups, or, as in TOML, a list of names.
    fn add_children(&mut self, parent: GroupId, section: Entry) {
        let children = match section.node.data {
            Data::List(names) => {
                names.into_iter().filter_map(|name| self.named_child(name)).collect()
            }
            _ => self.entries(section),
        };
        for child in children {
            let origin = self.origin.at_position(child.at);
            let child = self.add_group(child);
            self.draft.add_child(parent, child, Some(origin));
        }
    }

    fn named_child(&mut self, name: Node) -> Option<Entry> {
        let at = name.at;
        if let Data::Plain(Value::String(key)) = name.data {
            return Some(Entry::new(key, at, Node::new(Data::Plain(Value::Null), at)));
        }
        self.report_wrong_type("children", &name);
        None
    }

    /// Like Ansible, rejects names that are not strings: YAML parses the group name `no` as `false`.
    fn check_name(&mut self, entry: &Entry) {
        if let Some(name) = &entry.non_text_source {
            let error_kind = InventoryErrorKind::RetypedName { name: name.to_string() };
            self.diagnostics.error(self.origin.at_position(entry.at), error_kind);
        }
    }

    fn report_wrong_type(&mut self, name: &str, found: &Node) {
        let error_kind =
            InventoryErrorKind::WrongType { name: name.to_owned(), found: kind_of(found) };
        self.diagnostics.error(self.origin.at_position(found.at), error_kind);
    }
}
