//! Variables that Ansible computes when a template uses them: the play's hosts, defaults of the connection, and
//! properties of the template file.

use super::scope::ScopeData;
use super::time;
use super::values::from_json;
use crate::Dialect;
use crate::request::{Answer, ControllerRequest};
use minijinja::{Error, Value};
use serde_json::{Map, Value as Json, json};
use std::sync::Arc;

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
pub const FILE_VARS: &[&str] =
    &["ansible_managed", "template_host", "template_mtime", "template_run_date", "template_uid"];

/// The variables of a template file that need no request. `name` is the name in the task, and
/// `path` the resolved path.
pub fn file_vars(dialect: Dialect, name: &str, path: &str) -> Map<String, Json> {
    let shown = if dialect == Dialect::Legacy { path } else { name };
    let vars = [("template_path", shown), ("template_fullpath", path)];
    vars.into_iter().map(|(name, value)| (name.to_owned(), json!(value))).collect()
}

impl ScopeData {
    /// The value of one of the [`FILE_VARS`]. Returns `None` outside of a template file.
    pub(super) fn file_var(self: &Arc<Self>, name: &str) -> Option<Value> {
        let (path, _) = self.raw("template_fullpath")?;
        let managed = self.raw(MANAGED).and_then(|(text, _)| text.as_str());
        let managed = managed.unwrap_or("Ansible managed");
        // Without `%Y` or `{file}`, the text is the same for all files.
        if name == "ansible_managed" && !managed.contains(['%', '{']) {
            return Some(Value::from(managed));
        }
        if name == "template_run_date" {
            return Some(time::datetime(self, None).unwrap_or_else(Value::from));
        }
        let file_info =
            match self.internal_lookup("template file", vec![path.clone(), json!(managed)]) {
                Ok(file_info) => file_info,
                Err(error) => return Some(Value::from(error)),
            };
        Some(match (name, file_info.get(name)?) {
            ("template_mtime", second) => {
                time::datetime(self, second.as_f64()).unwrap_or_else(Value::from)
            }
            ("ansible_managed", Json::String(text)) => {
                let shown = self.raw("template_path").and_then(|(path, _)| path.as_str());
                Value::from(text.replace("{file}", shown.unwrap_or_default()))
            }
            (_, value) => from_json(value),
        })
    }

    /// `ansible_search_path`: the folders that are searched for the files of the task.
    pub(super) fn search_path(&self) -> Value {
        let paths = self.internal_lookup("search path", Vec::new());
        paths.map_or_else(Value::from, |paths| from_json(&paths))
    }

    /// `ansible_playbook_python`: the path of Python on the operator's machine, or an empty string.
    pub(super) fn operator_python(&self) -> Value {
        let path = self.internal_lookup("operator python", Vec::new());
        path.map_or_else(Value::from, |path| from_json(&path))
    }

    /// Requests a value from the operator's machine. `plugin` is the name of an internal lookup.
    pub(super) fn internal_lookup(&self, plugin: &str, terms: Vec<Json>) -> Result<Json, Error> {
        let request = ControllerRequest::Lookup {
            task: self.context.task,
            plugin: plugin.to_owned(),
            terms,
            options: Map::new(),
        };
        match self.answer(request)? {
            Answer::Value(value) => Ok(value),
            _ => Ok(Json::Null),
        }
    }

    /// `ansible_play_hosts` and similar lists: the hosts that have not failed by the time all hosts
    /// have reached the task.
    pub(super) fn play_hosts(&self, name: &str) -> Option<Value> {
        match self.answer(ControllerRequest::HostVars { host: PLAY_HOSTS.to_owned() }) {
            Ok(Answer::HostVars(layers)) => {
                layers?.iter().find_map(|(vars, _)| vars.get(name)).map(from_json)
            }
            Ok(_) => None,
            Err(error) => Some(Value::from(error)),
        }
    }

    /// The default value of a connection variable that the inventory does not set. As in Ansible,
    /// `hostvars` does not contain these defaults.
    pub(super) fn connection_var(self: &Arc<Self>, name: &str) -> Option<Value> {
        let (defaults, _) = self.raw(CONNECTION)?;
        match name {
            "ansible_ssh_host" => self.variable("ansible_host"),
            "ansible_ssh_port" => self.variable("ansible_port"),
            "ansible_ssh_user" => self.variable("ansible_user"),
            // As for Ansible's implicit `localhost`.
            "ansible_python_interpreter" if defaults["ansible_host"] == "localhost" => {
                Some(self.operator_python()).filter(Value::is_true)
            }
            _ => defaults.get(name).filter(|value| !value.is_null()).map(from_json),
        }
    }
}
