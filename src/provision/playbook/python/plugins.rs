//! Filters, tests and lookups in Python.

use super::{Python, State, collection_of, install_ansible_for, install_collection};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::fmt;
use std::path::PathBuf;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PluginKind {
    Filter,
    Test,
    Lookup,
}

impl PluginKind {
    /// The start of the message about a plugin that does not exist.
    pub fn unknown(self, name: &str) -> String {
        format!("{self} {name} is unknown")
    }
}

impl fmt::Display for PluginKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Filter => "filter",
            Self::Test => "test",
            Self::Lookup => "lookup",
        })
    }
}

/// A call of a plugin. Its values are data: Python renders none of their strings.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PluginCall {
    pub kind: PluginKind,
    pub name: String,
    /// A filter or test is applied to each of these values.
    pub inputs: Vec<Value>,
    /// The positional arguments, or the terms of a lookup.
    pub args: Vec<Value>,
    pub named: Map<String, Value>,
    /// For a lookup: the names of the task's variables.
    pub variable_names: Vec<String>,
    /// The values of those variables that the lookup has asked for.
    pub variables: Map<String, Value>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PluginReply {
    /// A value for each input, or the results of a lookup.
    Values(Vec<Value>),
    /// The lookup must be repeated with the value of this variable.
    Needs(String),
}

impl Python {
    /// Checks that a plugin exists and can be loaded.
    ///
    /// # Errors
    /// The message says what to install.
    pub(crate) fn find_plugin(&self, kind: PluginKind, name: &str) -> Result<(), String> {
        let mut state = self.lock();
        let question = json!({ "kind": kind, "name": name });
        match state.process().is_some() && state.call::<bool>("find_plugin", question)? {
            true => Ok(()),
            false => Err(state.unknown_plugin(kind, name)),
        }
    }

    /// # Errors
    /// The plugin is unknown, or has failed.
    pub(crate) fn call_plugin(&self, call: &PluginCall) -> Result<PluginReply, String> {
        let mut state = self.lock();
        let reply: Option<PluginReply> = match state.process() {
            Some(_) => state.call("call_plugin", json!(call))?,
            None => None,
        };
        reply.ok_or_else(|| state.unknown_plugin(call.kind, &call.name))
    }
}

impl State {
    fn unknown_plugin(&mut self, kind: PluginKind, name: &str) -> String {
        let cause = kind.unknown(name);
        if !self.has_ansible() {
            return format!("{cause}; if it is a plugin in Python, {}", install_ansible_for(name));
        }
        let is_missing = |name: &&str| {
            self.call::<Option<PathBuf>>("find_collection", json!({ "name": name })) == Ok(None)
        };
        match collection_of(name).filter(is_missing) {
            Some(collection) => format!("{cause}; {}", install_collection(collection)),
            None => cause,
        }
    }
}
