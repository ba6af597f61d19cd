use super::cursor::IncludedFile;
use super::facts::add_facts;
use super::lookahead::Lookahead;
use super::{Cursor, Position};
use crate::model::Vars;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Everything that changes about a host during a run.
#[derive(Debug, Clone, Default)]
pub struct HostState {
    /// Facts. Their text is never rendered as a template.
    pub facts: Vars,
    /// Variables from `include_vars`.
    pub included: Vars,
    /// Variables from `set_fact` and `register`.
    pub set: Vars,
    pub cursor: Cursor,
    /// The notified handler names. They are resolved only when the handlers run, since an included
    /// role may replace a handler before then.
    pub notifications: BTreeSet<String>,
    /// The handlers to run, as indices into `Program::handlers`.
    pub notified: BTreeSet<usize>,
    /// The indices of the roles that have run at least one task, each with the position of its first run. A handler has
    /// no position.
    pub roles: BTreeSet<(usize, Option<Position>)>,
    /// Variables from the `vars_files` whose names depend on facts.
    pub file_vars: Vars,
    pub progress: Progress,
    /// A task with `any_errors_fatal` has failed on this host, and the failure has not yet been
    /// propagated to the other hosts.
    pub fatal_error: Option<FatalError>,
    /// The host has run `meta: end_play`.
    pub has_ended_play: bool,
    /// The host has run `meta: end_host`.
    pub has_left_play: bool,
    /// The results of the last task. If it has `run_once`, they are copied to the other hosts.
    pub changes: TaskChanges,
}

/// The failure of a task with `any_errors_fatal`. It makes the task fail on all hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FatalError {
    /// The position of the task.
    pub position: Position,
    /// The block whose `rescue` follows. `None`: the play ends.
    pub rescued_by: Option<usize>,
}

/// The progress of the current task, so that the task can resume after a request to the operator's
/// machine.
#[derive(Debug, Clone, Default)]
pub struct Progress {
    /// The position of the task that has started and whose title was reported.
    pub started_task: Option<Position>,
    /// The items of the task's loop, once they are rendered.
    pub items: Option<Vec<Value>>,
    /// Per-item results of a package loop that ran as one call of the package manager. Each result
    /// is kept until the loop processes its item.
    pub packages: Option<Vec<Option<Map<String, Value>>>>,
    pub lookahead: Lookahead,
    /// The results of the completed loop items.
    pub results: Vec<Map<String, Value>>,
    /// The result of a module before `changed_when`, `failed_when` and `until`.
    pub raw: Option<Map<String, Value>>,
    pub attempts: u64,
    /// For each loop item, which of `any_errors_fatal`, `ignore_errors` and `ignore_unreachable` were true.
    pub keywords: Vec<BTreeSet<String>>,
    /// The files that the task has included.
    pub included: Vec<IncludedFile>,
    /// The values that the task has replaced in `facts`, `included` and `set`.
    pub replaced: [Map<String, Value>; 3],
    /// The names that it has added to them.
    pub added: [BTreeSet<String>; 3],
}

/// Variables that a task has set, and handlers that it has notified.
#[derive(Debug, Clone, Default)]
pub struct TaskChanges {
    pub facts: Map<String, Value>,
    pub included: Map<String, Value>,
    pub set: Map<String, Value>,
    pub notifications: BTreeSet<String>,
    /// The task has failed, and its errors are not ignored.
    pub has_failed: bool,
}

impl HostState {
    /// Resets the state for the next play.
    pub fn reset_for_play(&mut self, program: &crate::Program) {
        self.cursor = Cursor::new(program);
        self.notifications.clear();
        self.notified.clear();
        self.roles.clear();
        self.file_vars = Vars::default();
        self.progress = Progress::default();
        self.fatal_error = None;
        self.has_ended_play = false;
        self.has_left_play = false;
        self.changes = TaskChanges::default();
    }

    /// Moves to the next task without running the current one.
    pub fn skip_task(&mut self) {
        if let Some(handler) = self.cursor.handler() {
            self.notified.remove(&handler);
        }
        self.progress = Progress::default();
        // The other hosts of a `run_once` task get no results.
        self.changes = TaskChanges::default();
        self.cursor.advance();
    }

    /// Takes the results of a task that ran on another host, and moves to the next task. As in
    /// Ansible, only that host runs the task's handlers, but if the task fails, all hosts continue
    /// with `rescue` or `always`.
    pub fn copy_results(&mut self, changes: &TaskChanges, program: &crate::Program) {
        self.apply(TaskChanges { notifications: BTreeSet::new(), ..changes.clone() });
        self.progress = Progress::default();
        if let Some(handler) = self.cursor.handler() {
            self.notified.remove(&handler);
        }
        if changes.has_failed {
            self.cursor.fail(program);
        } else {
            self.cursor.advance();
        }
    }

    /// Stores the variables that a `run_once` task has set on another host.
    pub fn copy_variables(&mut self, changes: &TaskChanges) {
        let own = std::mem::take(&mut self.changes);
        self.apply(TaskChanges { notifications: BTreeSet::new(), ..changes.clone() });
        self.changes = own;
    }

    /// Like [`Self::apply`], for a task that can still fail. See [`Self::undo_variables`].
    pub fn apply_provisionally(&mut self, changes: TaskChanges) {
        let old = [&self.facts, &self.included, &self.set];
        let new = [&changes.facts, &changes.included, &changes.set];
        let Progress { replaced, added, .. } = &mut self.progress;
        for (kind, names) in new.into_iter().map(Map::keys).enumerate() {
            for name in names {
                match old[kind].get(name) {
                    _ if added[kind].contains(name) || replaced[kind].contains_key(name) => {}
                    Some(value) => drop(replaced[kind].insert(name.clone(), value.clone())),
                    None => drop(added[kind].insert(name.clone())),
                }
            }
        }
        self.apply(changes);
    }

    /// As in Ansible, a task that fails sets no facts or variables, even if some of its items succeed.
    pub fn undo_variables(&mut self) {
        let all = [&mut self.facts, &mut self.included, &mut self.set];
        let changes = [&mut self.changes.facts, &mut self.changes.included, &mut self.changes.set];
        for (kind, (vars, changes)) in all.into_iter().zip(changes).enumerate() {
            let replaced = std::mem::take(&mut self.progress.replaced[kind]);
            let added = std::mem::take(&mut self.progress.added[kind]);
            if !replaced.is_empty() || !added.is_empty() {
                let vars = Arc::make_mut(vars);
                vars.retain(|name, _| !added.contains(name));
                vars.extend(replaced);
                changes.clear();
            }
        }
    }

    /// Stores the changes of a task, and records them for the other hosts of a `run_once` task.
    pub fn apply(&mut self, changes: TaskChanges) {
        if !changes.facts.is_empty() {
            add_facts(Arc::make_mut(&mut self.facts), changes.facts.clone());
        }
        if !changes.included.is_empty() {
            Arc::make_mut(&mut self.included).extend(changes.included.clone());
        }
        if !changes.set.is_empty() {
            Arc::make_mut(&mut self.set).extend(changes.set.clone());
        }
        self.notifications.extend(changes.notifications.clone());
        let own = &mut self.changes;
        add_facts(&mut own.facts, changes.facts);
        own.included.extend(changes.included);
        own.set.extend(changes.set);
        own.notifications.extend(changes.notifications);
    }
}
