//! `include_tasks`, `include_role`, `include_vars`, and `vars_files` whose names depend on facts.

use super::{Fields, Result, fields, unexpected};
use crate::run::cursor::{IncludedFile, TaskPosition};
use crate::run::interpreter::{Interpreter, NO_LOG};
use crate::run::loops::label_of_item;
use crate::run::task::failed;
use crate::run::variables::VARS_FILES;
use crate::run::{Answer, ControllerRequest, Report};
use crate::template::{EvalError, Scope, is_template, unsafe_value};
use crate::{Dialect, Task};
use mesoform_inventory::merged_value;
use mesoform_modules::text_of;
use serde_json::{Value, json};
use std::sync::Arc;

/// The result field that holds the error if a file cannot be included. As in Ansible,
/// `ignore_errors` does not apply to such errors.
pub(in crate::run) const INCLUDE_ERROR: &str = "reason";

/// Maximum number of includes within each other. A file that includes itself to retry its tasks needs one per attempt.
const MAX_INCLUDE_DEPTH: usize = 1000;

impl Interpreter<'_> {
    pub(super) fn include(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        args: Fields,
    ) -> Result<Fields> {
        // The variables of the old syntax `include: f.yml a=1`.
        let include_vars = args.get("vars").and_then(Value::as_object).cloned();
        let state = &self.segment.state;
        let earlier_items = state.progress.included.iter().filter(|it| !it.handlers.is_empty());
        let inclusion = state.cursor.inclusions_with_handlers() + earlier_items.count();
        let answer = match state.cursor.include_depth() < MAX_INCLUDE_DEPTH {
            true => self.answer(ControllerRequest::Include { task: at.task, args, inclusion }),
            false => Err(too_deep(task, &args)),
        };
        let (block, handlers, path, warnings) = match answer {
            Ok(Answer::Block { block, handlers, path, warnings }) => {
                (block, handlers, path, warnings)
            }
            Ok(other) => return Ok(unexpected(&other)),
            Err(EvalError::Failed(cause)) => {
                let mut result = failed(cause.clone());
                result.insert(INCLUDE_ERROR.to_owned(), cause.into());
                return Ok(result);
            }
            Err(error) => return Err(error),
        };
        let mut vars = include_vars.unwrap_or_default();
        let (mut label, mut own_item) = (None, Value::Null);
        if let Some(loop_spec) = &task.loop_spec {
            let name = loop_spec.control.loop_var.clone().unwrap_or_else(|| "item".to_owned());
            let magic =
                ["ansible_index_var", "ansible_loop", "ansible_loop_var"].map(str::to_owned);
            for name in magic.into_iter().chain([name]).chain(loop_spec.control.index_var.clone()) {
                vars.extend(scope.raw(&name).map(|(value, _)| (name.clone(), value.clone())));
            }
            let item = vars.get(loop_spec.control.loop_var.as_deref().unwrap_or("item"));
            own_item = item.cloned().unwrap_or_default();
            label = item.map(|item| label_of_item(task, scope, loop_spec, item));
        }
        // As in Ansible, the task's variables are rendered when an included task uses them. Exceptions are those of
        // old playbooks, and those that must override a loop variable of an outer include.
        let is_early = |name: &String| {
            scope.context.dialect == Dialect::Legacy
                || at.params.iter().any(|outer| outer.contains_key(name))
        };
        for own in task.own_vars() {
            for (name, value) in own.iter().filter(|(name, _)| is_early(name)) {
                match scope.render(value) {
                    Ok(value) => drop(vars.insert(name.clone(), value)),
                    Err(error @ EvalError::Unanswered(_)) => return Err(error),
                    Err(_) => {}
                }
            }
        }
        let file =
            IncludedFile { block, handlers, vars: Arc::new(vars), item: own_item, rank: None };
        self.segment.state.progress.included.push(file);
        let position = at.position.clone();
        for text in warnings {
            (self.report)(Report::Warning { position: position.clone(), text });
        }
        (self.report)(Report::Included { position, path: path.clone(), label });
        Ok(fields(json!({ "changed": false, "include": path })))
    }

    /// Runs `include_vars`. With `hash_behaviour: merge`, a dictionary is merged into the existing
    /// variable of the same name.
    pub(super) fn include_vars(
        &self,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        args: Fields,
    ) -> Result<Fields> {
        let merges = args.get("hash_behaviour").is_some_and(|behaviour| behaviour == "merge");
        let request = ControllerRequest::Vars { task: at.task, args };
        let (mut vars, files, has_secrets) = match self.answer(request)? {
            Answer::Vars { vars, files, has_secrets } => (vars, files, has_secrets),
            other => return Ok(unexpected(&other)),
        };
        for (name, value) in vars.iter_mut().filter(|_| merges) {
            if let Some((existing, is_template)) = scope.raw(name) {
                let existing = existing.clone();
                let existing = if is_template { existing } else { unsafe_value(existing) };
                *value = merged_value(&existing, value);
            }
        }
        let mut result =
            fields(json!({ "ansible_facts": vars, "ansible_included_var_files": files }));
        result.extend(has_secrets.then(|| (NO_LOG.to_owned(), true.into())));
        Ok(result)
    }

    /// Reads those `vars_files` of the play whose names depend on facts.
    pub(super) fn read_vars_files(
        &mut self,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<Fields> {
        let Some((Value::Array(files), _)) = scope.raw(VARS_FILES) else {
            return Ok(Fields::new());
        };
        let mut rendered = Vec::new();
        for file in files {
            // Only the first existing file of a list is read, so skip the names with undefined variables.
            let names = match file {
                Value::Array(names) => names.clone(),
                one => vec![one.clone()],
            };
            let names = names.iter().map(|name| scope.render(name));
            let names = names.filter(|name| !matches!(name, Err(EvalError::Undefined(_))));
            rendered.push(names.collect::<Result<Value>>()?);
        }
        match self.answer(ControllerRequest::VarsFiles { files: rendered.clone() })? {
            Answer::Vars { vars, files: paths, .. } => {
                self.segment.state.file_vars = Arc::new(vars);
                // As in Ansible, files can be missing. Missing files without templates in their
                // names were already reported before the run.
                for ((file, names), path) in files.iter().zip(&rendered).zip(&paths) {
                    if path.is_empty() && is_template(&file.to_string()) {
                        let text = format!("vars_files: none of these files exists: {names}");
                        let position = at.position.clone();
                        (self.report)(Report::Warning { position, text });
                    }
                }
                Ok(Fields::new())
            }
            other => Ok(unexpected(&other)),
        }
    }
}

fn too_deep(task: &Task, args: &Fields) -> EvalError {
    let name = args.get("file").or_else(|| args.get("name")).map(text_of).unwrap_or_default();
    EvalError::Failed(format!(
        "{}: cannot include {name}: includes are nested {MAX_INCLUDE_DEPTH} levels deep; add a condition that ends the \
         recursion",
        task.location
    ))
}
