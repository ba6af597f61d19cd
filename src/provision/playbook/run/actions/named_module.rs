//! Tasks whose module is the value of a variable: `action: '{{ installer }} name=vim'`.

use super::{ACTIONS, INCLUDE_ACTIONS, Result};
use crate::load::{short_name, split_arguments};
use crate::run::cursor::TaskPosition;
use crate::run::interpreter::Interpreter;
use crate::run::{ControllerRequest, HostState};
use crate::template::{EvalError, Scope};
use crate::words::RAW;
use crate::{Action, Task};
use mesoform_modules::text_of;
use serde_json::json;
use std::sync::Arc;

impl Interpreter<'_> {
    /// Renders the module's name, and returns a copy of the task with that module. Returns `None`
    /// if the name is not a template.
    ///
    /// A host must not be able to choose the module, since the module may run on the operator's
    /// machine. So the name may depend only on variables from the playbook, its files and the
    /// inventory, not on facts or results.
    pub(in crate::run) fn with_named_module(
        &self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<Option<Task>> {
        let Action::Template(template) = &task.action else { return Ok(None) };
        let invalid_module = |cause: &str| {
            EvalError::Failed(format!(
                "the module '{template}' may depend only on variables of the playbook or the inventory: {cause}"
            ))
        };
        let rendered = |scope: &Arc<Scope>| -> Result<String> {
            match scope.render(&json!(template)) {
                Err(EvalError::Undefined(cause) | EvalError::Failed(cause)) => {
                    Err(invalid_module(&cause))
                }
                name => Ok(short_name(text_of(&name?).trim())),
            }
        };
        let state = &self.segment.state;
        let (included, file_vars) = (Arc::clone(&state.included), Arc::clone(&state.file_vars));
        let without_results = HostState { included, file_vars, ..HostState::default() };
        let module = rendered(&self.scope_with(&without_results, &[], task, at))?;
        if rendered(scope)? != module {
            return Err(invalid_module("facts or results of tasks change it"));
        }
        let is_action = ACTIONS.contains(&module.as_str()) && module != "meta";
        let is_built_in = is_action || mesoform_modules::find(&module).is_some();
        if !is_built_in && (module == "meta" || INCLUDE_ACTIONS.contains(&module.as_str())) {
            let cause = format!("there is no module '{module}', which '{template}' names");
            return Err(EvalError::Failed(cause));
        }
        let mut args = task.args.clone();
        let line = args.shift_remove(RAW).map(|line| text_of(&line)).unwrap_or_default();
        args.extend(split_arguments(&line, &module).map_err(EvalError::Failed)?);
        let has_plugin = self.answer(ControllerRequest::HasActionPlugin(module.clone()))?;
        let action = match has_plugin.into_typed().map_err(EvalError::Failed)? {
            true => Action::Plugin(module),
            false if is_built_in => Action::Module(module),
            false => Action::Python(module),
        };
        Ok(Some(Task { action, args, ..task.clone() }))
    }
}
