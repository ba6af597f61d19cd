//! Inventory scripts: programs that print hosts and groups as JSON.

pub(crate) mod json;
mod plugin;
mod process;

pub(crate) use plugin::run_plugin;

use crate::diagnostics::Diagnostics;
use crate::draft::{Draft, GroupId};
use crate::var::kind;
use crate::{InventoryErrorKind, Origin, Value};
use indexmap::IndexSet;
use mesoform_value::stored::plain_text;
use serde_json::Map;
use std::path::Path;
use std::sync::Arc;

/// Runs the script, and adds its hosts.
pub(crate) fn read(
    script: &Path,
    origin: &Origin,
    draft: &mut Draft,
    diagnostics: &mut Diagnostics,
) {
    let groups = match run(script, &["--list"]) {
        Ok(groups) => groups,
        Err(cause) => {
            return diagnostics.error(origin.clone(), InventoryErrorKind::Script { cause });
        }
    };
    // Old scripts print no `_meta`, so the variables of each host are queried with `--host`.
    let query = |host: &str| run(script, &["--host", host]);
    add(groups, Some(&query), &mut Reader { origin, draft, diagnostics, hosts: IndexSet::new() });
}

/// Adds the hosts from a file with the output of `ansible-inventory --list` or of a script.
pub(crate) fn add_saved_output(
    groups: Map<String, Value>,
    origin: &Origin,
    draft: &mut Draft,
    diagnostics: &mut Diagnostics,
) {
    add(groups, None, &mut Reader { origin, draft, diagnostics, hosts: IndexSet::new() });
}

/// Asks a script for the variables of one host.
type QueryHost<'a> = &'a dyn Fn(&str) -> Result<Map<String, Value>, String>;

struct Reader<'a> {
    origin: &'a Origin,
    draft: &'a mut Draft,
    diagnostics: &'a mut Diagnostics,
    /// The hosts of all groups that were added so far.
    hosts: IndexSet<String>,
}

/// Adds the hosts and groups of a script's output. `query` is `None` if the output was read from
/// a file.
fn add(mut groups: Map<String, Value>, query: Option<QueryHost<'_>>, reader: &mut Reader<'_>) {
    let meta = groups.shift_remove("_meta");
    for (name, group) in groups {
        reader.add_group(&name, group);
    }
    let mut host_vars = match meta {
        Some(Value::Object(mut meta)) => match meta.shift_remove("hostvars") {
            Some(Value::Object(vars)) => Some(vars),
            _ => None,
        },
        _ => None,
    };
    for host in std::mem::take(&mut reader.hosts) {
        let vars = match (&mut host_vars, query) {
            // `swap_remove` is fast for many hosts. The order of the other entries does not matter.
            (Some(host_vars), _) => match host_vars.swap_remove(&host) {
                Some(Value::Object(vars)) => Ok(vars),
                _ => continue,
            },
            (None, Some(query)) => query(&host),
            (None, None) => continue,
        };
        match vars {
            Ok(vars) => reader.set_host_vars(&host, vars),
            Err(cause) => return reader.report(cause),
        }
    }
}

impl Reader<'_> {
    fn report(&mut self, cause: String) {
        self.diagnostics.error(self.origin.clone(), InventoryErrorKind::Script { cause });
    }

    fn add_group(&mut self, name: &str, group: Value) {
        let id = self.draft.add_group(name, Some(self.origin));
        let mut sections = match group {
            Value::Object(sections) => sections,
            hosts => Map::from_iter([("hosts".to_owned(), hosts)]),
        };
        if !["hosts", "vars", "children"].iter().any(|key| sections.contains_key(*key)) {
            // As in Ansible, the entries of a group without any of these keys are its variables,
            // and the group contains one host with the group's name.
            let vars = Value::Object(std::mem::take(&mut sections));
            sections.insert("hosts".to_owned(), vec![name].into());
            sections.insert("vars".to_owned(), vars);
        }
        for host in self.names(name, "hosts", &sections) {
            self.draft.add_host(host.clone(), None, id, self.origin, self.diagnostics);
            self.hosts.insert(host);
        }
        match sections.shift_remove("vars") {
            Some(Value::Object(vars)) => self.set_group_vars(id, vars),
            None | Some(Value::Null) => {}
            Some(other) => {
                self.report(format!("the vars of '{name}' are {}, not a dictionary", kind(&other)));
            }
        }
        for child in self.names(name, "children", &sections) {
            let child = self.draft.add_group(&child, Some(self.origin));
            self.draft.add_child(id, child, Some(self.origin.clone()));
        }
    }

    fn names(&mut self, group: &str, key: &str, sections: &Map<String, Value>) -> Vec<String> {
        let names = match sections.get(key) {
            None | Some(Value::Null) => Some(Vec::new()),
            Some(Value::Array(names)) => {
                names.iter().map(|name| Some(plain_text(name.as_str()?).to_owned())).collect()
            }
            Some(_) => None,
        };
        names.unwrap_or_else(|| {
            self.report(format!("the {key} of '{group}' are not a list of names"));
            Vec::new()
        })
    }

    fn set_group_vars(&mut self, group: GroupId, vars: Map<String, Value>) {
        for (name, value) in vars {
            let var = json::variable(value, self.origin);
            self.draft.set_group_var(group, &name, var, self.diagnostics);
        }
    }

    fn set_host_vars(&mut self, host: &str, vars: Map<String, Value>) {
        let Some(id) = self.draft.hosts.get_index_of(host) else { return };
        for (name, value) in vars {
            let var = Arc::new(json::variable(value, self.origin));
            self.draft.set_host_var(id, &name.into(), &var, self.diagnostics);
        }
    }
}

/// The JSON that the script prints.
fn run(script: &Path, arguments: &[&str]) -> Result<Map<String, Value>, String> {
    let output = process::output(script, arguments, process::SCRIPT_TIMEOUT)?;
    if output.iter().all(u8::is_ascii_whitespace) {
        return Ok(Map::new());
    }
    json::read(&output).map_err(|error| format!("the script's output is not JSON: {error}"))
}
