//! The user of a task, and how to become this user.

use super::Result;
use crate::Task;
use crate::run::BecomeOptions;
use crate::run::interpreter::Interpreter;
use crate::template::{EvalError, Scope};
use mesoform_inventory::{BecomeVariables, strip_collection_prefix};
use mesoform_modules::{Become, text_of, to_bool};
use serde_json::json;
use std::sync::Arc;

impl Interpreter<'_> {
    /// The user that runs a task on the task's own host. `None` means the login user, or the user
    /// of this process if the task runs on the operator's machine.
    pub(super) fn user(&self, task: &Task, scope: &Arc<Scope>) -> Result<Option<Become>> {
        self.become_options(task, scope)?.for_host(scope)
    }

    /// The options for `become`: keywords have priority over the command line.
    pub(super) fn become_options(&self, task: &Task, scope: &Arc<Scope>) -> Result<BecomeOptions> {
        let command_line = &self.segment.common.elevation;
        let is_on = task.optional_flag(scope, "become")?.unwrap_or(command_line.is_on);
        // If `become` is off, `become_user` and `become_method` may use undefined variables. They
        // then only matter if a host variable turns `become` on.
        let text_keyword = |name| match task.text_keyword(scope, name) {
            Err(EvalError::Undefined(_)) if !is_on => Ok(None),
            other => other,
        };
        let user = text_keyword("become_user")?.or_else(|| command_line.user.clone());
        let method = text_keyword("become_method")?.or_else(|| command_line.method.clone());
        let exe = text_keyword("become_exe")?.or_else(|| command_line.exe.clone());
        let flags = text_keyword("become_flags")?.or_else(|| command_line.flags.clone());
        let password = command_line.password.clone();
        Ok(BecomeOptions { is_on, user, method, password, exe, flags })
    }
}

impl BecomeOptions {
    /// Combines these options with the host's variables, which have priority. Returns `None` if
    /// `become` is off.
    ///
    /// # Errors
    /// A variable cannot be rendered.
    pub(in crate::run) fn for_host(&self, scope: &Arc<Scope>) -> Result<Option<Become>> {
        // As in Ansible, the last variable that is set wins.
        let variable = |names: &[&str]| -> Result<Option<String>> {
            match names.iter().rfind(|name| scope.raw(name).is_some()) {
                Some(name) => {
                    Ok(Some(text_of(&scope.value(name)?)).filter(|text| !text.is_empty()))
                }
                None => Ok(None),
            }
        };
        let is_on = match variable(&["ansible_sudo", "ansible_become"])? {
            Some(text) => to_bool(&json!(text)) == Some(true),
            None => self.is_on,
        };
        if !is_on {
            return Ok(None);
        }
        let method = variable(&["ansible_become_method"])?.or_else(|| self.method.clone());
        let method = method.as_deref().map_or("sudo", strip_collection_prefix);
        let names = BecomeVariables::of(method);
        let user = variable(&names.user)?.or_else(|| self.user.clone());
        Ok(Some(Become {
            user: user.unwrap_or_else(|| "root".to_owned()),
            method: method.to_owned(),
            password: variable(&names.password)?.or_else(|| self.password.clone()),
            exe: variable(&names.exe)?.or_else(|| self.exe.clone()),
            flags: variable(&names.flags)?.or_else(|| self.flags.clone()),
        }))
    }
}
