//! The variables that a template sees, and how its strings are rendered.

use super::evaluation::Evaluation;
use super::magic::{INTERNAL, KEYWORDS};
use super::random::Random;
use super::{EarlyRendering, EvalError, OMIT, TemplateOptions, is_template};
use crate::Dialect;
use crate::python::PluginKind;
use crate::request::Answers;
use crate::yaml::{UNSAFE, VAULT};
use mesoform_jinja::{
    STILL_ENCRYPTED, evaluate_expression, printed, render_file, render_string, variable,
};
use mesoform_value::{Args, Dict, Error, Value, deeper};
use serde_json::{Map, Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// The variables from one source, such as the inventory or a host's facts.
#[derive(Debug, Clone)]
pub struct Layer {
    pub vars: Arc<Map<String, Json>>,
    /// Whether strings are rendered as templates. True for text from playbooks and inventories,
    /// and never for text from hosts.
    pub is_template: bool,
}

impl Layer {
    /// Variables whose strings are rendered.
    pub fn template(vars: &Arc<Map<String, Json>>) -> Self {
        Self { vars: Arc::clone(vars), is_template: true }
    }

    /// Variables whose strings are never rendered.
    pub fn plain(vars: &Arc<Map<String, Json>>) -> Self {
        Self { vars: Arc::clone(vars), is_template: false }
    }
}

/// The task that templates belong to.
#[derive(Debug, Clone, Default)]
pub struct TaskContext {
    pub dialect: Dialect,
    /// The answers of the operator's machine.
    pub answers: Arc<Answers>,
    /// The index of the task, which determines the search path for files.
    pub task: usize,
    pub random: Arc<Random>,
    /// The variables for `hostvars` of the task's own host.
    pub own_vars: Arc<Vec<Layer>>,
    /// Conditions can have values of any type, not only booleans (`allow_broken_conditionals`).
    pub allows_any_condition: bool,
    /// Calls that built-in filters, tests and lookups refuse are passed to Ansible's, on the operator's machine.
    pub can_ask_python: bool,
    /// The short names of built-in filters, tests and lookups for which the operator's own plugins run.
    pub replaced_plugins: Arc<BTreeSet<(PluginKind, String)>>,
    /// The number of calls of each lookup so far. `None`: equal calls share one answer.
    pub lookup_counts: Option<Arc<Mutex<BTreeMap<String, usize>>>>,
    /// Set while a loop item is rendered before the earlier items have run.
    pub early: Option<Arc<EarlyRendering>>,
}

/// All variables of one task on one host. Earlier layers take precedence over later ones.
pub struct Scope {
    pub layers: Vec<Layer>,
    pub context: TaskContext,
}

impl Scope {
    pub fn new(layers: Vec<Layer>, context: TaskContext) -> Arc<Self> {
        Arc::new(Self { layers, context })
    }

    /// A scope with more variables, which have priority.
    #[must_use]
    pub fn with(&self, vars: Map<String, Json>) -> Arc<Self> {
        self.with_layer(Layer::plain(&Arc::new(vars)))
    }

    /// Same as [`Self::with`] for variables that may have templates.
    #[must_use]
    pub fn with_layer(&self, layer: Layer) -> Arc<Self> {
        let layers = std::iter::once(layer).chain(self.layers.iter().cloned()).collect();
        Self::new(layers, self.context.clone())
    }

    /// A scope in which the task's keywords do not affect connection variables. It renders these keywords.
    #[must_use]
    pub fn without_keywords(&self) -> Arc<Self> {
        self.with(Map::from_iter([(KEYWORDS.to_owned(), Json::Null)]))
    }

    /// A scope in which equal calls of a lookup such as `password` get different answers.
    #[must_use]
    pub fn with_separate_lookups(&self) -> Arc<Self> {
        let context = TaskContext { lookup_counts: Some(Arc::default()), ..self.context.clone() };
        Self::new(self.layers.clone(), context)
    }

    /// Counts a call of a lookup, and returns the number of equal calls before it.
    pub(super) fn count_lookup(
        &self,
        name: &str,
        terms: &[Json],
        options: &Map<String, Json>,
    ) -> usize {
        let Some(counts) = &self.context.lookup_counts else { return 0 };
        let mut counts = counts.lock().unwrap_or_else(PoisonError::into_inner);
        *counts
            .entry(json!([name, terms, options]).to_string())
            .and_modify(|count| *count += 1)
            .or_default()
    }

    /// The unrendered value of a variable, and whether its layer allows templates. Also finds internal variables.
    pub fn raw(&self, name: &str) -> Option<(&Json, bool)> {
        self.note_variable(|registered| registered == name);
        self.layers.iter().find_map(|layer| Some((layer.vars.get(name)?, layer.is_template)))
    }

    /// The names of all variables.
    pub fn names(&self) -> Vec<&String> {
        self.note_variable(|_| true);
        let names = self.layers.iter().flat_map(|layer| layer.vars.keys());
        let mut names: Vec<&String> = names.filter(|name| !name.starts_with(INTERNAL)).collect();
        names.sort();
        names.dedup();
        names
    }

    /// The value of a variable.
    ///
    /// # Errors
    /// The variable is undefined, or its template cannot be rendered.
    pub fn value(self: &Arc<Self>, name: &str) -> Result<Json, EvalError> {
        Evaluation::run(self, |evaluation| evaluation.required(name)?.to_stored())
    }

    /// Renders all strings in a value, but not its keys. Arguments that are `omit` are left out.
    ///
    /// # Errors
    /// A template is invalid, or uses an undefined variable.
    pub fn render(self: &Arc<Self>, json: &Json) -> Result<Json, EvalError> {
        Ok(match json {
            Json::String(text) if is_template(text) => Evaluation::run(self, |evaluation| {
                render_string(&evaluation.env(), text)?.to_stored()
            })?,
            Json::Array(items) => {
                let items =
                    items.iter().map(|item| self.render(item)).collect::<Result<Vec<_>, _>>()?;
                Json::Array(items.into_iter().filter(|item| *item != OMIT).collect())
            }
            Json::Object(map) if map.len() == 1 && map.contains_key(UNSAFE) => json[UNSAFE].clone(),
            Json::Object(map) if map.len() == 1 && map.contains_key(VAULT) => {
                return Err(EvalError::Failed(STILL_ENCRYPTED.to_owned()));
            }
            Json::Object(map) => {
                let mut rendered = Map::new();
                for (key, item) in map {
                    let item = self.render(item)?;
                    if item != OMIT {
                        rendered.insert(key.clone(), item);
                    }
                }
                Json::Object(rendered)
            }
            other => other.clone(),
        })
    }

    /// Like [`Self::render`], but leaves out undefined items at any depth. An undefined value is an empty list.
    ///
    /// # Errors
    /// A template is invalid.
    pub fn render_defined(self: &Arc<Self>, json: &Json) -> Result<Json, EvalError> {
        let vars = Arc::new(Map::from_iter([(String::new(), json.clone())]));
        Evaluation::run(self, |evaluation| {
            let value = variable(&vars, "", Some(evaluation.env()))?.into();
            defined_parts(value, 0)?.map_or_else(|| Ok(json!([])), |parts| parts.to_stored())
        })
    }

    /// The value of an expression, without braces around it. The expression must come from the playbook: its functions
    /// read files and run commands on the operator's machine.
    ///
    /// # Errors
    /// As [`Self::render`].
    pub fn expression(self: &Arc<Self>, text: &str) -> Result<Json, EvalError> {
        Evaluation::run(self, |evaluation| {
            evaluate_expression(&evaluation.env(), text)?.to_stored()
        })
    }

    /// Renders the text of a template file.
    ///
    /// # Errors
    /// Same as [`Self::render`]. The error includes the line number.
    pub fn render_file(
        self: &Arc<Self>,
        name: &str,
        text: &str,
        options: &TemplateOptions,
    ) -> Result<String, EvalError> {
        Evaluation::run(self, |evaluation| {
            printed(&render_file(&evaluation.env(), name, text, options)?)
        })
    }

    /// The items of a `with_NAME` loop: the results of the lookup `name`.
    ///
    /// # Errors
    /// The terms are invalid, or the operator's machine has not yet answered the lookup's request.
    pub fn lookup(self: &Arc<Self>, name: &str, terms: &[Json]) -> Result<Vec<Json>, EvalError> {
        let args = Args::new(terms.iter().map(Value::from_stored).collect());
        Evaluation::run(self, |evaluation| {
            evaluation.env().lookup(name, args)?.iter().map(Value::to_stored).collect()
        })
    }
}

fn defined_parts(value: Value, depth: usize) -> Result<Option<Value>, Error> {
    let inner = |item| defined_parts(item, deeper(depth)?);
    Ok(Some(match value {
        Value::Undefined(_) if !value.is_defined()? => return Ok(None),
        Value::List(list) | Value::Tuple(list) => list
            .raw_items()?
            .into_iter()
            .map(inner)
            .filter_map(Result::transpose)
            .collect::<Result<_, _>>()?,
        Value::Dict(dict) => {
            let parts = Dict::default();
            for (key, item) in dict.raw_entries()? {
                if let Some(item) = inner(item)? {
                    parts.insert(key, item)?;
                }
            }
            parts.into()
        }
        other => other,
    }))
}
