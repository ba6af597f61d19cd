//! Decides which tasks run an action plugin, and whether the operator's files replace a built-in module.

use super::call::WrittenCall;
use super::{Builder, Loader, is_supported};
use crate::model::{ACTIONS, Context};
use crate::python::{FoundAction, MissingModule, ModuleQuery};
use crate::{Action, PlaybookError};
use mesoform_modules::lacking_arguments;
use std::path::PathBuf;

impl Loader<'_> {
    /// The file of the operator for a module that Ansible's action of this name calls.
    pub(super) fn own_module_behind(&self, action: &str) -> Option<&PathBuf> {
        let called: &[&str] = match action {
            "copy" | "template" => &["copy", "file"],
            "gather_facts" => &["setup"],
            "package" => &["apk", "apt", "dnf", "dnf5", "pacman", "yum", "zypper"],
            "service" => &["systemd", "systemd_service", "sysvinit"],
            "shell" => &["command"],
            _ => &[],
        };
        called.iter().find_map(|name| self.replaced_modules.get(*name))
    }
}

impl Builder<'_, '_> {
    /// The action of a task for which Ansible runs a file of the operator, or the original `synchronize`.
    pub(super) fn overriding_action(
        &mut self,
        call: &WrittenCall,
        context: &Context,
    ) -> Option<Action> {
        let Some(file) = self.overriding_file(call, context) else {
            return self.original_synchronize(call, context);
        };
        let (name, file) = (call.name.clone(), file.display());
        // The copies in old playbooks are written for Python 2.
        if self.is_legacy_dialect() && is_supported(&name) {
            self.loader.warn_once(format!("{file}: mesoform runs its own module '{name}' instead"));
            return None;
        }
        Some(self.find_python_action(call, context).unwrap_or_else(|missing| {
            let mut cause = match missing {
                MissingModule::NoAnsible(cure) => format!("{file} needs Ansible; {cure}"),
                other => format!("{file}: {}", other.message(&name, None)),
            };
            if is_supported(&name) {
                cause += &format!("; or remove the file to use the built-in '{name}'");
            }
            let (location, action) = (call.location.clone(), Action::Plugin(name.clone()));
            self.loader.errors.push(PlaybookError::CustomModule { location, name, cause });
            action
        }))
    }

    fn overriding_file(&mut self, call: &WrittenCall, context: &Context) -> Option<PathBuf> {
        let name = call.name_as_written.trim_start_matches("ansible.legacy.");
        // Actions such as `debug` run no module.
        let module = self.loader.replaced_modules.get(name).filter(|_| !ACTIONS.contains(&name));
        let module = module.or_else(|| self.loader.own_module_behind(&call.name));
        let own = self.loader.options.python.own_action(name).or(module.cloned());
        if own.is_some() || call.name_as_written.contains('.') || !is_supported(name) {
            return own;
        }
        let is_foreign = |collection: &String| !is_supported(&format!("{collection}.{name}"));
        self.collections(context).into_iter().filter(is_foreign).find_map(|collection| {
            let folders = self.loader.collection_folders(&self.program.playbook_dir);
            let path = |kind| format!("{}/plugins/{kind}/{name}.py", collection.replace('.', "/"));
            let files = |folder: PathBuf| ["action", "modules"].map(|kind| folder.join(path(kind)));
            folders.into_iter().flat_map(files).find(|file| file.is_file())
        })
    }

    /// Ansible's `synchronize`, if only it has the task's arguments.
    fn original_synchronize(&mut self, call: &WrittenCall, context: &Context) -> Option<Action> {
        let module = Some(call.name.as_str()).filter(|name| *name == "synchronize");
        let mut lacking = lacking_arguments(mesoform_modules::find(module?)?, &call.args);
        lacking.retain(|_, value| value.is_null());
        lacking.keys().next()?;
        let query = ModuleQuery::for_arguments(&call.name, &call.name_as_written, lacking);
        self.loader.options.python.find_module(&query).ok()?;
        self.find_python_action(call, context).ok()
    }

    /// # Errors
    /// There is no ansible-core, or the plugin cannot be loaded.
    pub(super) fn find_action_plugin(
        &mut self,
        call: &WrittenCall,
        collections: &[String],
    ) -> Result<Option<Action>, MissingModule> {
        let found = self.loader.options.python.find_action(&call.name_as_written, collections)?;
        Ok(found.map(|FoundAction { name }| {
            self.loader.runs_action_plugin(&call.location, &name);
            Action::Plugin(name)
        }))
    }
}
