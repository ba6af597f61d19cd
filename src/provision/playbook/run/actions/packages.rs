//! Loops over packages in old playbooks. Ansible 1.9 to 2.10 passed the packages of all items to
//! one call of the module, and the package manager changed them in one transaction. mesoform does
//! the same, but gives each item its own result, as current versions do.

use super::{Fields, Result, arguments};
use crate::run::cursor::TaskPosition;
use crate::run::interpreter::{Interpreter, Stop};
use crate::run::loops::loop_vars;
use crate::run::task::unreachable;
use crate::template::{EvalError, Scope};
use crate::{Action, Dialect, Loop, Task};
use mesoform_modules::{CHANGED_PACKAGES, PACKAGE_ARGUMENTS};
use serde_json::{Value, json};
use std::sync::Arc;

/// Package manager modules.
const PACKAGE_MODULES: &[&str] = &["apk", "apt", "dnf", "package", "pacman", "yum", "zypper"];

impl Interpreter<'_> {
    /// Calls the package module once for all items of a loop, and stores a result for each item.
    /// Does nothing if the items cannot share a call.
    pub(in crate::run) fn change_packages(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        loop_spec: &Loop,
        items: &[Value],
        scope: &Arc<Scope>,
    ) -> std::result::Result<(), Stop> {
        if self.segment.state.progress.packages.is_some() || !can_share_call(task, loop_spec, scope)
        {
            return Ok(());
        }
        let results = match self.results_of_packages(task, at, loop_spec, items, scope) {
            Err(EvalError::Unanswered(request)) => return Err(Stop::Ask(request)),
            // After an error, each item calls the module separately, and reports its own error.
            results => results.unwrap_or_default(),
        };
        self.segment.state.progress.packages = Some(results);
        Ok(())
    }

    /// Returns the results of the items, in order. An item whose result is `None` or missing needs
    /// its own module call.
    fn results_of_packages(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        loop_spec: &Loop,
        items: &[Value],
        scope: &Arc<Scope>,
    ) -> Result<Vec<Option<Fields>>> {
        // Random values must be the same when the arguments are rendered again, either on the host
        // or after a request to the operator's machine.
        self.restart_random(scope);
        let mut packages_by_item = Vec::new();
        let mut common: Option<(Arc<Scope>, Fields)> = None;
        for (index, item) in items.iter().enumerate() {
            let scope = scope.with(loop_vars(loop_spec, items, index, item));
            if !scope.holds(&Value::Array(task.when.clone()))? {
                continue;
            }
            let mut arguments = arguments(task, &scope)?;
            let name = PACKAGE_ARGUMENTS.iter().find_map(|name| arguments.shift_remove(*name));
            let Some(Value::String(names)) = name else { return Ok(Vec::new()) };
            let names = names.split(',').map(|name| name.trim().to_owned());
            packages_by_item.push((index, names.collect::<Vec<String>>()));
            let (_, first) = common.get_or_insert_with(|| (scope, arguments.clone()));
            if *first != arguments {
                return Ok(Vec::new());
            }
        }
        let Some((scope, mut arguments)) = common.filter(|_| packages_by_item.len() > 1) else {
            return Ok(Vec::new());
        };
        let names: Vec<&String> = packages_by_item.iter().flat_map(|(_, names)| names).collect();
        arguments.insert("name".to_owned(), json!(names));
        let lists_packages = true;
        let result = match self.run_module_with(task, at, &scope, arguments, lists_packages) {
            Err(error @ EvalError::Unreachable(_)) => unreachable(error.to_string()),
            result => result?,
        };
        Ok(results_of_items(result, &packages_by_item, items.len()))
    }
}

/// Whether the task's keywords allow one module call for all items of the loop. The arguments of
/// the items are compared later.
fn can_share_call(task: &Task, loop_spec: &Loop, scope: &Scope) -> bool {
    let variable = loop_spec.control.loop_var.as_deref().unwrap_or("item");
    scope.context.dialect == Dialect::Legacy
        && matches!(&task.action, Action::Module(name) if PACKAGE_MODULES.contains(&name.as_str()))
        && loop_spec.control.break_when.is_none()
        && !task.settings.contains_key("async")
        && !json!([task.settings, task.environment]).to_string().contains(variable)
}

/// Splits the result of the combined call into one result per loop item. `packages_by_item`
/// has the index and the packages of each item that was part of the call.
fn results_of_items(
    mut result: Fields,
    packages_by_item: &[(usize, Vec<String>)],
    item_count: usize,
) -> Vec<Option<Fields>> {
    let changed = result.shift_remove(CHANGED_PACKAGES);
    let mut results = vec![None; item_count];
    for (index, names) in packages_by_item {
        let mut item_result = result.clone();
        if let Some(Value::Array(changed)) = &changed {
            let is_changed = names.iter().any(|name| changed.contains(&json!(name)));
            item_result.insert("changed".to_owned(), is_changed.into());
        }
        results[*index] = Some(item_result);
        // Only the first item has the output of the package manager, which can be long.
        for (name, empty) in [("results", json!([])), ("stderr", json!("")), ("stdout", json!(""))]
        {
            if let Some(output) = result.get_mut(name) {
                *output = empty;
            }
        }
    }
    results
}
