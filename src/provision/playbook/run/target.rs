//! Determines where a task runs, from its variables and keywords.

use super::{ConnectionKeywords, Target};
use crate::Task;
use crate::template::{EvalError, OMIT, Scope};
use mesoform_inventory::{login_variables, strip_collection_prefix};
use mesoform_modules::text_of;
use mesoform_value::stored::plain;
use serde_json::{Map, Value};
use std::sync::Arc;

impl ConnectionKeywords {
    pub(super) fn of(task: &Task, scope: &Arc<Scope>) -> Result<Self, EvalError> {
        Ok(Self {
            connection: task.text_keyword(scope, "connection")?,
            remote_user: task.text_keyword(scope, "remote_user")?,
            port: task.text_keyword(scope, "port")?,
        })
    }

    /// The target for `host`. As in Ansible, variables have priority over keywords, and these over the command line.
    /// `is_local` applies if neither names a connection.
    pub(super) fn target(
        &self,
        host: &str,
        scope: &Arc<Scope>,
        is_local: bool,
    ) -> Result<Target, EvalError> {
        let variable = |name: &str| -> Result<Option<Value>, EvalError> {
            let value = scope.raw(name).map(|_| scope.value(name)).transpose()?;
            Ok(value.filter(|value| !value.is_null() && *value != OMIT))
        };
        let connection = variable("ansible_connection")?.map(|name| text_of(&name));
        let connection = connection.or_else(|| self.connection.clone());
        let connection = connection.as_deref().map(strip_collection_prefix);
        if connection.map_or(is_local, |name| name == "local") {
            return Ok(Target::local(host));
        }
        let mut vars = Map::new();
        // Other kinds of connections are refused when they are opened.
        vars.extend(
            connection
                .filter(|name| !["ssh", "smart", "libssh"].contains(name))
                .map(|name| ("ansible_connection".to_owned(), name.into())),
        );
        for name in login_variables() {
            vars.extend(variable(name)?.map(|value| (name.to_owned(), plain(&value))));
        }
        // `ansible_ssh_user` and `ansible_ssh_port` have priority over these names.
        for (name, keyword) in [("ansible_user", &self.remote_user), ("ansible_port", &self.port)] {
            if let Some(value) = keyword {
                vars.entry(name).or_insert_with(|| value.as_str().into());
            }
        }
        Ok(Target { host: host.to_owned(), is_local: false, vars })
    }
}
