//! Decides which tasks run a module in Python.

use super::Builder;
use super::call::WrittenCall;
use super::files::role_file;
use super::keywords::items_of;
use crate::model::{ACTIONS, Context};
use crate::python::{FoundModule, MissingModule, ModuleQuery};
use crate::{Action, PlaybookError};
use mesoform_inventory::closest_name;
use mesoform_modules::{Module, lacking_arguments, static_argument_errors, text_of};
use serde_json::{Map, Value};
use std::path::Path;

impl Builder<'_, '_> {
    /// The action for a module that is not built in.
    pub(super) fn python_action(&mut self, call: &WrittenCall, context: &Context) -> Action {
        self.find_python_action(call, context).unwrap_or_else(|missing| {
            let (location, name) = (call.location.clone(), call.name_as_written.clone());
            let error = if self.loader.custom_modules.contains_key(&call.name) {
                let cause = missing.message_about_own_module(&name);
                PlaybookError::CustomModule { location, name, cause }
            } else {
                let known = mesoform_modules::names().chain(ACTIONS.iter().copied());
                let closest_name = closest_name(&call.name, known);
                PlaybookError::Module { location, name, closest_name, missing }
            };
            self.loader.errors.push(error);
            // If the task runs, the module must not run without its plugin.
            match self.loader.options.python.find_action(&call.name, &[]) {
                Err(MissingModule::Unusable(_)) => Action::Plugin(call.name.clone()),
                _ => Action::Python(call.name.clone()),
            }
        })
    }

    /// # Errors
    /// The module cannot run in Python.
    pub(super) fn find_python_action(
        &mut self,
        call: &WrittenCall,
        context: &Context,
    ) -> Result<Action, MissingModule> {
        let query = ModuleQuery {
            name: call.name_as_written.clone(),
            collections: self.collections(context),
            arguments: Map::new(),
        };
        if let Some(action) = self.find_action_plugin(call, &query.collections)? {
            return Ok(action);
        }
        let FoundModule { name, .. } = self.loader.options.python.find_module(&query)?;
        self.loader.needs_python_on_hosts(&call.location, &format!("the module '{name}'"));
        Ok(Action::Python(name))
    }

    /// The collections to search for a module without one: those of its task or block, its role and its play.
    pub(super) fn collections(&mut self, context: &Context) -> Vec<String> {
        let mut names: Vec<String> =
            items_of(context.settings.get("collections").cloned()).iter().map(text_of).collect();
        // The list of the play is inherited, too.
        if self.program.collections.ends_with(&names) {
            names.clear();
        }
        names.extend(self.collections_of_role_and_play(context));
        names
    }

    /// The list of a role starts with its own collection.
    fn collections_of_role_and_play(&mut self, context: &Context) -> Vec<String> {
        let Some(role) = context.role.and_then(|role| self.program.roles.get(role)) else {
            return self.program.collections.clone();
        };
        let own = |path: &Path| {
            let mut parts = path.iter().skip_while(|part| *part != "ansible_collections");
            Some(format!("{}.{}", parts.nth(1)?.to_str()?, parts.next()?.to_str()?))
        };
        if !self.loader.role_collections.contains_key(&role.path) {
            let meta = role_file(&role.path.join("meta"), "main");
            let meta = meta.and_then(|file| self.loader.read_file(&file));
            let listed = items_of(meta.and_then(|meta| Some(meta.get("collections")?.value())));
            self.loader.role_collections.insert(role.path.clone(), listed);
        }
        let listed = &self.loader.role_collections[&role.path];
        let of_role = own(&role.path).into_iter().chain(listed.iter().map(text_of));
        of_role.chain(self.program.collections.clone()).collect()
    }

    /// The errors in those arguments of a built-in module that contain no templates. Arguments that it lacks are no
    /// errors if Ansible's own module has them.
    pub(super) fn argument_errors(
        &mut self,
        call: &WrittenCall,
        module: &dyn Module,
        args: &Map<String, Value>,
    ) -> Vec<String> {
        let mut errors = static_argument_errors(module, args);
        let mut lacking = lacking_arguments(module, args);
        lacking.retain(|_, value| !value.as_str().is_some_and(crate::template::is_template));
        let Some(first) = lacking.keys().next() else { return errors };
        let what = format!("the argument '{first}' of the module '{}'", call.name);
        let query = ModuleQuery::for_arguments(&call.name, &call.name_as_written, lacking);
        match (self.loader.options.python.find_module(&query), errors.first_mut()) {
            (Ok(_), _) => {
                self.loader.needs_python_on_hosts(&call.location, &what);
                errors.clear();
            }
            (Err(missing), Some(error)) => *error = missing.message_about_arguments(error),
            (Err(_), None) => {}
        }
        errors
    }
}
