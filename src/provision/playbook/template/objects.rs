//! Variables as objects of the template engine.

use super::conversions::Container;
use super::is_template;
use super::scope::{Layer, ScopeData};
use super::values::{from_json, key_text};
use crate::request::{Answer, ControllerRequest};
use minijinja::Value;
use minijinja::value::{Enumerator, Object, ObjectRepr};
use serde_json::Value as Json;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

/// All variables of a template, by name.
#[derive(Debug)]
pub struct Root(pub Arc<ScopeData>);

impl Object for Root {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.0.variable(key.as_str()?)
    }

    fn get_value_by_str(self: &Arc<Self>, key: &str) -> Option<Value> {
        self.0.variable(key)
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        let names: Vec<Value> =
            self.0.names().into_iter().map(|name| Value::from(name.as_str())).collect();
        Enumerator::Values(names)
    }
}

/// Passes the scope to the functions that a template calls.
#[derive(Debug)]
pub struct ScopeHandle(pub Arc<ScopeData>);

impl Object for ScopeHandle {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }
}

/// A list or mapping with templates in it.
#[derive(Debug)]
pub struct Lazy {
    pub container: Arc<Container>,
    pub scope: Arc<ScopeData>,
    /// The items that were read, by their address. So a generated password is the same at each use.
    pub items: Mutex<HashMap<usize, Value>>,
}

impl Object for Lazy {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        if self.container.json.is_array() { ObjectRepr::Seq } else { ObjectRepr::Map }
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let item = match &self.container.json {
            Json::Array(items) => items.get(key.as_usize()?),
            Json::Object(map) => map.get(&key_text(key)),
            _ => None,
        }?;
        let items = || self.items.lock().unwrap_or_else(PoisonError::into_inner);
        let address = std::ptr::from_ref(item).addr();
        if let Some(value) = items().get(&address) {
            return Some(value.clone());
        }
        let value = match item {
            Json::String(text) if is_template(text) => {
                self.scope.nested().converted(item, true, None)
            }
            _ => self.scope.converted(item, true, Some(&self.container.items)),
        };
        if self.scope.can_cache(&value) {
            items().insert(address, value.clone());
        }
        Some(value)
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        match &self.container.json {
            Json::Array(items) => Enumerator::Seq(items.len()),
            Json::Object(map) => {
                Enumerator::Values(map.keys().map(|key| Value::from(key.as_str())).collect())
            }
            _ => Enumerator::Empty,
        }
    }
}

/// The value of the variable `hostvars`.
pub fn host_vars(scope: &Arc<ScopeData>) -> Value {
    Value::from_object(HostVars(Arc::clone(scope)))
}

/// The variables of all hosts. The variables of other hosts are requested from the operator's machine.
#[derive(Debug)]
struct HostVars(Arc<ScopeData>);

impl Object for HostVars {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let (scope, host) = (&self.0, key.as_str()?);
        let own_vars = &scope.context.own_vars;
        let own_name = scope.raw("inventory_hostname").and_then(|(name, _)| name.as_str());
        if own_name == Some(host) && !own_vars.is_empty() {
            return Some(scope.of_host(own_vars.as_ref().clone()));
        }
        match scope.answer(ControllerRequest::HostVars { host: host.to_owned() }) {
            Ok(Answer::HostVars(vars)) => {
                let layers =
                    vars?.into_iter().map(|(vars, is_template)| Layer { vars, is_template });
                Some(scope.of_host(layers.collect()))
            }
            Ok(_) => None,
            Err(error) => Some(Value::from(error)),
        }
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        let Some((Json::Object(groups), _)) = self.0.raw("groups") else {
            return Enumerator::Empty;
        };
        let all = groups.get("all").and_then(Json::as_array).cloned().unwrap_or_default();
        Enumerator::Values(all.iter().map(from_json).collect())
    }
}
