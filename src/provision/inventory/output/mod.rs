//! Output in the formats of `ansible-inventory`: `--list`, `--host` and `--graph`.

mod json;

use crate::draft::ALL;
use crate::{Group, Host, Inventory, InventoryErrors, Var, Vars};
use json::JsonWriter;
use std::collections::HashMap;
use std::sync::Arc;

/// The key with the variables of all hosts.
const META: &str = "_meta";
/// Internal variables that Ansible does not print, sorted.
const INTERNAL: &[&str] = &[
    "ansible_async_path",
    "ansible_collection_name",
    "ansible_config_file",
    "ansible_dependent_role_names",
    "ansible_diff_mode",
    "ansible_facts",
    "ansible_forks",
    "ansible_inventory_sources",
    "ansible_limit",
    "ansible_play_batch",
    "ansible_play_hosts",
    "ansible_play_hosts_all",
    "ansible_play_role_names",
    "ansible_playbook_python",
    "ansible_role_name",
    "ansible_role_names",
    "ansible_run_tags",
    "ansible_skip_tags",
    "ansible_verbosity",
    "ansible_version",
    "group_names",
    "groups",
    "hostvars",
    "inventory_dir",
    "inventory_file",
    "inventory_hostname",
    "inventory_hostname_short",
    "play_hosts",
    "playbook_dir",
    "role_name",
    "role_names",
    "role_path",
    "role_uuid",
];

impl Inventory {
    /// The output of `ansible-inventory --list`, without the last newline.
    pub fn list_json(&self) -> String {
        let named = self.groups().filter(|group| group.name() != META);
        let mut sections: Vec<(&str, Option<Group>)> =
            named.map(|group| (group.name(), Some(group))).chain([(META, None)]).collect();
        sections.sort_unstable_by_key(|(name, _)| *name);
        let mut json = JsonWriter::for_hosts(self.hosts.len());
        json.open('{');
        for (name, group) in sections {
            match group {
                Some(group) => write_group(&mut json, name, &group),
                None => write_meta(&mut json, self),
            }
        }
        json.close('}');
        json.into_text()
    }

    /// The output of `ansible-inventory --host`, without the last newline.
    ///
    /// # Errors
    /// The host does not exist.
    pub fn host_json(&self, host: &str) -> Result<String, InventoryErrors> {
        let found = self.hosts.get(host).ok_or_else(|| self.unknown_host(host))?;
        let mut json = JsonWriter::default();
        write_host_vars(&mut json, found, &shared_entries(found, 1));
        Ok(json.into_text())
    }

    /// The output of `ansible-inventory --graph`, without the last newline.
    pub fn graph(&self) -> String {
        self.group_at(ALL).map(graph).unwrap_or_default()
    }
}

/// Writes the members of a group. Omits empty groups, and the hosts of `all`.
fn write_group(json: &mut JsonWriter, name: &str, group: &Group<'_>) {
    let children: Vec<&str> = group.children().map(|child| child.name()).collect();
    let hosts: Vec<&str> = group.own_hosts().filter(|_| group.id != ALL).map(Host::name).collect();
    if children.is_empty() && hosts.is_empty() {
        return;
    }
    json.key(name);
    json.open('{');
    for (key, names) in [("children", children), ("hosts", hosts)] {
        if !names.is_empty() {
            json.key(key);
            json.strings(&names);
        }
    }
    json.close('}');
}

/// Writes `_meta`, the variables of all hosts that have any.
fn write_meta(json: &mut JsonWriter, inventory: &Inventory) {
    let mut hosts: Vec<&Host> = inventory.hosts().collect();
    hosts.sort_unstable_by_key(|host| host.name());
    json.key(META);
    json.open('{');
    json.key("hostvars");
    json.open('{');
    // Cache of serialized entries, keyed by the address of the shared variables.
    let mut shared: HashMap<*const Vars, Vec<Entry<'_>>> = HashMap::new();
    for host in hosts {
        let shared = shared
            .entry(Arc::as_ptr(host.shared_vars()))
            .or_insert_with(|| shared_entries(host, json.depth() + 1));
        let has_shared = shared.iter().any(|entry| !host.vars.is_hidden(entry.name));
        if has_shared || host.own_vars().keys().any(|name| is_shown(name)) {
            json.key(host.name());
            write_host_vars(json, host, shared);
        }
    }
    json.close('}');
    // ansible-core 2.19 and later print this key.
    json.key("profile");
    json.string("inventory_legacy");
    json.close('}');
}

/// Whether Ansible prints the variable.
fn is_shown(name: &str) -> bool {
    INTERNAL.binary_search(&name).is_err()
}

/// The variables that Ansible prints, sorted.
fn shown_vars(vars: &Vars) -> Vec<(&str, &Var)> {
    let vars = vars.iter().map(|(name, var)| (&**name, &**var));
    let mut vars: Vec<(&str, &Var)> = vars.filter(|(name, _)| is_shown(name)).collect();
    vars.sort_unstable_by_key(|(name, _)| *name);
    vars
}

/// A serialized variable that many hosts share.
struct Entry<'a> {
    name: &'a str,
    text: String,
}

/// The variables that a host shares with others, sorted. `depth` is their nesting level in the JSON
/// output, counting the host's own dictionary.
fn shared_entries(host: &Host, depth: usize) -> Vec<Entry<'_>> {
    let vars = shown_vars(host.shared_vars()).into_iter();
    vars.map(|(name, var)| Entry { name, text: JsonWriter::entry_text(name, &var.value, depth) })
        .collect()
}

/// Writes the variables of a host, sorted. The host's own variables override the shared ones.
fn write_host_vars(json: &mut JsonWriter, host: &Host, shared: &[Entry<'_>]) {
    json.open('{');
    let mut own = shown_vars(host.own_vars()).into_iter().peekable();
    for Entry { name, text } in shared {
        while let Some((name, var)) = own.next_if(|(own, _)| own < name) {
            json.key(name);
            json.value(&var.value);
        }
        let is_overridden = own.peek().is_some_and(|(own, _)| own == name);
        if !is_overridden && !host.vars.is_hidden(name) {
            json.entry(text);
        }
    }
    for (name, var) in own {
        json.key(name);
        json.value(&var.value);
    }
    json.close('}');
}

/// `ansible-inventory --graph`.
///
/// A group with several parents appears below each of them. For contrived inventories the output
/// would be huge, so it ends after a million lines.
fn graph(top: Group) -> String {
    const MAX_LINES: usize = 1_000_000;
    let mut lines = Vec::new();
    let mut pending = vec![(Node::Group(top), 0)];
    while let Some((node, depth)) = pending.pop() {
        if lines.len() == MAX_LINES {
            lines.push("…".to_owned());
            break;
        }
        match node {
            Node::Host(name) => lines.push(branch(name, depth)),
            Node::Group(group) => {
                lines.push(branch(&format!("@{}:", group.name()), depth));
                let below = group.children().map(Node::Group);
                let own = group.own_hosts().filter(|_| group.id != ALL);
                let below: Vec<_> = below.chain(own.map(|h| Node::Host(h.name()))).collect();
                pending.extend(below.into_iter().rev().map(|node| (node, depth + 1)));
            }
        }
    }
    lines.join("\n")
}

enum Node<'a> {
    Group(Group<'a>),
    Host(&'a str),
}

fn branch(name: &str, depth: usize) -> String {
    match depth {
        0 => name.to_owned(),
        _ => format!("{}--{name}", "  |".repeat(depth)),
    }
}

#[cfg(test)]
mod tests {
    use super::INTERNAL;

    #[test]
    fn internal_variables_are_sorted() {
        assert!(INTERNAL.is_sorted());
    }
}
