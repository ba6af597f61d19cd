//! Runs the module or action of a task.
//!
//! - `module`: modules, with their files.
//! - `named_module`: tasks whose module is the value of a variable.
//! - `packages`: runs a loop over a package module as one call of the package manager.
//! - `plugin`: action plugins.
//! - `python`: modules that run in Python.
//! - `routing`: the machine on which a module runs.
//! - `user`: the user of a task, and how to become this user.
//! - `template`, `include`, `fetch`: read or write files on the operator's machine.

mod fetch;
mod include;
mod module;
mod named_module;
mod packages;
mod plugin;
mod python;
mod routing;
mod template;
mod user;

pub(super) use include::INCLUDE_ERROR;

use super::argument_spec::validate;
use super::cursor::TaskPosition;
use super::facts::fact_vars;
use super::interpreter::Interpreter;
use super::task::failed;
use super::{Answer, ControllerRequest, TaskChanges};
use crate::load::VARIABLE_PARAMS;
use crate::model::ACTIONS;
use crate::template::{
    EvalError, OMIT, Scope, is_name_or_number, is_template, is_truthy, type_name,
};
use crate::words::{RAW, unquote};
use crate::{Action, Dialect, Task};
use mesoform_modules::{Call, to_integer};
use mesoform_value::stored::is_tagged;
use serde_json::{Map, Value, json};
use std::sync::Arc;

/// Actions that include files. The interpreter implements them in addition to [`ACTIONS`].
const INCLUDE_ACTIONS: &[&str] = &["include_role", "include_tasks", "vars_files"];

type Fields = Map<String, Value>;
type Result<T> = std::result::Result<T, EvalError>;

impl Interpreter<'_> {
    /// Runs the module or action once, and returns its result before `changed_when` and `failed_when`.
    pub(super) fn run_action(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<Fields> {
        if let Some(task) = self.with_named_module(task, at, scope)? {
            return self.run_action(&task, at, scope);
        }
        if let Action::Plugin(name) = &task.action {
            return self.run_plugin(name, task, at, scope);
        }
        let name = task.action.name();
        let is_action = ACTIONS.contains(&name) || INCLUDE_ACTIONS.contains(&name);
        if !is_action || matches!(task.action, Action::Custom(_)) {
            return self.run_module(task, at, scope);
        }
        // The arguments of these actions are conditions and names of variables, which are not rendered here.
        match name {
            "assert" => return assert(task, scope),
            "debug" => return self.debug(task, scope),
            _ => {}
        }
        let args = arguments(task, scope)?;
        match name {
            "fail" => {
                let mut result = failed("Failed as requested from task".to_owned());
                result.extend(args.get("msg").map(|message| ("msg".to_owned(), message.clone())));
                Ok(result)
            }
            "set_fact" => {
                // As in Ansible, `cacheable` variables are also stored as facts.
                let are_facts = is_set(&args, "cacheable");
                let vars = set_fact(args, scope.context.dialect)?;
                for (name, value) in &vars {
                    let texts = task.args.get(name).and_then(Value::as_str).zip(value.as_str());
                    let is_false = value
                        .as_str()
                        .is_some_and(|word| matches!(&*word.to_lowercase(), "false" | "no"));
                    if is_false
                        || texts
                            .and_then(|(template, text)| mesoform_jinja::converted(template, text))
                            .is_some()
                    {
                        scope.context.answers.note_converted_text(name);
                    }
                }
                match self.delegate_host(task, scope)? {
                    Some(host) if task.flag(scope, "delegate_facts")? => {
                        let args = json!({ "host": host, "vars": vars, "are_facts": are_facts });
                        self.request_global_action("set_fact", fields(args))
                    }
                    _ => {
                        if are_facts {
                            let facts = fact_vars(&vars);
                            let changes = TaskChanges { facts, ..Default::default() };
                            self.segment.state.apply_provisionally(changes);
                        }
                        Ok(fields(json!({ "changed": false, "ansible_facts": vars })))
                    }
                }
            }
            "validate_argument_spec" => validate(args, scope),
            "include_vars" => self.include_vars(at, scope, args),
            "vars_files" => self.read_vars_files(at, scope),
            "include_tasks" | "include_role" => self.include(task, at, scope, args),
            "add_host" if args.contains_key(RAW) && scope.context.dialect == Dialect::Modern => {
                Ok(failed("add_host takes key=value, such as name=web1".to_owned()))
            }
            "add_host" | "group_by" | "pause" => self.request_global_action(name, args),
            "fetch" => self.fetch(task, at, scope, args),
            "reboot" | "wait_for_connection" => self.reboot_or_wait(task, at, scope, args),
            // `set_stats` does nothing. Ansible does not show its values by default, either.
            _ => Ok(fields(json!({ "changed": false }))),
        }
    }

    /// Returns the cached answer to a request to the operator's machine. If there is none, the task
    /// stops, and is evaluated again once the answer is available.
    fn answer(&self, request: ControllerRequest) -> Result<Answer> {
        match self.segment.answers.get(&request) {
            Some(Answer::Failed(cause)) => Err(EvalError::Failed(cause)),
            Some(Answer::Unreachable(cause)) => Err(EvalError::Unreachable(cause)),
            Some(answer) => Ok(answer),
            None => Err(EvalError::Unanswered(Box::new(request))),
        }
    }

    /// Requests an action that concerns other hosts or the whole run, such as `add_host`.
    pub(super) fn request_global_action(&self, action: &str, args: Fields) -> Result<Fields> {
        self.action_result(ControllerRequest::GlobalAction { action: action.to_owned(), args })
    }

    /// Requests an action from the operator's machine, and returns the answer as the task's result.
    fn action_result(&self, request: ControllerRequest) -> Result<Fields> {
        match self.answer(request)? {
            Answer::Value(Value::Object(result)) => Ok(result),
            other => Ok(unexpected(&other)),
        }
    }

    /// `reboot` and `wait_for_connection`: the operator's machine connects to the host again.
    fn reboot_or_wait(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        arguments: Fields,
    ) -> Result<Fields> {
        let module = task.action.name().to_owned();
        if self.is_check(task, scope)? {
            return Ok(fields(match module.as_str() {
                "reboot" => json!({ "changed": true, "elapsed": 0, "rebooted": true }),
                _ => json!({ "changed": false, "skipped": true }),
            }));
        }
        let call = Call { module, arguments, ..Call::default() };
        self.call_from_operator(task, at, scope, call)
    }

    /// Whether the task runs in check mode.
    fn is_check(&self, task: &Task, scope: &Arc<Scope>) -> Result<bool> {
        Ok(task.optional_flag(scope, "check_mode")?.unwrap_or(self.segment.common.check))
    }

    fn debug(&mut self, task: &Task, scope: &Arc<Scope>) -> Result<Fields> {
        if i64::from(self.segment.common.verbosity) < min_verbosity(task, scope)? {
            return Ok(fields(json!({
                "changed": false, "skipped": true, "skipped_reason": "Verbosity threshold not met.",
            })));
        }
        if let Some(var) = task.args.get("var") {
            let (name, value) = variable(var, scope)?;
            return Ok(Map::from_iter([("changed".to_owned(), json!(false)), (name, value)]));
        }
        let message =
            arguments(task, scope)?.remove("msg").unwrap_or_else(|| json!("Hello world!"));
        Ok(fields(json!({ "changed": false, "msg": message })))
    }
}

/// The argument `verbosity` of `debug`, which can be a numeric string.
fn min_verbosity(task: &Task, scope: &Arc<Scope>) -> Result<i64> {
    let Some(value) = task.args.get("verbosity") else { return Ok(0) };
    let value = scope.render(value)?;
    if value.is_null() || value == OMIT {
        return Ok(0);
    }
    to_integer(&value)
        .ok_or_else(|| EvalError::Failed(format!("verbosity must be a whole number, not {value}")))
}

/// The name and value that `debug: var=…` shows.
fn variable(var: &Value, scope: &Arc<Scope>) -> Result<(String, Value)> {
    let or_undefined = |value: Result<Value>| match value {
        Err(EvalError::Undefined(_)) => Ok(json!("VARIABLE IS NOT DEFINED!")),
        other => other,
    };
    match var {
        Value::String(text) if !is_template(text) => {
            Ok((text.clone(), or_undefined(scope.expression(text))?))
        }
        _ => match or_undefined(scope.render(var))? {
            // The rendered text may come from an untrusted host, so it is evaluated as an
            // expression only if it is a plain name or number.
            Value::String(name) if is_name_or_number(&name) => {
                let value = or_undefined(scope.expression(&name))?;
                Ok((name, value))
            }
            Value::String(text) if !is_tagged(&text) => Ok((text.clone(), text.into())),
            other => Ok((format!("<class '{}'>", type_name(&other)), other)),
        },
    }
}

/// The arguments with their templates rendered.
fn arguments(task: &Task, scope: &Arc<Scope>) -> Result<Fields> {
    // Unlike other keys, the names of arguments can have templates, as in `set_fact`.
    let name = |name: &String| match is_template(name) {
        true => scope.render(&json!(name)).map(|name| mesoform_modules::text_of(&name)),
        false => Ok(name.clone()),
    };
    let written = task.args.iter().map(|(key, value)| Ok((name(key)?, value.clone())));
    let mut args =
        match scope.with_separate_lookups().render(&written.collect::<Result<Value>>()?)? {
            Value::Object(args) => args,
            _ => Fields::new(),
        };
    // Each value in `VARIABLE_PARAMS` is a whole mapping of arguments. The task's own mapping comes
    // first, followed by the mappings from `module_defaults`.
    let more = match args.remove(VARIABLE_PARAMS) {
        Some(Value::Array(more)) => more,
        Some(one) => vec![one],
        None => Vec::new(),
    };
    for values in more {
        let Value::Object(values) = values else {
            return Err(EvalError::Failed(format!("the arguments are not a mapping: {values}")));
        };
        for (name, value) in values {
            args.entry(name).or_insert(value);
        }
    }
    Ok(args)
}

fn assert(task: &Task, scope: &Arc<Scope>) -> Result<Fields> {
    let text = |names: &[&str]| -> Result<Option<Value>> {
        names
            .iter()
            .find_map(|name| task.args.get(*name))
            .map(|value| scope.render(value))
            .transpose()
    };
    // Conditions can come from a variable of the playbook, but not from a host.
    let of_variable = |value: &Value| scope.playbook_variable(value.as_str()?);
    let whole = task.args.get(VARIABLE_PARAMS).and_then(|all| all.get(0)).and_then(of_variable);
    let that = task.args.get("that").or_else(|| task.args.get(RAW)).or_else(|| whole?.get("that"));
    let Some(that) = that.map(|that| of_variable(that).filter(|it| it.is_array()).unwrap_or(that))
    else {
        return Ok(failed("conditional required in \"that\" string".to_owned()));
    };
    match scope.first_false_condition(that)? {
        None => {
            let message = text(&["success_msg"])?.unwrap_or_else(|| json!("All assertions passed"));
            Ok(fields(json!({ "changed": false, "msg": message })))
        }
        Some(condition) => {
            let message = text(&["fail_msg", "msg"])?.unwrap_or_else(|| json!("Assertion failed"));
            Ok(fields(json!({
                "changed": false, "failed": true, "assertion": condition, "evaluated_to": false, "msg": message,
            })))
        }
    }
}

/// The variables of `set_fact`.
fn set_fact(mut args: Fields, dialect: Dialect) -> Result<Fields> {
    args.remove("cacheable");
    let is_valid = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
            && !["False", "None", "True", "false", "none", "not", "true"].contains(&name)
    };
    if let Some(name) = args.keys().find(|name| dialect == Dialect::Modern && !is_valid(name)) {
        return Err(EvalError::Failed(format!(
            "Invalid variable name '{name}': use letters, digits and underscores, and start with no digit"
        )));
    }
    if dialect == Dialect::Legacy {
        // Old versions read these words as booleans.
        for value in args.values_mut() {
            if let Value::String(word) = value {
                match word.to_lowercase().as_str() {
                    "yes" | "true" => *value = true.into(),
                    "no" | "false" => *value = false.into(),
                    _ => {}
                }
            }
        }
    }
    Ok(args)
}

fn fields(value: Value) -> Fields {
    match value {
        Value::Object(fields) => fields,
        _ => Fields::new(),
    }
}

fn to_bool(value: &Value) -> bool {
    mesoform_modules::to_bool(value).unwrap_or_else(|| is_truthy(value))
}

fn is_set(args: &Fields, name: &str) -> bool {
    args.get(name).is_some_and(to_bool)
}

fn unexpected(answer: &Answer) -> Fields {
    let shown: String = format!("{answer:?}").chars().take(60).collect();
    failed(format!("unexpected answer of the operator's machine: {}", unquote(&shown)))
}
