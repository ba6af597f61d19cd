//! Tasks after which hosts wait for each other.
//!
//! In mesoform, hosts usually do not wait for each other, since most tasks concern only their own
//! host. In Ansible, a task starts when all hosts have completed the previous one, and some
//! playbooks rely on this order: for example, one host creates a cluster, and the others then join
//! it.

use super::cursor::TaskPosition;
use super::{Permit, Position, Segment};
use crate::Task;
use crate::template::{Scope, is_template};
use mesoform_modules::text_of;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;

/// Variables that differ between hosts, in addition to those that differ in the inventory.
const HOST_SPECIFIC: &[&str] = &[
    "ansible_default_ipv4",
    "ansible_fqdn",
    "ansible_host",
    "ansible_hostname",
    "ansible_nodename",
    "fqdn",
    "group_names",
    "hostname",
    "inventory_hostname",
    "inventory_hostname_short",
    "nodename",
];

/// A task that all hosts must complete before any of them starts a later task that may depend on
/// it. [`Self::blocks`] decides which later tasks must wait.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Barrier {
    position: Position,
    /// The conditions of the task that use host-specific variables. A later task with the same
    /// conditions runs only on hosts that ran this task, so it need not wait.
    selection: Vec<Value>,
    /// The task may have changed files on the operator's machine that tasks of other hosts read.
    pub changes_files: bool,
}

impl Barrier {
    /// The barrier after a task, or `None` if other hosts do not depend on the task.
    pub fn after(task: &Task, at: &TaskPosition, scope: &Scope, segment: &Segment) -> Option<Self> {
        // A host that may run only a single task (`Permit::Only`) waits after that task anyway.
        if !segment.common.has_barriers || segment.permit != Permit::UntilBarrier {
            return None;
        }
        let selects = |condition: &&Value| {
            HostSpecificSearch { scope, segment, visited: BTreeSet::new() }
                .is_in_condition(condition)
        };
        let selection: Vec<Value> = task.when.iter().filter(selects).cloned().collect();
        // With a local connection, any task can change files of the operator's machine. This is
        // ignored, since hosts would otherwise wait after every task.
        let changes_files = !segment.common.is_local && changes_files(task);
        let position = at.position.clone();
        let is_needed = changes_files || !selection.is_empty() || reads_hostvars(task);
        is_needed.then_some(Self { position, selection, changes_files })
    }

    /// Whether the later task `task` must wait at this barrier. Tasks that the barrier's own task
    /// has included do not wait.
    pub fn blocks(&self, task: &Task, at: &TaskPosition) -> bool {
        let is_included = at.position.starts_with(&self.position);
        let is_for_same_hosts = !self.selection.is_empty()
            && self.selection.iter().all(|condition| task.when.contains(condition));
        !is_included && (self.changes_files || !is_for_same_hosts)
    }
}

/// Whether a task of a remote host may change files of the operator's machine.
pub fn changes_files(task: &Task) -> bool {
    let is_remote = |name: &Value| matches!(text_of(name).as_str(), "ssh" | "smart");
    task.action.name() == "fetch"
        || task.settings.contains_key("delegate_to")
        || task.settings.get("connection").is_some_and(|name| !is_remote(name))
        || task.vars.iter().any(|vars| vars.contains_key("ansible_connection"))
}

/// Whether a task reads variables of other hosts. A host must not change its variables in later tasks before all hosts
/// have read them.
fn reads_hostvars(task: &Task) -> bool {
    let is_read = |value: &Value| value.to_string().contains("hostvars");
    let items = task.loop_spec.iter().map(|loop_spec| &loop_spec.items);
    task.args.values().chain(&task.when).chain(items).any(is_read)
}

/// Searches code for variables that differ between hosts, also within the variables that it uses.
struct HostSpecificSearch<'a> {
    scope: &'a Scope,
    segment: &'a Segment,
    visited: BTreeSet<String>,
}

impl HostSpecificSearch<'_> {
    fn is_in_condition(&mut self, condition: &Value) -> bool {
        condition.as_str().is_some_and(|code| self.is_in_code(code))
    }

    fn is_in_code(&mut self, code: &str) -> bool {
        code.split(|c: char| !c.is_alphanumeric() && c != '_')
            .any(|name| self.is_host_specific(name))
    }

    fn is_in_value(&mut self, value: &Value) -> bool {
        match value {
            Value::String(text) => is_template(text) && self.is_in_code(text),
            Value::Array(items) => items.iter().any(|item| self.is_in_value(item)),
            Value::Object(map) => map.values().any(|item| self.is_in_value(item)),
            _ => false,
        }
    }

    fn is_host_specific(&mut self, name: &str) -> bool {
        let (scope, segment) = (self.scope, self.segment);
        if HOST_SPECIFIC.contains(&name) || segment.common.differing_names.contains(name) {
            return true;
        }
        if name.is_empty() || !self.visited.insert(name.to_owned()) {
            return false;
        }
        match scope.raw(name) {
            Some((value, true)) => self.is_in_value(value),
            // The value of a fact does not show from which variables `set_fact` has computed it, so
            // search the `set_fact` tasks that set it.
            Some(_) if segment.state.set.contains_key(name) => {
                let tasks = segment.program.tasks.iter();
                let mut tasks = tasks.filter(|task| task.action.name() == "set_fact");
                tasks.any(|task| {
                    task.args.get(name).is_some_and(|value| {
                        self.is_in_value(value)
                            || task.when.iter().any(|condition| self.is_in_condition(condition))
                    })
                })
            }
            _ => false,
        }
    }
}
