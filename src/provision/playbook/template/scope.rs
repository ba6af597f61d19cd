//! The variables that a template sees, and how its strings are rendered.

use super::blocks::Delimiters;
use super::cache::{Cache, Caches};
use super::conversions::{Conversions, Converted};
use super::environment::{environment, failed, value_of};
use super::magic::{FILE_VARS, INTERNAL};
use super::objects::{Lazy, Root, ScopeHandle};
use super::plugins::with_plugins;
use super::random::Random;
use super::rendering::Rendering;
use super::values::{OMIT, defined_parts, from_json, remove_omitted, to_json};
use super::{EvalError, is_template, lookup_terms, source};
use crate::Dialect;
use crate::python::PluginKind;
use crate::request::{Answer, Answers, ControllerRequest};
use crate::yaml::{UNSAFE, VAULT};
use mesoform_inventory::python_literal;
use minijinja::value::ValueKind;
use minijinja::{Error, ErrorKind, Value};
use serde_json::{Map, Value as Json, json};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The internal variable through which filters and functions get the current scope.
pub const HANDLE: &str = "__mesoform_scope";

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
    /// The answers of the operator's machine, for [`ScopeData::answer`].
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
}

/// All variables of one task on one host. Earlier layers take precedence over later ones.
///
/// minijinja values hold references to the [`ScopeData`], but not to the `Scope`. Dropping the
/// `Scope` clears the caches, which breaks the reference cycles. The scope's methods return JSON,
/// so no minijinja value is still in use when the scope is dropped.
pub struct Scope(Arc<ScopeData>);

impl Scope {
    pub fn new(layers: Vec<Layer>, context: TaskContext) -> Arc<Self> {
        let nesting = 0;
        let task_layers =
            TaskLayers { layers: layers.clone(), conversions: Conversions::default() };
        Self::of_rendering(Arc::default(), Arc::new(task_layers), layers, context, nesting)
    }

    fn of_rendering(
        rendering: Arc<Rendering>,
        task_layers: Arc<TaskLayers>,
        layers: Vec<Layer>,
        context: TaskContext,
        nesting: usize,
    ) -> Arc<Self> {
        let caches = Arc::new(Caches::default());
        let (cache, nested) = (caches.create(), OnceLock::new());
        let data =
            ScopeData { layers, context, cache, caches, nesting, nested, rendering, task_layers };
        Arc::new(Self(Arc::new(data)))
    }
}

impl Deref for Scope {
    type Target = Arc<ScopeData>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl Drop for Scope {
    fn drop(&mut self) {
        self.0.caches.clear();
    }
}

/// The variables of a [`Scope`], or those of a host in `hostvars`.
pub struct ScopeData {
    pub layers: Vec<Layer>,
    pub context: TaskContext,
    cache: Arc<Cache>,
    /// All caches of the scope.
    caches: Arc<Caches>,
    /// The number of lists, mappings and `hostvars` entries on the path to these variables.
    nesting: usize,
    nested: OnceLock<Arc<ScopeData>>,
    rendering: Arc<Rendering>,
    task_layers: Arc<TaskLayers>,
}

/// The layers that the scopes of all items of a task share, and their converted values.
struct TaskLayers {
    layers: Vec<Layer>,
    conversions: Conversions,
}

impl fmt::Debug for ScopeData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Scope({} layers)", self.layers.len())
    }
}

impl ScopeData {
    /// The variables for the items of a list or mapping, or those of another host.
    fn derived(&self, layers: Vec<Layer>, context: TaskContext, cache: Arc<Cache>) -> Arc<Self> {
        let (caches, rendering) = (Arc::clone(&self.caches), Arc::clone(&self.rendering));
        let (nesting, nested) = (self.nesting + 1, OnceLock::new());
        let task_layers = Arc::clone(&self.task_layers);
        Arc::new(Self { layers, context, cache, caches, nesting, nested, rendering, task_layers })
    }

    /// The same variables at the next nesting depth, for rendering items. The depth detects lists that contain
    /// themselves.
    pub(super) fn nested(&self) -> &Arc<Self> {
        self.nested.get_or_init(|| {
            let (layers, context) = (self.layers.clone(), self.context.clone());
            self.derived(layers, context, Arc::clone(&self.cache))
        })
    }

    /// A scope with more variables, which have priority.
    #[must_use]
    pub fn with(&self, vars: Map<String, Json>) -> Arc<Scope> {
        self.with_layer(Layer::plain(&Arc::new(vars)))
    }

    /// Same as [`Self::with`] for variables that may have templates.
    #[must_use]
    pub fn with_layer(&self, layer: Layer) -> Arc<Scope> {
        let layers = std::iter::once(layer).chain(self.layers.iter().cloned()).collect();
        let (rendering, task_layers) = (Arc::clone(&self.rendering), Arc::clone(&self.task_layers));
        Scope::of_rendering(rendering, task_layers, layers, self.context.clone(), self.nesting)
    }

    /// A scope in which equal calls of a lookup such as `password` get different answers. It starts without cached
    /// variables, so that a host and the operator's machine count the same calls.
    #[must_use]
    pub fn with_separate_lookups(&self) -> Arc<Scope> {
        let context = TaskContext { lookup_counts: Some(Arc::default()), ..self.context.clone() };
        let (rendering, task_layers) = (Arc::clone(&self.rendering), Arc::clone(&self.task_layers));
        Scope::of_rendering(rendering, task_layers, self.layers.clone(), context, self.nesting)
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

    /// Whether a value can be kept: after an error, it can be wrong.
    pub(super) fn can_cache(&self, value: &Value) -> bool {
        !value.is_undefined() && !self.rendering.has_failed()
    }

    /// The variables of a host, for `hostvars`.
    pub(super) fn of_host(&self, layers: Vec<Layer>) -> Value {
        let own_vars = Arc::new(layers.clone());
        let context = TaskContext { own_vars, ..self.context.clone() };
        self.derived(layers, context, self.caches.create()).root()
    }

    /// The unrendered value of a variable, and whether its layer allows templates. Also finds internal variables.
    pub fn raw(&self, name: &str) -> Option<(&Json, bool)> {
        self.layers.iter().find_map(|layer| Some((layer.vars.get(name)?, layer.is_template)))
    }

    /// The names of all variables.
    pub fn names(&self) -> Vec<&String> {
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
        let undefined = || Error::new(ErrorKind::UndefinedError, format!("'{name}' is undefined"));
        self.rendering
            .checked(self.variable(name).ok_or_else(undefined).and_then(|value| to_json(&value)))
    }

    /// Renders all strings in a value. Arguments that are `omit` are left out.
    ///
    /// # Errors
    /// A template is invalid, or uses an undefined variable.
    pub fn render(self: &Arc<Self>, json: &Json) -> Result<Json, EvalError> {
        Ok(match json {
            Json::String(text) if is_template(text) => {
                let value = self.rendering.checked(self.evaluate_text(text))?;
                let mut value = self.rendering.checked(to_json(&value))?;
                remove_omitted(&mut value);
                value
            }
            Json::Array(items) => {
                let items =
                    items.iter().map(|item| self.render(item)).collect::<Result<Vec<_>, _>>()?;
                Json::Array(items.into_iter().filter(|item| *item != OMIT).collect())
            }
            Json::Object(map) if is_tagged(map) => {
                self.rendering.checked(tagged_value(map).and_then(|value| to_json(&value)))?
            }
            Json::Object(map) => {
                let mut rendered = Map::new();
                for (key, item) in map {
                    let key = match is_template(key) {
                        true => mesoform_modules::text_of(&self.render(&json!(key))?),
                        false => key.clone(),
                    };
                    let item = self.render(item)?;
                    if item != OMIT {
                        rendered.insert(key, item);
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
        let parts = self.rendering.checked(defined_parts(&self.converted(json, true, None), 0))?;
        Ok(parts.unwrap_or_else(|| json!([])))
    }

    /// An undefined value. If it is used, the error has the cause.
    pub(super) fn undefined(&self, cause: Error) -> Value {
        self.rendering.value(|| Err(cause))
    }

    /// The value of an expression, without braces around it. The expression must come from the playbook: its functions
    /// read files and run commands on the operator's machine.
    ///
    /// # Errors
    /// As [`Self::render`].
    pub fn expression(self: &Arc<Self>, text: &str) -> Result<Json, EvalError> {
        let value = self.rendering.checked(self.evaluate_expression(text))?;
        self.rendering.checked(match value.kind() {
            ValueKind::Undefined => {
                Err(Error::new(ErrorKind::UndefinedError, format!("'{text}' is undefined")))
            }
            _ => to_json(&value),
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
        options: &super::TemplateOptions,
    ) -> Result<String, EvalError> {
        self.evaluate_file(name, text, options).map(|(_, text)| text)
    }

    /// Like [`Self::render_file`], but a template that prints a single value keeps its type.
    ///
    /// # Errors
    /// Same as [`Self::render_file`].
    pub fn file_value(
        self: &Arc<Self>,
        name: &str,
        text: &str,
        options: &super::TemplateOptions,
    ) -> Result<Json, EvalError> {
        match self.evaluate_file(name, text, options)? {
            (Some(value), _) => self.rendering.checked(to_json(&value)),
            (None, text) => Ok(text.into()),
        }
    }

    /// The value of a template file unless it is a string, and its text.
    fn evaluate_file(
        self: &Arc<Self>,
        name: &str,
        text: &str,
        options: &super::TemplateOptions,
    ) -> Result<(Option<Value>, String), EvalError> {
        let environment = options.environment(environment(self.context.dialect), self, name);
        let text = options.prepared(text);
        let rendered = with_plugins(&environment, |environment| {
            let template =
                environment.template_from_named_str(name, source::without_last_newline(&text))?;
            let rendered = template.render_captured(self.root())?;
            Ok((value_of(&rendered), rendered.into_output()))
        });
        let (value, rendered) = self.rendering.checked(rendered)?;
        // As in Ansible, no trailing newline is restored if the result is a single number or list, or is empty.
        let is_text = self.context.dialect == Dialect::Legacy || value.as_str().is_some();
        let rendered = match is_text {
            true => source::with_last_newlines(&rendered, &text),
            false => rendered,
        };
        Ok(((!is_text).then_some(value), options.with_newlines(rendered)))
    }

    /// Renders a string. If it consists of a single expression, the result keeps that expression's
    /// type.
    fn evaluate_text(self: &Arc<Self>, text: &str) -> Result<Value, Error> {
        if let Some(expression) = source::single_expression(text) {
            let code = lookup_terms::rewrite(&source::double_backslashes_in_code(expression));
            let value = self.evaluate_expression(&code)?;
            if value.is_undefined() {
                return Err(Error::new(
                    ErrorKind::UndefinedError,
                    format!("'{expression}' is undefined"),
                ));
            }
            return Ok(value);
        }
        let mut environment = Cow::Borrowed(environment(self.context.dialect));
        let template = match text.starts_with("#jinja2:") {
            true => {
                let (options, text) =
                    super::TemplateOptions::read(&Map::new(), text).map_err(failed)?;
                environment = Cow::Owned(options.environment(&environment, self, ""));
                options.prepared(&source::double_backslashes(text))
            }
            false => source::prepared(&source::double_backslashes(text), Delimiters::default()),
        };
        let template = source::without_last_newline(&template);
        let (value, rendered) = with_plugins(&environment, |environment| {
            let rendered = environment.template_from_str(template)?.render_captured(self.root())?;
            Ok((value_of(&rendered), rendered.into_output()))
        })?;
        if value.as_str() == Some(OMIT) {
            return Ok(value);
        }
        if self.context.dialect == Dialect::Modern {
            let text = value.as_str().map(|value| source::with_last_newlines(value, text));
            return Ok(text.map_or(value, Value::from));
        }
        let rendered = source::with_last_newlines(&rendered, text);
        // Old playbooks build lists and mappings as text, such as `[{{ n }}, 2]`. Parse that text.
        if rendered.starts_with(['[', '{']) {
            let read = python_literal(&rendered);
            if !read.is_string() {
                return Ok(from_json(&read));
            }
        }
        Ok(Value::from(rendered))
    }

    fn evaluate_expression(self: &Arc<Self>, expression: &str) -> Result<Value, Error> {
        let source = source::prepared_code(expression);
        with_plugins(environment(self.context.dialect), |environment| {
            environment.compile_expression(&source)?.eval(self.root())
        })
    }

    fn root(self: &Arc<Self>) -> Value {
        Value::from_object(Root(Arc::clone(self)))
    }

    /// The cached answer of the operator's machine to a request. If there is none, the rendering is
    /// aborted, and is repeated once the answer is available.
    ///
    /// # Errors
    /// There is no answer yet, or it is an error.
    pub fn answer(&self, request: ControllerRequest) -> Result<Answer, Error> {
        match self.context.answers.get(&request) {
            Some(Answer::Failed(cause)) => Err(Error::new(ErrorKind::InvalidOperation, cause)),
            Some(answer) => Ok(answer),
            None => Err(self.request(request)),
        }
    }

    /// Requests a missing answer, and returns the error that aborts the rendering.
    pub(super) fn request(&self, request: ControllerRequest) -> Error {
        self.rendering.request(request)
    }

    /// A variable as a template sees it.
    pub(super) fn variable(self: &Arc<Self>, name: &str) -> Option<Value> {
        if let Some(cached) = self.cache.get(name, self.nesting) {
            return Some(cached);
        }
        let raw = self.raw(name);
        let value = match (raw, name) {
            (_, HANDLE) => return Some(Value::from_object(ScopeHandle(Arc::clone(self)))),
            (_, name) if name.starts_with(INTERNAL) => return None,
            (Some((json, is_template)), _) => {
                self.converted(json, is_template, self.conversions_of(name, json))
            }
            (None, "vars") => return Some(self.nested().root()),
            (None, "hostvars") => return Some(super::objects::host_vars(self)),
            (None, "ansible_facts") => from_json(&json!({})),
            (None, "ansible_play_batch" | "ansible_play_hosts" | "play_hosts") => {
                self.play_hosts(name)?
            }
            (None, "ansible_playbook_python") => self.operator_python(),
            (None, "ansible_search_path") => self.search_path(),
            (None, name) if FILE_VARS.contains(&name) => self.file_var(name)?,
            (None, _) => self.connection_var(name)?,
        };
        if value.is_undefined() {
            return None;
        }
        if self.can_cache(&value) {
            let nesting = may_refer_to_scope(&value, raw).then_some(self.nesting);
            self.cache.add(name, nesting, value.clone());
        }
        Some(value)
    }

    /// The cache for the variable `name` with the value `json`, unless it belongs to a single item or to another host.
    fn conversions_of(&self, name: &str, json: &Json) -> Option<&Conversions> {
        let has_value =
            |layer: &Layer| layer.vars.get(name).is_some_and(|own| std::ptr::eq(own, json));
        self.task_layers.layers.iter().any(has_value).then_some(&self.task_layers.conversions)
    }

    /// A value for templates. With `is_template`, its strings are rendered on access.
    pub(super) fn converted(
        self: &Arc<Self>,
        json: &Json,
        is_template: bool,
        cache: Option<&Conversions>,
    ) -> Value {
        let rendering = &self.rendering;
        match json {
            Json::String(text) if is_template && super::is_template(text) => rendering
                .value(|| rendering.nested(self.nesting, text, || self.evaluate_text(text))),
            Json::Object(map) if is_template && is_tagged(map) => {
                rendering.value(|| tagged_value(map))
            }
            Json::Array(_) | Json::Object(_) => {
                let new = || Converted::new(json, is_template);
                match cache.map_or_else(new, |cache| cache.get(json, is_template)) {
                    Converted::Constant(value) => value,
                    Converted::WithTemplates(container) => Value::from_object(Lazy {
                        container,
                        scope: Arc::clone(self),
                        items: Mutex::default(),
                    }),
                }
            }
            other => from_json(other),
        }
    }
}

/// Whether a value may hold a reference to a scope. `raw` is the variable as [`ScopeData::raw`] returns it.
fn may_refer_to_scope(value: &Value, raw: Option<(&Json, bool)>) -> bool {
    let is_lazy = || value.downcast_object_ref::<Lazy>().is_some();
    value.as_object().is_some()
        && raw.is_none_or(|(json, is_template)| is_template && (json.is_string() || is_lazy()))
}

/// Marks the templates in a value from a host as unsafe, so that they are never rendered, even in a template layer.
pub fn unsafe_value(value: Json) -> Json {
    match value {
        Json::String(text) if is_template(&text) => json!({ UNSAFE: text }),
        Json::Array(items) => items.into_iter().map(unsafe_value).collect(),
        Json::Object(map) => {
            Json::Object(map.into_iter().map(|(key, value)| (key, unsafe_value(value))).collect())
        }
        other => other,
    }
}

/// The text of a value that is tagged as unsafe. Fails for a value that is still vault-encrypted.
fn tagged_value(map: &Map<String, Json>) -> Result<Value, Error> {
    match map.get(UNSAFE) {
        Some(text) => Ok(from_json(text)),
        None => Err(Error::new(
            ErrorKind::InvalidOperation,
            "the value is encrypted, and no vault password decrypts it; name a file with the \
             password in ANSIBLE_VAULT_PASSWORD_FILE",
        )),
    }
}

/// Whether the mapping stands for an unsafe or encrypted text.
fn is_tagged(map: &Map<String, Json>) -> bool {
    map.len() == 1 && (map.contains_key(UNSAFE) || map.contains_key(VAULT))
}

pub(super) fn has_template(json: &Json) -> bool {
    match json {
        Json::String(text) => is_template(text),
        Json::Array(items) => items.iter().any(has_template),
        Json::Object(map) => is_tagged(map) || map.values().any(has_template),
        _ => false,
    }
}
