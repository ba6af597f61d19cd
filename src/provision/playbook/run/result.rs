//! Evaluates the result of a module: `changed_when`, `failed_when`, and the facts in it.

use super::TaskChanges;
use super::facts::{GATHERED, fact_vars};
use super::interpreter::Interpreter;
use crate::Task;
use crate::template::{EvalError, Layer, Scope, is_truthy};
use serde_json::{Map, Value};
use std::sync::Arc;

type Fields = Map<String, Value>;

impl Interpreter<'_> {
    /// Applies `changed_when` and `failed_when` to a result, and stores its facts.
    pub(super) fn evaluate_result(
        &mut self,
        task: &Task,
        scope: &Arc<Scope>,
        mut result: Fields,
    ) -> Result<Fields, EvalError> {
        // The host may have used random numbers to render the module's arguments, while the
        // operator's machine may have skipped that step. Reseed, so that both machines use the same
        // random numbers from here on.
        self.restart_random(scope);
        let is_failed = result.get("failed").map_or_else(
            || result.get("rc").and_then(Value::as_i64).is_some_and(|code| code != 0),
            is_truthy,
        );
        result.insert("failed".into(), is_failed.into());
        result.entry("changed").or_insert(false.into());
        if result.get("skipped").is_some_and(is_truthy) {
            return Ok(result);
        }
        // The conditions read facts from the state. Other variables are stored only if the task succeeds.
        let mut changes = changes_in(task, &result);
        let facts = std::mem::take(&mut changes.facts);
        self.segment.state.apply_provisionally(TaskChanges { facts, ..TaskChanges::default() });
        if let Some(condition) = &task.changed_when {
            match self.result_condition(task, scope, &mut result, "changed_when", condition)? {
                Some(is_changed) => drop(result.insert("changed".into(), is_changed.into())),
                None => return Ok(result),
            }
        }
        if let Some(condition) = &task.failed_when
            && let Some(is_failed) =
                self.result_condition(task, scope, &mut result, "failed_when", condition)?
        {
            result.insert("failed".into(), is_failed.into());
            result.insert("failed_when_result".into(), is_failed.into());
        }
        if !result.get("failed").is_some_and(is_truthy) {
            self.segment.state.apply_provisionally(changes);
        }
        Ok(result)
    }

    /// Evaluates a condition such as `failed_when`. If the condition cannot be evaluated, marks
    /// `result` as failed, stores the cause in it, and returns `None`.
    pub(super) fn result_condition(
        &self,
        task: &Task,
        scope: &Arc<Scope>,
        result: &mut Fields,
        name: &str,
        condition: &Value,
    ) -> Result<Option<bool>, EvalError> {
        match self.result_scope(task, scope, result).holds(condition) {
            Ok(holds) => Ok(Some(holds)),
            Err(error @ (EvalError::Unanswered(_) | EvalError::Unreachable(_))) => Err(error),
            Err(error) => {
                let cause = error.to_string();
                result.insert("failed".into(), true.into());
                result.insert(format!("{name}_result"), cause.clone().into());
                result.insert("msg".into(), cause.into());
                Ok(None)
            }
        }
    }

    /// The scope for `changed_when`, `failed_when` and `until`. It adds the variables that the task
    /// sets, and the one that it registers.
    pub(super) fn result_scope(
        &self,
        task: &Task,
        scope: &Arc<Scope>,
        result: &Fields,
    ) -> Arc<Scope> {
        let mut scope = Arc::clone(scope);
        let mut own = Fields::new();
        if let Some(Value::Object(facts)) = result.get("ansible_facts") {
            match task.action.name() {
                // These variables can have templates.
                "include_vars" => {
                    scope = scope.with_layer(Layer::template(&Arc::new(facts.clone())))
                }
                "set_fact" => own.extend(facts.clone()),
                _ => {
                    // Take the values from the host's stored facts instead of the result: there,
                    // `ansible_facts` also contains earlier facts, and restricted facts have been
                    // removed.
                    let host_facts = &self.segment.state.facts;
                    let names = facts.keys().map(String::as_str).chain(["ansible_facts"]);
                    own.extend(
                        names.filter_map(|name| {
                            Some((name.to_owned(), host_facts.get(name)?.clone()))
                        }),
                    );
                }
            }
        }
        own.extend(task.register.iter().map(|name| (name.clone(), Value::Object(result.clone()))));
        if own.is_empty() { scope } else { scope.with(own) }
    }
}

/// The variables that the result of a task sets.
fn changes_in(task: &Task, result: &Fields) -> TaskChanges {
    let Some(Value::Object(facts)) = result.get("ansible_facts") else {
        return TaskChanges::default();
    };
    match task.action.name() {
        // `debug: var=ansible_facts` only shows them.
        "debug" => TaskChanges::default(),
        "include_vars" => TaskChanges { included: facts.clone(), ..TaskChanges::default() },
        "set_fact" => TaskChanges { set: facts.clone(), ..TaskChanges::default() },
        _ => {
            let mut facts = fact_vars(facts);
            if task.gathers_facts() {
                facts["ansible_facts"][GATHERED] = true.into();
            }
            TaskChanges { facts, ..TaskChanges::default() }
        }
    }
}
