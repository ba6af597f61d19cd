//! Loops: their items, the variables of each item, and the results of all items together.

use super::Report;
use super::cursor::TaskPosition;
use super::interpreter::{Interpreter, Stop, TaskResult, has_no_log};
use super::task::{failed, skipped, skipped_by, true_keywords};
use crate::model::inner_list_count;
use crate::template::{EvalError, Layer, OMIT, Scope, is_template, is_truthy};
use crate::{Dialect, Loop, Task};
use mesoform_modules::to_bool;
use serde_json::{Map, Value, json};
use std::sync::Arc;

type Result<T> = std::result::Result<T, EvalError>;

/// The result of rendering the item list of a loop.
enum LoopItems {
    Found(Vec<Value>),
    /// The list has undefined variables, but `when` skips the task. Contains the result of the task.
    Skipped(Map<String, Value>),
}

impl Interpreter<'_> {
    /// Runs a task once, or for each item of its loop.
    pub(super) fn run_items(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> std::result::Result<TaskResult, Stop> {
        let has_items = false;
        let Some(loop_spec) = &task.loop_spec else {
            self.expect_notifications(task, std::iter::once(Arc::clone(scope)));
            let result = self.run_item(task, at, scope)?;
            return Ok(self.task_result(task, result, has_items));
        };
        if self.segment.state.progress.items.is_none() {
            match self.loop_items(task, loop_spec, scope) {
                Ok(LoopItems::Found(items)) => {
                    let scope_of =
                        |(index, item)| scope.with(loop_vars(loop_spec, &items, index, item));
                    self.expect_notifications(task, items.iter().enumerate().map(scope_of));
                    self.segment.state.progress.items = Some(items);
                }
                Ok(LoopItems::Skipped(result)) => {
                    return Ok(self.task_result(task, result, has_items));
                }
                Err(EvalError::Unanswered(request)) => return Err(Stop::Ask(request)),
                Err(error) => {
                    let keywords = true_keywords(task, scope)?;
                    self.segment.state.progress.keywords.push(keywords);
                    return Ok(self.task_result(task, failed(error.to_string()), has_items));
                }
            }
        }
        let items = self.segment.state.progress.items.clone().unwrap_or_default();
        if items.is_empty() {
            let mut result = skipped("No items in the list");
            result.insert("skipped_reason".into(), "No items in the list".into());
            result.insert("results".into(), json!([]));
            return Ok(self.task_result(task, result, has_items));
        }
        // In old playbooks, a loop over a package module runs as one call. This stores the result
        // of each item in `progress.packages`.
        self.change_packages(task, at, loop_spec, &items, scope)?;
        while let Some(item) = items.get(self.segment.state.progress.results.len()) {
            self.send_items_early(task, at, loop_spec, &items, scope)?;
            let index = self.segment.state.progress.results.len();
            let progress = &mut self.segment.state.progress;
            let packages = progress.packages.as_mut();
            if let Some(result) = packages.and_then(|results| results.get_mut(index)?.take()) {
                // `run_item` begins with this result instead of calling the module.
                progress.raw = Some(result);
            }
            let vars = loop_vars(loop_spec, &items, index, item);
            let mut item_vars = self.vars_of_earlier_items(task);
            item_vars.extend(vars.clone());
            let included = Arc::new(self.segment.state.changes.included.clone());
            let scope = scope.with_layer(Layer::template(&included)).with(item_vars);
            let mut result = self.run_item(task, at, &scope)?;
            result.extend(vars);
            self.report_item(task, at, &scope, loop_spec, item, result.clone());
            let is_unreachable = result.get("unreachable").is_some_and(is_truthy);
            let ends_loop = loop_spec.control.break_when.is_some()
                && result.get("break_when_result").is_some_and(is_truthy);
            self.segment.state.progress.results.push(result);
            if ends_loop || is_unreachable {
                break;
            }
            let is_last = index + 1 == items.len();
            if let Some(pause) = loop_spec.control.pause.as_ref().filter(|_| !is_last) {
                self.pause(scope.render(pause).ok().as_ref());
            }
        }
        self.item_results = None;
        let results = std::mem::take(&mut self.segment.state.progress.results);
        let has_items = true;
        Ok(self.task_result(task, loop_result(results), has_items))
    }

    /// The scopes of those items of a loop whose results match `is_wanted`. `None`: the task has run without a loop.
    pub(super) fn scopes_of_items(
        &self,
        task: &Task,
        scope: &Arc<Scope>,
        result: &Map<String, Value>,
        is_wanted: impl Fn(&Value) -> bool,
    ) -> Option<Vec<Arc<Scope>>> {
        let (loop_spec, items) =
            (task.loop_spec.as_ref()?, self.segment.state.progress.items.as_ref()?);
        let results = result.get("results").and_then(Value::as_array)?;
        let pairs = items.iter().zip(results).enumerate();
        let wanted = pairs.filter(|(_, (_, result))| is_wanted(result));
        let vars = wanted.map(|(index, (item, _))| loop_vars(loop_spec, items, index, item));
        Some(vars.map(|vars| scope.with(vars)).collect())
    }

    /// As in Ansible, a loop item sees the variables that earlier items have set with `set_fact`,
    /// and the last registered result. The variables of `include_vars` are not returned: the caller
    /// adds them as a separate layer, since they can contain templates.
    fn vars_of_earlier_items(&self, task: &Task) -> Map<String, Value> {
        let state = &self.segment.state;
        let has_run = |result: &&Map<String, Value>| !result.get("skipped").is_some_and(is_truthy);
        let last = |name| Some((name, state.progress.results.iter().rev().find(has_run)?));
        let registered = task.register.as_ref().and_then(last);
        let mut vars = state.changes.set.clone();
        vars.extend(registered.map(|(name, last)| (name.clone(), Value::Object(last.clone()))));
        vars
    }

    fn report_item(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        loop_spec: &Loop,
        item: &Value,
        result: Map<String, Value>,
    ) {
        // Included files are reported separately.
        let is_include = matches!(task.action.name(), "include_tasks" | "include_role");
        if is_include && result.contains_key("include") {
            return;
        }
        let label = label_of_item(task, &self.result_scope(task, scope, &result), loop_spec, item);
        let has_items = true;
        let TaskResult { status, result, .. } = self.task_result(task, result, has_items);
        let position = at.position.clone();
        let result = self.visible_result(task, scope, result);
        let is_shown = task.action.name() == "debug";
        (self.report)(Report::Item { position, status, label, result, is_shown });
    }

    fn loop_items(
        &mut self,
        task: &Task,
        loop_spec: &Loop,
        scope: &Arc<Scope>,
    ) -> Result<LoopItems> {
        // `run_task` has left a `loop_control` with errors as it is.
        task.with_loop_control(scope)?;
        let found = match &loop_spec.lookup {
            None => match scope.render(&loop_spec.items) {
                Ok(Value::Array(items)) => Ok(items),
                Ok(value) if value == OMIT => Err(omitted_items()),
                Ok(other) => Err(EvalError::Failed(format!(
                    "Invalid data passed to 'loop', it requires a list, got this instead: {other}"
                ))),
                Err(error) => Err(error),
            },
            Some(name) => self.look_up_items(name, &loop_spec.items, scope),
        };
        match found {
            Ok(items) => Ok(LoopItems::Found(items)),
            // Only old versions also pass over other errors, such as `with_dict` of the bare name of a missing variable.
            Err(error @ (EvalError::Undefined(_) | EvalError::Failed(_)))
                if matches!(error, EvalError::Undefined(_))
                    || scope.context.dialect == Dialect::Legacy =>
            {
                match scope.first_false_condition(&Value::Array(task.when.clone())) {
                    Ok(Some(condition)) => Ok(LoopItems::Skipped(skipped_by(condition))),
                    _ => Err(error),
                }
            }
            Err(error) => Err(error),
        }
    }

    /// The items of `with_NAME`.
    fn look_up_items(&self, name: &str, items: &Value, scope: &Arc<Scope>) -> Result<Vec<Value>> {
        // In old Ansible versions, a name without braces refers to a variable, if that variable
        // exists. The variable's value is not rendered again, since it may come from a host.
        let one = |item: &Value| match item {
            Value::String(text) if scope.context.dialect == Dialect::Legacy => {
                legacy_term(text, scope)
            }
            other => scope.render(other),
        };
        let terms = match items {
            // As in Ansible, names with undefined variables are passed over.
            _ if name.ends_with("first_found") && items.as_str().is_none_or(is_template) => {
                scope.render_defined(items)?
            }
            Value::Array(items) => {
                // Loops such as `with_nested` take several lists, and each can be a bare name.
                let list_count = inner_list_count(name);
                let item = |(at, item): (usize, &Value)| match at < list_count {
                    true => one(item),
                    false => scope.render(item),
                };
                Value::Array(items.iter().enumerate().map(item).collect::<Result<_>>()?)
            }
            other => one(other)?,
        };
        let terms = match terms {
            Value::Array(terms) => terms.into_iter().filter(|term| *term != OMIT).collect(),
            // A list that is `omit` is an error in current versions. In old versions, the loop has
            // one item, and arguments that use this item are left out.
            one if one == OMIT && scope.context.dialect == Dialect::Modern => {
                return Err(omitted_items());
            }
            one => vec![one],
        };
        scope.lookup(name, &terms)
    }
}

/// As in Ansible, `default(omit)` leaves out single items, but not the whole list.
fn omitted_items() -> EvalError {
    let cause = "the list of the loop is omitted; use default([]) for a loop without items";
    EvalError::Undefined(cause.to_owned())
}

/// The label of a loop item in the output.
pub(super) fn label_of_item(
    task: &Task,
    scope: &Arc<Scope>,
    loop_spec: &Loop,
    item: &Value,
) -> Value {
    if has_no_log(task, scope) {
        return json!("(censored due to no_log)");
    }
    let label = loop_spec.control.label.as_ref().and_then(|label| scope.render(label).ok());
    label.unwrap_or_else(|| item.clone())
}

/// The term of a lookup in old versions: the variable with this name or path, or the text with its templates rendered.
fn legacy_term(text: &str, scope: &Arc<Scope>) -> Result<Value> {
    let is_path = text.starts_with(|c: char| c.is_alphabetic() || c == '_')
        && text.chars().all(|c| c.is_alphanumeric() || "_.[]'\"".contains(c));
    let first = text.split(['.', '[']).next().unwrap_or_default();
    match is_path && scope.raw(first).is_some() {
        true => scope.expression(text),
        false => scope.render(&json!(text)),
    }
}

/// The variables of a loop item, such as `item`. They are also added to the item's result.
pub(super) fn loop_vars(
    loop_spec: &Loop,
    items: &[Value],
    index: usize,
    item: &Value,
) -> Map<String, Value> {
    let control = &loop_spec.control;
    let name = control.loop_var.clone().unwrap_or_else(|| "item".to_owned());
    let mut vars = Map::from_iter([
        (name.clone(), item.clone()),
        ("ansible_loop_var".to_owned(), json!(name)),
    ]);
    if let Some(name) = &control.index_var {
        vars.insert(name.clone(), json!(index));
        vars.insert("ansible_index_var".to_owned(), json!(name));
    }
    if to_bool(&control.extended) == Some(true) {
        let mut extended = json!({
            "index": index + 1,
            "index0": index,
            "first": index == 0,
            "last": index + 1 == items.len(),
            "length": items.len(),
            "revindex": items.len() - index,
            "revindex0": items.len() - index - 1,
        });
        if to_bool(&control.extended_allitems) != Some(false) {
            extended["allitems"] = json!(items);
        }
        if let Some(item) = index.checked_sub(1).and_then(|at| items.get(at)) {
            extended["previtem"] = item.clone();
        }
        if let Some(item) = items.get(index + 1) {
            extended["nextitem"] = item.clone();
        }
        vars.insert("ansible_loop".to_owned(), extended);
    }
    vars
}

/// The result of a loop.
fn loop_result(mut results: Vec<Map<String, Value>>) -> Map<String, Value> {
    // As in Ansible, the result of the loop has the warnings of its items.
    let warnings = results.iter_mut().filter_map(|result| result.shift_remove("warnings"));
    let warnings: Vec<Value> = warnings
        .flat_map(|warnings| match warnings {
            Value::Array(items) => items,
            one => vec![one],
        })
        .collect();
    let is = |name: &str| results.iter().any(|result| result.get(name).is_some_and(is_truthy));
    let are_skipped = results.iter().all(|result| result.get("skipped").is_some_and(is_truthy));
    let (is_changed, is_failed) = (is("changed"), is("failed"));
    let is_unreachable = is("unreachable");
    let message = if is_failed { "One or more items failed" } else { "All items completed" };
    let message = if are_skipped { "All items skipped" } else { message };
    let mut result = Map::new();
    result.insert("results".into(), results.into_iter().map(Value::Object).collect());
    result.insert("skipped".into(), are_skipped.into());
    result.insert("changed".into(), is_changed.into());
    result.insert("msg".into(), message.into());
    // As in Ansible, the loop's result omits `failed: false`, unlike the results of its items.
    if is_failed {
        result.insert("failed".into(), true.into());
    }
    if is_unreachable {
        result.insert("unreachable".into(), true.into());
    }
    if !warnings.is_empty() {
        result.insert("warnings".into(), warnings.into());
    }
    result
}
