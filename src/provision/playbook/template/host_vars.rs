//! The mappings `vars` and `hostvars`.

use super::evaluation::Evaluation;
use super::{Layer, Scope, TaskContext};
use crate::request::{Answer, ControllerRequest};
use mesoform_value::{Dict, DictSource, Result, Value};
use std::rc::Rc;
use std::sync::Arc;

/// All variables of a scope, by name.
pub struct Vars(pub Rc<Evaluation>);

impl DictSource for Vars {
    fn keys(&self) -> Vec<Value> {
        self.0.scope.names().into_iter().map(|name| name.as_str().into()).collect()
    }

    fn get(&self, key: &Value) -> Result<Option<Value>> {
        key.as_str().map_or(Ok(None), |name| self.0.env().variable(name))
    }
}

/// The variables of all hosts. Those of other hosts are requested from the operator's machine.
pub struct HostVars(pub Rc<Evaluation>);

impl HostVars {
    fn layers(&self, host: &str) -> Result<Option<Vec<Layer>>> {
        let scope = &self.0.scope;
        let is_own = scope.raw("inventory_hostname").is_some_and(|(name, _)| name == host);
        if is_own && !scope.context.own_vars.is_empty() {
            return Ok(Some(scope.context.own_vars.to_vec()));
        }
        let layer = |(vars, is_template)| Layer { vars, is_template };
        Ok(match self.0.answer(ControllerRequest::HostVars { host: host.to_owned() })? {
            Answer::HostVars(Some(layers)) => Some(layers.into_iter().map(layer).collect()),
            _ => None,
        })
    }
}

impl DictSource for HostVars {
    fn keys(&self) -> Vec<Value> {
        let all = self.0.scope.raw("groups").and_then(|(groups, _)| groups.get("all")?.as_array());
        all.into_iter().flatten().map(Value::from_stored).collect()
    }

    fn get(&self, key: &Value) -> Result<Option<Value>> {
        let Some(host) = key.as_str().filter(|host| *host != super::PLAY_HOSTS) else {
            return Ok(None);
        };
        Ok(self.layers(host)?.map(|layers| {
            let own_vars = Arc::new(layers.clone());
            let context = TaskContext { own_vars, ..self.0.scope.context.clone() };
            Dict::lazy(Vars(self.0.within(Scope::new(layers, context)))).into()
        }))
    }
}
