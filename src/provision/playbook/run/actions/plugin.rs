//! Tasks with an action plugin.
//!
//! A step that needs a request ends the evaluation of the task, as any request does. The plugin waits in the host's
//! `Answers`, and the next evaluation continues at the same step.

use super::module::environment;
use super::{Fields, Result, arguments, fields};
use crate::load::short_name;
use crate::python::{ActionStep, ModuleKind, ModuleStep};
use crate::run::cursor::TaskPosition;
use crate::run::interpreter::{Interpreter, has_no_log};
use crate::run::{Answer, ConnectionKeywords, ControllerRequest};
use crate::template::{EvalError, Scope, unsafe_value};
use crate::{Action, Task};
use mesoform_inventory::LOCALHOST;
use mesoform_modules::lacking_arguments;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Variables that no layer needs to hold.
const COMPUTED_VARIABLES: &[&str] = &[
    "ansible_connection",
    "ansible_host",
    "ansible_play_batch",
    "ansible_play_hosts",
    "ansible_search_path",
    "play_hosts",
];

impl Interpreter<'_> {
    pub(super) fn run_plugin(
        &mut self,
        name: &str,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<Fields> {
        let answers = Arc::clone(&self.segment.answers);
        let no_python = || EvalError::Failed(format!("the action plugin '{name}' cannot run here"));
        let python = answers.python().ok_or_else(no_python)?;
        let failed =
            |cause| EvalError::Failed(format!("the action plugin '{name}' failed: {cause}"));
        // The plugin may change files of the operator's machine.
        answers.mark_outdated();
        loop {
            let next = match answers.running_action() {
                None => {
                    let timeout = seconds(task, scope, "timeout")?.filter(|limit| *limit > 0);
                    let call = self.describe_task(name, task, scope)?;
                    python.start_action(name, call, timeout.map(Duration::from_secs))
                }
                Some(action) => {
                    let outcome = match &action.step {
                        ActionStep::Module(step) => self.run_step(step, task, at, scope),
                        ActionStep::HostVars(host) => self.layers_of_host(host, scope),
                        ActionStep::Done(result) => {
                            return self.finish(result.clone(), task, scope);
                        }
                    };
                    let outcome = match outcome {
                        Err(EvalError::Failed(cause) | EvalError::Undefined(cause)) => Err(cause),
                        other => Ok(other?),
                    };
                    python.continue_action(&action, outcome)
                }
            };
            answers.start_step(next.map_err(failed)?);
        }
    }

    /// Whether the task is a `synchronize` that the built-in module cannot do. It only copies from the operator's machine
    /// to the task's host.
    pub(super) fn needs_rsync(
        &self,
        task: &Task,
        scope: &Arc<Scope>,
        args: &Fields,
    ) -> Result<bool> {
        if !matches!(&task.action, Action::Module(name) if name == "synchronize") {
            return Ok(false);
        }
        let is_same_machine = |host: &String| {
            self.segment.common.is_local
                && (*host == self.segment.host || LOCALHOST.contains(&host.as_str()))
        };
        let module = mesoform_modules::find("synchronize");
        Ok(module.is_some_and(|module| !lacking_arguments(module, args).is_empty())
            || args.get("mode").is_some_and(|mode| mode == "pull")
            || task.text_keyword(scope, "delegate_to")?.is_some_and(|host| !is_same_machine(&host)))
    }

    /// The argument `call` of `run` in `actions.py`.
    fn describe_task(&self, name: &str, task: &Task, scope: &Arc<Scope>) -> Result<Value> {
        let (mut templates, mut data) = (Fields::new(), Fields::new());
        for name in COMPUTED_VARIABLES.iter().filter(|name| scope.raw(name).is_none()) {
            data.insert((*name).to_owned(), scope.value(name)?);
        }
        for name in scope.names() {
            let Some((value, is_template)) = scope.raw(name) else { continue };
            let layer = if is_template { &mut templates } else { &mut data };
            layer.insert(name.clone(), value.clone());
        }
        data.insert("ansible_version".to_owned(), scope.value("ansible_version")?);
        let (common, login) = (&self.segment.common, ConnectionKeywords::of(task, scope)?);
        let elevation = self.become_options(task, scope)?;
        let keywords = json!({
            "name": task.name.as_deref().unwrap_or_default(),
            "async_val": seconds(task, scope, "async")?.unwrap_or(0),
            "become": elevation.is_on,
            "become_method": elevation.method,
            "become_user": elevation.user,
            "check_mode": self.is_check(task, scope)?,
            "connection": login.connection,
            "delegate_facts": task.flag(scope, "delegate_facts")?,
            "delegate_to": task.text_keyword(scope, "delegate_to")?,
            "diff": task.optional_flag(scope, "diff")?.unwrap_or(common.diff),
            "environment": [BTreeMap::from_iter(environment(task, scope)?)],
            "ignore_errors": task.flag(scope, "ignore_errors")?,
            "no_log": has_no_log(task, scope),
            "notify": task.notify,
            "port": login.port,
            "register": task.register,
            "remote_user": login.remote_user,
            "run_once": task.flag(scope, "run_once")?,
            "tags": task.tags,
        });
        Ok(json!({
            "action": name,
            "args": arguments(task, scope)?,
            "written_args": task.args,
            "keywords": keywords,
            "layers": [[templates, true], [data, false]],
            "collections": self.segment.program.collections,
            "is_local": login.target(&self.segment.host, scope, common.is_local)?.is_local,
            "location": task.location.to_string(),
            "verbosity": common.verbosity,
        }))
    }

    /// Runs a module for the plugin, as a task with that module would. Nothing in `step` is rendered.
    fn run_step(
        &mut self,
        step: &ModuleStep,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<Value> {
        let mut task = task.clone();
        task.action_as_written.clone_from(&step.name);
        task.action = match step.kind {
            ModuleKind::Any if mesoform_modules::find(&step.name).is_some() => {
                Action::Module(short_name(&step.name))
            }
            ModuleKind::Any | ModuleKind::Python => Action::Python(step.name.clone()),
            ModuleKind::Custom => Action::Custom(step.name.clone()),
        };
        task.settings.retain(|keyword, _| match keyword.as_str() {
            "async" => step.is_async,
            "delegate_to" => !step.is_local,
            keyword => keyword != "delegate_facts",
        });
        task.settings.extend(fields(json!({ "check_mode": step.check, "diff": step.diff })));
        task.environment = vec![json!("{{ environment }}")];
        let mut vars = step.variables.clone();
        vars.insert("environment".to_owned(), json!(step.environment));
        // The host of `delegate_to` sees the parameters, and not the scope.
        let mut at = at.clone();
        at.params.push(Arc::new(fields(unsafe_value(step.variables.clone().into()))));
        let (args, lists_packages) = (step.args.clone(), false);
        self.run_module_with(&task, &at, &scope.with(vars), args, lists_packages).map(Value::Object)
    }

    fn layers_of_host(&self, host: &str, scope: &Arc<Scope>) -> Result<Value> {
        if host == self.segment.host {
            let layers = scope.context.own_vars.iter();
            return Ok(layers.map(|layer| json!([layer.vars, layer.is_template])).collect());
        }
        Ok(match self.answer(ControllerRequest::HostVars { host: host.to_owned() })? {
            Answer::HostVars(layers) => json!(layers),
            _ => Value::Null,
        })
    }

    /// Turns the plugin's result into that of the task.
    fn finish(&self, mut result: Fields, task: &Task, scope: &Arc<Scope>) -> Result<Fields> {
        if let Some(host) = self.delegate_host(task, scope)? {
            if task.flag(scope, "delegate_facts")?
                && let Some(facts) = result.shift_remove("ansible_facts")
            {
                let args = fields(json!({ "host": host, "facts": facts }));
                self.request_global_action("add_facts", args)?;
            }
            let delegated = json!({ "ansible_delegated_host": host });
            result.insert("_ansible_delegated_vars".to_owned(), delegated);
        }
        // The variables of an action with this name are stored as templates.
        if task.action.name() == "include_vars"
            && let Some(facts) = result.get_mut("ansible_facts")
        {
            *facts = unsafe_value(facts.take());
        }
        Ok(result)
    }
}

fn seconds(task: &Task, scope: &Arc<Scope>, keyword: &str) -> Result<Option<u64>> {
    let number = task.text_keyword(scope, keyword)?.and_then(|text| text.trim().parse().ok());
    Ok(number.map(|seconds: f64| seconds as u64))
}
