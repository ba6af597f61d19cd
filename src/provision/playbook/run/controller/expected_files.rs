//! Prefetches the files of `copy` and `template` tasks, since each request for a file makes the host wait.

use super::Controller;
use crate::run::{Answer, Answers, ControllerRequest, FileKind, tasks_in_order};
use crate::template::{Scope, TaskContext, is_template};
use crate::{Action, Program, Task};
use mesoform_modules::text_of;
use serde_json::{Map, Value};

/// Maximum bytes of prefetched files for all hosts together. Each host has a copy.
const MAX_SIZE: usize = 16 * 1024 * 1024;
/// Maximum bytes of prefetched files per host. They are resent whenever the host resumes the play.
const MAX_SIZE_PER_HOST: usize = 128 * 1024;

impl Controller<'_> {
    /// Reads the small files of unconditional tasks into a cache for each host. Stops at the first task that may change
    /// files of the operator's machine, since later tasks must read the changed files.
    pub fn prefetch_files(&self, host_count: usize) -> Answers {
        let (program, answers) = (self.program(), Answers::default());
        let mut handlers = program.handlers.iter().filter_map(|task| program.tasks.get(*task));
        // Handlers and lookups can run at any point of the play. If they may change files, prefetch
        // nothing.
        if handlers.any(|task| files_may_change_during(task)) || runs_commands(&program) {
            return answers;
        }
        let mut remaining_bytes = MAX_SIZE_PER_HOST.min(MAX_SIZE / host_count.max(1));
        for number in tasks_in_order(&program) {
            let Some(task) = program.tasks.get(number).filter(|task| task.is_selected) else {
                continue;
            };
            if files_may_change_during(task) {
                break;
            }
            for (kind, name) in static_files_of(task, &program) {
                if let Some(answer) = self.small_file(number, kind, &name, remaining_bytes) {
                    remaining_bytes -= answer.size();
                    answers.add(ControllerRequest::File { task: number, kind, name }, answer);
                }
            }
        }
        answers
    }

    /// Reads a file. Returns `None` if it is missing, a folder, or larger than `limit` bytes.
    fn small_file(&self, task: usize, kind: FileKind, name: &str, limit: usize) -> Option<Answer> {
        let folder = if kind == FileKind::Template { "templates" } else { "files" };
        let found = self.local().find_path(task, folder, name).ok()?.metadata().ok()?;
        if !found.is_file() || found.len() > u64::try_from(limit).ok()? {
            return None;
        }
        // The file may have grown in the meantime.
        self.local().read_files(task, kind, name).ok().filter(|answer| answer.size() <= limit)
    }
}

/// Whether files of the operator's machine may change while the task runs: by the task itself, by tasks that it
/// includes, or by the operator during a `pause`.
fn files_may_change_during(task: &Task) -> bool {
    let is_remote = |name: &Value| matches!(text_of(name).as_str(), "ssh" | "smart");
    matches!(task.action.name(), "fetch" | "include_role" | "include_tasks" | "pause")
        || matches!(task.action, Action::Plugin(_))
        || task.settings.contains_key("delegate_to")
        || task.settings.get("connection").is_some_and(|name| !is_remote(name))
        || task.vars.iter().any(|vars| vars.contains_key("ansible_connection"))
}

/// Whether lookups may run commands on the operator's machine.
fn runs_commands(program: &Program) -> bool {
    let is_in = |text: &str, lookup: &str| {
        text.match_indices(lookup).any(|(start, _)| {
            // Match the whole quoted name, also with a prefix as in `ansible.builtin.pipe`. In
            // JSON, a backslash may precede the closing quote.
            text[..start].ends_with(['\'', '"', '.'])
                && text[start + lookup.len()..].starts_with(['\'', '"', '\\'])
        })
    };
    serde_json::to_string(program).is_ok_and(|text| is_in(&text, "lines") || is_in(&text, "pipe"))
}

/// The source files of an unconditional `copy` or `template` task, if their names depend on nothing
/// but the items of its loop.
fn static_files_of(task: &Task, program: &Program) -> Vec<(FileKind, String)> {
    let kind = match task.action.name() {
        "template" => FileKind::Template,
        "copy" if !["content", "remote_src"].iter().any(|arg| task.args.contains_key(*arg)) => {
            FileKind::File
        }
        _ => return Vec::new(),
    };
    let Some(source) = task.args.get("src").filter(|_| task.when.is_empty()) else {
        return Vec::new();
    };
    let Some(loop_spec) = &task.loop_spec else {
        let name = text_of(source);
        return if is_template(&name) { Vec::new() } else { vec![(kind, name)] };
    };
    let Value::Array(items) = &loop_spec.items else { return Vec::new() };
    let flat = |item: &Value| match (&loop_spec.lookup, item) {
        // `with_items` flattens nested lists.
        (Some(_), Value::Array(items)) => items.clone(),
        _ => vec![item.clone()],
    };
    let is_constant = |item: &Value| !is_template(&item.to_string());
    let items = items.iter().flat_map(flat).filter(is_constant);
    let variable = loop_spec.control.loop_var.as_deref().unwrap_or("item");
    let name = |item: Value| {
        let vars = Map::from_iter([(variable.to_owned(), item)]);
        let context = TaskContext { dialect: program.dialect, ..TaskContext::default() };
        let scope = Scope::new(Vec::new(), context).with(vars);
        Some((kind, text_of(&scope.render(source).ok()?)))
    };
    match loop_spec.lookup.as_deref() {
        None | Some("items") => items.filter_map(name).collect(),
        Some(_) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::runs_commands;
    use crate::Program;
    use serde_json::{Map, Value};
    use std::sync::Arc;

    #[test]
    fn lookups_that_run_commands_are_found() {
        for (text, expected) in [
            ("{{ lookup('lines', 'make') }}", true),
            ("{{ q(\"ansible.builtin.pipe\", 'make') }}", true),
            // A loop `with_lines` stores this lookup name.
            ("lines", true),
            ("{{ result['stdout_lines'] }}", false),
        ] {
            let vars = Arc::new(Map::from_iter([("x".to_owned(), Value::from(text))]));
            assert_eq!(runs_commands(&Program { vars, ..Program::default() }), expected, "{text}");
        }
    }
}
