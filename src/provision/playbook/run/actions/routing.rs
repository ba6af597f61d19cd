//! Sends a module call to the task's own host, to its `delegate_to` host, or to the operator's machine.

use super::{Fields, Result};
use crate::run::cursor::TaskPosition;
use crate::run::interpreter::Interpreter;
use crate::run::{ConnectionKeywords, ControllerRequest, RemoteUser, Target};
use crate::template::Scope;
use crate::{Dialect, Task};
use mesoform_modules::Call;
use std::sync::Arc;

impl Interpreter<'_> {
    pub(super) fn call_module(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        call: Call,
    ) -> Result<Fields> {
        let Some(target) = self.direct_target(task, scope)? else {
            return self.call_from_operator(task, at, scope, call);
        };
        let user = self.user(task, scope)?;
        if target.is_local {
            self.segment.answers.mark_changed_files();
        }
        // Without `--check`, all tasks see the real files, even tasks with `check_mode: yes`.
        let mut result = self.hosts.run_task(&target, call, user, self.segment.common.check)?;
        // Only the operator's machine may set fields with this prefix.
        result.retain(|name, _| target.is_local || !name.starts_with("_ansible_"));
        Ok(result)
    }

    /// Makes the call as a request, which the run can order among those of other hosts.
    pub(super) fn call_from_operator(
        &self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        call: Call,
    ) -> Result<Fields> {
        let call = Box::new(call);
        if let Some(host) = self.delegate_host(task, scope)? {
            let user = self.delegated_user(task, at, scope)?;
            let delegate_facts = task.flag(scope, "delegate_facts")?;
            return self.action_result(ControllerRequest::RunModule {
                host,
                call,
                user,
                delegate_facts,
            });
        }
        let (target, user) = (self.own_target(task, scope)?, self.user(task, scope)?);
        self.action_result(match target.is_local && !self.segment.common.is_local {
            // Such calls of several hosts may change the same file, as delegated ones do.
            true => ControllerRequest::RunModule {
                host: "localhost".to_owned(),
                call,
                user: RemoteUser::LocalConnection(user),
                delegate_facts: false,
            },
            false => ControllerRequest::RunOnHost { target, call, user },
        })
    }

    /// `meta: reset_connection`: the next task logs in again.
    pub(in crate::run) fn reset_connection(
        &self,
        task: &Task,
        scope: &Arc<Scope>,
    ) -> Result<Fields> {
        let call = Box::new(Call { module: "reset_connection".to_owned(), ..Call::default() });
        let target = self.own_target(task, scope)?;
        self.action_result(ControllerRequest::RunOnHost { target, call, user: None })
    }

    /// The target of a task whose modules the interpreter calls itself. `None` if the task is delegated, or runs locally in a
    /// remote play, or remotely in a local one, or if an action plugin makes the call.
    pub(super) fn direct_target(&self, task: &Task, scope: &Arc<Scope>) -> Result<Option<Target>> {
        if self.delegate_host(task, scope)?.is_some()
            || self.segment.answers.running_action().is_some()
        {
            return Ok(None);
        }
        let target = self.own_target(task, scope)?;
        Ok((target.is_local == self.segment.common.is_local).then_some(target))
    }

    /// The host that a task is delegated to, unless that is the task's own host.
    pub(super) fn delegate_host(&self, task: &Task, scope: &Arc<Scope>) -> Result<Option<String>> {
        let host = task.text_keyword(scope, "delegate_to")?;
        Ok(host.filter(|host| *host != self.segment.host))
    }

    fn own_target(&self, task: &Task, scope: &Arc<Scope>) -> Result<Target> {
        let (host, is_local) = (&self.segment.host, self.segment.common.is_local);
        ConnectionKeywords::of(task, scope)?.target(host, scope, is_local)
    }

    fn delegated_user(
        &self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<RemoteUser> {
        let mut keywords = ConnectionKeywords::of(task, scope)?;
        // Old versions used SSH, also in plays with `connection: local`.
        keywords.connection.take_if(|_| scope.context.dialect == Dialect::Legacy);
        let control = task.loop_spec.iter().map(|loop_spec| &loop_spec.control);
        let names = control.flat_map(|control| {
            [Some(control.loop_var.as_deref().unwrap_or("item")), control.index_var.as_deref()]
        });
        let item =
            names.flatten().filter_map(|name| Some((name.to_owned(), scope.raw(name)?.0.clone())));
        let params = at.params.iter().cloned().chain([Arc::new(item.collect())]).collect();
        let elevation = self.become_options(task, scope)?;
        Ok(RemoteUser::Delegated { task: at.task, elevation, keywords, params })
    }
}
