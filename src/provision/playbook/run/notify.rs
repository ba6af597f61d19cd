//! Finds the handlers that a task notifies.

use super::TaskChanges;
use super::cursor::TaskPosition;
use super::interpreter::Interpreter;
use crate::template::{Scope, is_template, is_truthy};
use crate::{Dialect, SourceLocation, Task};
use mesoform_modules::text_of;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Interpreter<'_> {
    /// Stores which handlers a task notifies. As in Ansible, the names are rendered for each item
    /// of its loop that was not skipped, even if that item itself changed nothing.
    pub(super) fn notify(
        &mut self,
        task: &Task,
        scope: &Arc<Scope>,
        result: &Map<String, Value>,
    ) -> Result<(), String> {
        if task.notify.is_empty() {
            return Ok(());
        }
        let has_run = |result: &Value| !result.get("skipped").is_some_and(is_truthy);
        match self.scopes_of_items(task, scope, result, has_run) {
            Some(scopes) => scopes.iter().try_for_each(|scope| self.notify_for_item(task, scope)),
            None => self.notify_for_item(task, scope),
        }
    }

    /// An interrupted task may have changed the host, so its handlers count as pending while it runs.
    /// `scopes` are those of its items.
    pub(super) fn expect_notifications(
        &self,
        task: &Task,
        scopes: impl Iterator<Item = Arc<Scope>>,
    ) {
        if task.notify.is_empty() {
            return;
        }
        let has_templates = task.notify.iter().any(|name| is_template(&text_of(name)));
        let mut expected = BTreeSet::new();
        for scope in scopes.take(if has_templates { usize::MAX } else { 1 }) {
            for name in &task.notify {
                match scope.render(name).unwrap_or_else(|_| name.clone()) {
                    Value::Array(names) => expected.extend(names.iter().map(text_of)),
                    one => expected.extend([text_of(&one)]),
                }
            }
        }
        self.report_pending_handlers(expected);
    }

    /// Records the handlers that the message after Ctrl-C names: `names`, and those that are already notified.
    pub(super) fn report_pending_handlers(&self, mut names: BTreeSet<String>) {
        let (state, program) = (&self.segment.state, &self.segment.program);
        let name_of = |at: &usize| program.tasks.get(*program.handlers.get(*at)?)?.name.clone();
        names.extend(state.notifications.iter().cloned());
        names.extend(state.notified.iter().filter_map(name_of));
        self.hosts.set_pending_handlers(&self.segment.host, names.into_iter().collect());
    }

    /// In old playbooks, returns a warning if a task with `ignore_errors` has changed something and
    /// failed. Only Ansible 1.9 ran the handlers of such a task.
    pub(super) fn warning_about_failure(
        &self,
        task: &Task,
        result: &Map<String, Value>,
    ) -> Option<String> {
        let is_old = self.segment.program.dialect == Dialect::Legacy;
        let has_changed = result.get("changed").is_some_and(is_truthy);
        (is_old && has_changed && !task.notify.is_empty()).then(|| {
            let location = &task.location;
            format!(
                "{location}: the task has failed, so its handlers do not run; they did in Ansible 1.9"
            )
        })
    }

    fn notify_for_item(&mut self, task: &Task, scope: &Arc<Scope>) -> Result<(), String> {
        let mut notifications = BTreeSet::new();
        for name in &task.notify {
            let names = match scope.render(name).map_err(|error| error.to_string())? {
                Value::Array(names) => names,
                one => vec![one],
            };
            for name in names {
                let name = text_of(&name);
                let found = self.handlers(&name);
                if found.is_empty() && self.segment.common.requires_handlers {
                    return Err(format!(
                        "The requested handler '{name}' was not found in either the main handlers list nor in \
                         the listening handlers list"
                    ));
                }
                // Handlers that another handler notifies run before the next task. For ordinary
                // tasks, only the names are stored, and they are looked up when the handlers run.
                if self.segment.state.cursor.is_in_handlers() {
                    self.segment.state.notified.extend(found);
                } else {
                    notifications.insert(name);
                }
            }
        }
        self.segment.state.apply(TaskChanges { notifications, ..TaskChanges::default() });
        Ok(())
    }

    /// Resolves the pending notifications to handlers, and marks these handlers to run. Returns
    /// whether any handler is marked.
    pub(super) fn mark_notified_handlers(&mut self) -> bool {
        for name in std::mem::take(&mut self.segment.state.notifications) {
            let found = self.handlers(&name);
            self.segment.state.notified.extend(found);
        }
        !self.segment.state.notified.is_empty()
    }

    /// The handlers that a notification starts: one handler with this name, and all handlers that
    /// have the name in `listen`.
    fn handlers(&self, name: &str) -> Vec<usize> {
        let program = &self.segment.program;
        let (named_role, short) = match name.split_once(" : ") {
            Some((role, short)) => (Some(role), short),
            None => (None, name),
        };
        let mut named = Vec::new();
        // Each inclusion of a role adds its handlers again. Of the copies with the same name, only the last runs.
        let mut listening: BTreeMap<(&SourceLocation, Option<String>), usize> = BTreeMap::new();
        let is_own = |at: usize| self.segment.state.cursor.params_of_handler(at).is_some();
        let all = program.handlers.iter().enumerate();
        let included: BTreeSet<_> = all.clone().filter(|it| is_own(it.0)).map(|it| it.1).collect();
        // The host's own copies of a handler hide those of other hosts.
        for (at, id) in all.filter(|(at, id)| is_own(*at) || !included.contains(id)) {
            let Some(handler) = program.tasks.get(*id) else { continue };
            let role = handler.role.and_then(|role| program.roles.get(role));
            let is_of_role = named_role.is_none_or(|name| {
                role.is_some_and(|role| name == role.name || name == role.short_name())
            });
            let title =
                handler.name.as_ref().map(|title| self.render_handler_name(at, &json!(title)));
            if is_of_role && (title.as_deref() == Some(short) || title.as_deref() == Some(name)) {
                if program.dialect == Dialect::Modern {
                    named.retain(|earlier: &usize| program.handlers[*earlier] != *id);
                }
                named.push(at);
            }
            let is_topic = |topic: &Value| {
                // Current versions of Ansible do not render topics.
                let topic = match program.dialect {
                    Dialect::Legacy => self.render_handler_name(at, topic),
                    Dialect::Modern => text_of(topic),
                };
                topic == name || (is_of_role && topic == short)
            };
            if handler.listen.iter().any(is_topic) {
                listening.insert((&handler.location, title), at);
            }
        }
        program.select_handler(&named).into_iter().chain(listening.into_values()).collect()
    }

    /// Renders a handler's name or `listen` topic with the handler's own variables.
    fn render_handler_name(&self, index: usize, title: &Value) -> String {
        let text = text_of(title);
        let task = self.segment.program.handlers[index];
        let Some(handler) = self.segment.program.tasks.get(task).filter(|_| is_template(&text))
        else {
            return text;
        };
        let params = self.segment.state.cursor.params_of_handler(index).unwrap_or_default();
        let at =
            TaskPosition { task, position: Vec::new(), params: params.to_vec(), is_handler: true };
        self.scope(handler, &at).render(title).map_or(text, |title| text_of(&title))
    }
}
