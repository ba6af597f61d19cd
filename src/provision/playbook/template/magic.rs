//! Variables that Ansible computes when a template uses them: the play's hosts, defaults of the connection, and
//! properties of the template file.

use super::OMIT;
use super::evaluation::Evaluation;
use super::host_vars::{HostVars, Vars};
use crate::Dialect;
use crate::model::outer_keyword;
use crate::request::{Answer, ControllerRequest};
use mesoform_jinja::{Environment, variable};
use mesoform_value::{Dict, DictSource, ErrorKind, Result, Value};
use serde_json::{Map, Value as Json, json};
use std::rc::Rc;
use std::sync::Arc;

/// The pseudo host name under which `hostvars` stores `ansible_play_hosts` and similar lists. No
/// real host has an empty name.
pub const PLAY_HOSTS: &str = "";
/// The prefix of internal variables, which templates do not see.
pub const INTERNAL: &str = "__mesoform_";
/// The internal variable with the defaults of a host's connection.
pub const CONNECTION: &str = "__mesoform_connection";
/// The internal variable with the task's [`CONNECTION_KEYWORDS`], which are not rendered yet.
pub const KEYWORDS: &str = "__mesoform_keywords";
/// The keywords that connection variables such as `ansible_user` depend on.
pub const CONNECTION_KEYWORDS: &[&str] = &["connection", "delegate_to", "remote_user"];

/// The names of each connection setting, the highest priority first, and its keyword.
const CONNECTION_SETTINGS: &[(&[&str], Option<&str>)] = &[
    (&["ansible_connection"], Some("connection")),
    (&["ansible_ssh_host", "ansible_host"], None),
    (&["ansible_ssh_user", "ansible_user"], Some("remote_user")),
    (&["ansible_ssh_port", "ansible_port"], None),
    (&["ansible_ssh_pass", "ansible_password"], None),
    (&["ansible_ssh_pipelining", "ansible_pipelining"], None),
    (&["ansible_ssh_private_key_file", "ansible_private_key_file"], None),
    (&["ansible_ssh_timeout", "ansible_timeout"], None),
];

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
        if let Some(value) = self.connection_setting(name)? {
            return Ok(Some(value));
        }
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

    /// A connection setting from its other name, from the host of `delegate_to`, or from its keyword.
    fn connection_setting(&self, name: &str) -> Result<Option<Value>> {
        let setting = CONNECTION_SETTINGS.iter().find(|(names, _)| names.contains(&name));
        let (Some((names, keyword)), Some((Json::Object(keywords), _))) =
            (setting, self.scope.raw(KEYWORDS))
        else {
            return Ok(None);
        };
        let keywords = Arc::new(keywords.clone());
        let inner = self.within(self.scope.without_keywords());
        // Old playbooks use `ansible_ssh_host` in local actions for the task's own host.
        let delegate =
            if self.is_legacy() { None } else { inner.keyword(&keywords, "delegate_to")? };
        let vars = match &delegate {
            Some(host) => HostVars(Rc::clone(&inner)).get(host)?,
            None => None,
        };
        for name in *names {
            if let Some(Value::Dict(vars)) = &vars
                && let Some(value) = vars.get(*name)?
            {
                return Ok(Some(value));
            }
            // The variables of the play and the task also apply to a delegate, unlike those of the host.
            let is_of_host =
                self.scope.context.own_vars.iter().any(|it| it.vars.contains_key(*name));
            if self.scope.raw(name).is_some() && (delegate.is_none() || !is_of_host) {
                return inner.env().variable(name);
            }
        }
        match keyword {
            Some(keyword) => inner.keyword(&keywords, keyword),
            None => Ok(delegate.filter(|_| names.contains(&"ansible_host"))),
        }
    }

    /// The value of a keyword. `None` if it is empty, or undefined, as one with `item` is before the loop.
    fn keyword(
        self: &Rc<Self>,
        keywords: &Arc<Map<String, Json>>,
        name: &str,
    ) -> Result<Option<Value>> {
        let value = variable(keywords, name, Some(self.env()));
        match value.and_then(|value| value.map(|value| value.to_stored()).transpose()) {
            Ok(Some(value)) if value == OMIT => self.keyword(keywords, &outer_keyword(name)),
            Ok(value) => {
                Ok(value.filter(|it| !it.is_null() && it != "").as_ref().map(Value::from_stored))
            }
            Err(error) if error.kind == ErrorKind::Undefined => Ok(None),
            Err(error) => Err(error),
        }
    }
}
