//! Stored variables as values. Items are converted and rendered only when a template reads them, so that one item of a large
//! variable is quick to get, and an error in another item does not matter.

use crate::environment::{Env, Environment, STILL_ENCRYPTED};
use crate::printing::printed;
use crate::render::{converted, render_file, render_string};
use crate::syntax::{TemplateOptions, is_template};
use mesoform_inventory::UNSAFE;
use mesoform_inventory::vault::VAULT;
use mesoform_value::{BigInt, Dict, DictSource, Error, List, Result, Value};
use num_traits::FromPrimitive;
use serde_json::{Map, Value as Json};
use std::rc::Rc;
use std::sync::Arc;

const IN_VARIABLE: &str = "in the variable";

type Vars = Arc<Map<String, Json>>;

/// The variable `name` of `vars`. Its templates are rendered in `env`; pass `None` for variables from hosts.
pub fn variable(vars: &Vars, name: &str, env: Option<Env>) -> Result<Option<Value>> {
    Place { step: Step::Variable(Arc::clone(vars), name.to_owned()), env }.value()
}

/// The path to a stored value.
struct Place {
    step: Step,
    env: Option<Env>,
}

enum Step {
    Variable(Vars, String),
    Key(Rc<Place>, String),
    Index(Rc<Place>, usize),
}

impl Place {
    fn stored(&self) -> Option<&Json> {
        match &self.step {
            Step::Variable(vars, name) => vars.get(name),
            Step::Key(parent, key) => parent.stored()?.get(key),
            Step::Index(parent, at) => parent.stored()?.get(at),
        }
    }

    fn variable_name(&self) -> &str {
        match &self.step {
            Step::Key(parent, _) | Step::Index(parent, _) => parent.variable_name(),
            Step::Variable(_, name) => name,
        }
    }

    /// Adds the name of the variable to an error, unless it has that of an inner one.
    fn named(&self, error: Error) -> Error {
        match self.variable_name() {
            name if name.is_empty() || error.message.contains(IN_VARIABLE) => error,
            name => Error { message: format!("{error} ({IN_VARIABLE} '{name}')"), ..error },
        }
    }

    fn value(self) -> Result<Option<Value>> {
        let Some(stored) = self.stored() else { return Ok(None) };
        let only = |key| stored.as_object().filter(|map| map.len() == 1)?.get(key);
        let value = match (stored, &self.env) {
            (Json::String(text), Some(env)) if is_template(text) => {
                render_string(env, text).map_err(|error| self.named(error)).inspect(|value| {
                    if value.as_str().and_then(|rendered| converted(text, rendered)).is_some() {
                        env.note_converted_text(self.variable_name());
                    }
                })
            }
            (_, Some(_)) if only(UNSAFE).is_some() => Ok(Value::from_stored(&stored[UNSAFE])),
            (_, Some(_)) if only(VAULT).is_some() => Err(Error::failed(STILL_ENCRYPTED)),
            (Json::Object(_), _) => Ok(Dict::lazy(Entries(Rc::new(self))).into()),
            (Json::Array(items), _) => {
                let (length, list) = (items.len(), Rc::new(self));
                let item = move |at| Self {
                    step: Step::Index(Rc::clone(&list), at),
                    env: list.env.clone(),
                };
                Ok(List::lazy(length, move |at| item(at).value().map(Value::from)).into())
            }
            _ => Ok(Value::from_stored(stored)),
        };
        Value::deferred(value).map(Some)
    }
}

struct Entries(Rc<Place>);

impl Entries {
    fn map(&self) -> Option<&Map<String, Json>> {
        self.0.stored()?.as_object()
    }

    /// The stored key that equals `key`. A number can be stored with another type.
    fn find(&self, key: &Value) -> Option<String> {
        let map = self.map()?;
        let stored = |same: &Value| {
            let stored = same.to_stored_key().ok().filter(|stored| map.contains_key(stored))?;
            (key.as_str().is_some() || Value::from_stored_key(&stored).equals(key).ok()?)
                .then_some(stored)
        };
        stored(key).or_else(|| {
            let number = key.is_number().then(|| key.require_f64().ok())??;
            [number.into(), BigInt::from_f64(number)?.into(), (number != 0.0).into()]
                .iter()
                .find_map(stored)
        })
    }
}

impl DictSource for Entries {
    fn keys(&self) -> Vec<Value> {
        self.map().into_iter().flatten().map(|(key, _)| Value::from_stored_key(key)).collect()
    }

    fn get(&self, key: &Value) -> Result<Option<Value>> {
        let Some(key) = self.find(key) else { return Ok(None) };
        Place { step: Step::Key(Rc::clone(&self.0), key), env: self.0.env.clone() }.value()
    }

    fn contains(&self, key: &Value) -> Result<bool> {
        Ok(self.find(key).is_some())
    }

    fn length(&self) -> usize {
        self.map().map_or(0, Map::len)
    }
}

/// An environment that has only variables.
#[derive(Default)]
pub struct Standalone {
    pub vars: Vars,
    /// Whether the strings of the variables are rendered.
    pub has_templates: bool,
    pub is_legacy: bool,
}

impl Environment for Standalone {
    fn variable(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        variable(&self.vars, name, self.has_templates.then(|| Rc::clone(&self) as Env))
    }

    fn is_legacy(&self) -> bool {
        self.is_legacy
    }
}

struct PlainJinja(Vars);

impl Environment for PlainJinja {
    fn variable(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        variable(&self.0, name, None)
    }

    fn is_plain_jinja(&self) -> bool {
        true
    }
}

/// Renders a template file as Jinja2 does without Ansible, with `trim_blocks`. An undefined value is an error.
pub fn render_text(name: &str, text: &str, variables: Map<String, Json>) -> Result<String> {
    let env: Env = Rc::new(PlainJinja(variables.into()));
    printed(&render_file(&env, name, text, &TemplateOptions::default())?)
}
