//! Variables that Ansible computes when a template uses them: the play's hosts, defaults of the connection, and
//! properties of the template file.

use super::evaluation::Evaluation;
use super::host_vars::{HostVars, Vars};
use crate::Dialect;
use crate::request::{Answer, ControllerRequest};
use mesoform_jinja::Environment;
use mesoform_value::{Dict, Result, Value};
use serde_json::{Map, Value as Json, json};
use std::rc::Rc;

/// The pseudo host name under which `hostvars` stores `ansible_play_hosts` and similar lists. No
/// real host has an empty name.
pub const PLAY_HOSTS: &str = "";
/// The prefix of internal variables, which templates do not see.
pub const INTERNAL: &str = "__mesoform_";
/// The internal variable with the defaults of a host's connection.
pub const CONNECTION: &str = "__mesoform_connection";

/// The internal variable with the setting `ansible_managed`.
pub const MANAGED: &str = "__mesoform_managed";

/// The variables of a template file that need a request to the operator's machine.
const FILE_VARS: &[&str] =
    &["ansible_managed", "template_host", "template_mtime", "template_run_date", "template_uid"];

/// The variables of a template file that need no request. `name` is the name in the task, and
/// `path` the resolved path.
pub fn file_vars(dialect: Dialect, name: &str, path: &str) -> Map<String, Json> {
    let shown = if dialect == Dialect::Legacy { path } else { name };
    let vars = [("template_path", shown), ("template_fullpath", path)];
    vars.into_iter().map(|(name, value)| (name.to_owned(), json!(value))).collect()
}

impl Evaluation {
    /// A variable that no layer holds.
    pub(super) fn computed_var(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        Ok(Some(match name {
            "vars" => Dict::lazy(Vars(self)).into(),
            "hostvars" => Dict::lazy(HostVars(self)).into(),
            "ansible_facts" => Dict::default().into(),
            "ansible_play_batch" | "ansible_play_hosts" | "play_hosts" => {
                return self.play_hosts(name);
            }
            "ansible_playbook_python" => self.operator_value("operator python")?,
            "ansible_search_path" => self.operator_value("search path")?,
            _ if FILE_VARS.contains(&name) => return self.file_var(name),
            _ => return self.connection_var(name),
        }))
    }

    /// The value of one of the [`FILE_VARS`]. Returns `None` outside of a template file.
    fn file_var(&self, name: &str) -> Result<Option<Value>> {
        let text = |name| self.scope.raw(name).and_then(|(text, _)| text.as_str());
        let Some(path) = text("template_fullpath") else { return Ok(None) };
        let managed = text(MANAGED).unwrap_or("Ansible managed");
        let of_file = || self.internal_lookup("template file", vec![json!(path), json!(managed)]);
        let time =
            |second| self.local_time(second).map(|time| Value::DateTime(time.datetime(), None));
        Ok(Some(match name {
            // Without `%Y` or `{file}`, the text is the same for all files.
            "ansible_managed" if !managed.contains(['%', '{']) => managed.into(),
            "ansible_managed" => {
                let shown = text("template_path").unwrap_or_default();
                of_file()?[name].as_str().map(|text| text.replace("{file}", shown)).into()
            }
            "template_run_date" => time(None)?,
            "template_mtime" => time(of_file()?[name].as_f64())?,
            _ => Value::from_stored(&of_file()?[name]),
        }))
    }

    pub(super) fn operator_value(&self, plugin: &str) -> Result<Value> {
        Ok(Value::from_stored(&self.internal_lookup(plugin, Vec::new())?))
    }

    /// `ansible_play_hosts` and similar lists: the hosts that have not failed by the time all hosts
    /// have reached the task.
    fn play_hosts(&self, name: &str) -> Result<Option<Value>> {
        Ok(match self.answer(ControllerRequest::HostVars { host: PLAY_HOSTS.to_owned() })? {
            Answer::HostVars(Some(layers)) => {
                layers.iter().find_map(|(vars, _)| vars.get(name)).map(Value::from_stored)
            }
            _ => None,
        })
    }

    /// The default value of a connection variable that the inventory does not set. As in Ansible,
    /// `hostvars` does not contain these defaults.
    fn connection_var(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        let Some((defaults, _)) = self.scope.raw(CONNECTION) else { return Ok(None) };
        match name {
            "ansible_ssh_host" => self.variable("ansible_host"),
            "ansible_ssh_port" => self.variable("ansible_port"),
            "ansible_ssh_user" => self.variable("ansible_user"),
            // As for Ansible's implicit `localhost`.
            "ansible_python_interpreter" if defaults["ansible_host"] == "localhost" => {
                let path = self.operator_value("operator python")?;
                Ok(path.is_true()?.then_some(path))
            }
            _ => Ok(defaults.get(name).filter(|value| !value.is_null()).map(Value::from_stored)),
        }
    }
}
