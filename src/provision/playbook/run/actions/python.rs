//! Modules that run in Python: those that are not built in, and calls with arguments that a built-in module lacks.

use super::{Fields, Result};
use crate::python::{MissingModule, ModuleQuery, PackedModule};
use crate::run::ControllerRequest;
use crate::run::interpreter::{Interpreter, has_no_log};
use crate::template::{EvalError, Scope};
use crate::{Action, Task};
use mesoform_modules::{MISSING_PACKAGES, PythonCall, lacking_arguments, text_of};
use serde_json::{Map, Value, json};
use std::sync::Arc;

const INTERPRETER: &str = "ansible_python_interpreter";

impl Interpreter<'_> {
    /// What a call needs to run in Python. `None`: a built-in or custom module runs.
    pub(super) fn python_call(
        &self,
        task: &Task,
        scope: &Arc<Scope>,
        args: &Fields,
    ) -> Result<Option<PythonCall>> {
        let name = task.action.name();
        let built_in = mesoform_modules::find(name);
        let (query, reason) = match (&task.action, built_in) {
            (Action::Python(_), _) => {
                let query = ModuleQuery { name: name.to_owned(), ..ModuleQuery::default() };
                (query, format!("the module '{name}'"))
            }
            (Action::Module(_), Some(module)) => {
                let arguments = lacking_arguments(module, args);
                let Some(first) = arguments.keys().next() else { return Ok(None) };
                let reason = format!("the argument '{first}' of the module '{name}'");
                (ModuleQuery::for_arguments(name, &task.action_as_written, arguments), reason)
            }
            _ => return Ok(None),
        };
        let is_python = matches!(task.action, Action::Python(_));
        let answer = self.answer(ControllerRequest::PythonModule(query))?;
        let found: std::result::Result<PackedModule, MissingModule> =
            answer.into_typed().map_err(EvalError::Failed)?;
        let packed = match (found, built_in) {
            (Ok(packed), _) => packed,
            (Err(missing), Some(module)) if !is_python => {
                let errors = mesoform_modules::static_argument_errors(module, args);
                return Err(EvalError::Failed(missing.message_about_arguments(&errors.join("; "))));
            }
            (Err(missing), _) => return Err(EvalError::Failed(missing.message(name, None))),
        };
        let archives = self.segment.answers.get(&ControllerRequest::PythonArchives(Vec::new()));
        let archives = archives.map(|answer| answer.into_typed()).transpose();
        Ok(Some(PythonCall {
            interpreter: self.python_interpreter(task, scope, &packed)?,
            module: packed.module,
            archives: archives.map_err(EvalError::Failed)?.unwrap_or_default(),
            reason,
            no_log: has_no_log(task, scope),
            verbosity: self.segment.common.verbosity,
        }))
    }

    /// Passes on the result of a module, unless the host has asked for Python packages. The task is then evaluated again,
    /// and its call gets their archives.
    pub(super) fn unless_packages_are_missing(&self, mut result: Fields) -> Result<Fields> {
        crate::run::secrets::take(&mut result);
        let Some(Value::Array(digests)) = result.get(MISSING_PACKAGES) else { return Ok(result) };
        self.answer(ControllerRequest::PythonArchives(digests.iter().map(text_of).collect()))?;
        // The call already had the archives.
        Ok(result)
    }

    /// The Python for the host on which the module runs. `None`: the host searches for it.
    fn python_interpreter(
        &self,
        task: &Task,
        scope: &Arc<Scope>,
        packed: &PackedModule,
    ) -> Result<Option<String>> {
        let delegate = self.delegate_host(task, scope)?;
        let value = scope.raw(INTERPRETER).map(|(value, _)| value);
        let of_own_host =
            scope.context.own_vars.iter().find_map(|layer| layer.vars.get(INTERPRETER));
        let line = match &delegate {
            // The variables of the task and the play also apply to a delegated task, but not those of its own host.
            Some(host) if value == of_own_host => {
                let scope = scope.with(Map::from_iter([("delegate".to_owned(), json!(host))]));
                scope.expression(&format!("hostvars[delegate].{INTERPRETER} | default('')"))?
            }
            _ if value.is_some() => scope.value(INTERPRETER)?,
            _ => Value::Null,
        };
        let is_localhost = match &delegate {
            Some(host) => matches!(host.as_str(), "localhost" | "127.0.0.1" | "::1"),
            None => self.segment.common.is_local && self.segment.host == "localhost",
        };
        Ok(match text_of(&line) {
            line if !line.is_empty() => Some(line),
            // As in Ansible, since this Python has the libraries that the operator has installed for modules.
            _ if is_localhost => Some(format!("'{}'", packed.operator_interpreter)),
            _ => Some(packed.interpreter.clone()),
        }
        .filter(|line| !line.starts_with("auto")))
    }
}
