//! minijinja, set up as Ansible sets up Jinja2.

use super::objects::ScopeHandle;
use super::scope::ScopeData;
use super::values::{OMIT, from_json, remove_omitted, to_json};
use super::{blocks, filters, lookups, methods, mutable, tests, time};
use crate::Dialect;
use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Kwargs, Rest, ValueKind};
use minijinja::{Captured, Environment, Error, ErrorKind, Output, State, UndefinedBehavior, Value};
use minijinja_contrib::globals;
use std::sync::{Arc, OnceLock};

/// The environment for all templates of a dialect.
pub fn environment(dialect: Dialect) -> &'static Environment<'static> {
    static MODERN: OnceLock<Environment<'static>> = OnceLock::new();
    static LEGACY: OnceLock<Environment<'static>> = OnceLock::new();
    match dialect {
        Dialect::Modern => MODERN.get_or_init(|| build(dialect)),
        Dialect::Legacy => LEGACY.get_or_init(|| build(dialect)),
    }
}

/// Whether any dialect has a filter with this name.
pub fn is_filter(name: &str) -> bool {
    // minijinja does not list its filters, so call the filter without arguments. Only an unknown
    // name fails with `UnknownFilter`.
    let result = environment(Dialect::Legacy).empty_state().apply_filter(name, &[]);
    !result.is_err_and(|error| error.kind() == ErrorKind::UnknownFilter)
}

fn build(dialect: Dialect) -> Environment<'static> {
    let mut environment = Environment::new();
    let mut syntax = SyntaxConfig::builder();
    syntax.trim_blocks(true).keep_trailing_newline(true);
    // `build` fails only for invalid delimiters, and these are the defaults.
    environment.set_syntax(syntax.build().unwrap_or_default());
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| minijinja::AutoEscape::None);
    environment.set_unknown_method_callback(methods::call);
    environment.set_formatter(format);
    // Lets errors name undefined variables.
    environment.set_debug(true);
    filters::add(&mut environment, dialect);
    tests::add(&mut environment, dialect);
    lookups::add(&mut environment);
    blocks::add(&mut environment);
    mutable::add(&mut environment);
    time::add(&mut environment);
    environment.add_function("cycler", |items: Rest<Value>| globals::cycler(items.to_vec()));
    environment.add_function("dict", dict);
    environment.add_function("joiner", globals::joiner);
    environment
}

/// Prints null as an empty string, and other values as Python prints them.
fn format(out: &mut Output<'_>, state: &mut State<'_, '_>, value: &Value) -> Result<(), Error> {
    let value = match value.kind() {
        ValueKind::None => return Ok(()),
        // `to_json` renders the templates in the items, and returns their errors.
        ValueKind::Map | ValueKind::Seq | ValueKind::Iterable => {
            let mut items = to_json(value)?;
            remove_omitted(&mut items);
            from_json(&items)
        }
        _ => value.clone(),
    };
    // minijinja itself refuses to print undefined values, except the result of `'a' if b` without
    // an `else`.
    let is_empty = value.is_undefined() || value.as_str() == Some(OMIT);
    let text = if is_empty { String::new() } else { super::values::printed(&value) };
    out.write_str(&text).map_err(|_| Error::from(ErrorKind::WriteFailure))?;
    let printed = state.get_or_insert_extension_with(Printed::default);
    printed.count += 1;
    printed.has_empty |= text.is_empty();
    printed.last = Some((value, text));
    Ok(())
}

/// The values that a template has printed.
#[derive(Default)]
struct Printed {
    count: usize,
    /// Whether any printed value was an empty string.
    has_empty: bool,
    /// The last value and its text.
    last: Option<(Value, String)>,
}

/// The value of a rendered text. As in Ansible, a template that prints a single value keeps the
/// value's type, even inside blocks: `{% if a %}{{ b }}{% endif %}`. A string without any content
/// is null.
pub fn value_of(rendered: &Captured<'_>) -> Value {
    let text = rendered.output();
    match rendered.state().get_extension::<Printed>() {
        // Compare the last printed value with the output, since values that are printed inside a
        // block such as `{% set a %}` do not appear in the output.
        Some(Printed { count, has_empty, last: Some((value, printed)) })
            if printed.as_str() == text && (*count == 1 || !has_empty) =>
        {
            value.clone()
        }
        Some(Printed { has_empty: true, .. }) => Value::from(text),
        _ if text.is_empty() => Value::from(()),
        _ => Value::from(text),
    }
}

/// The function `dict`: creates a mapping from another mapping, or from pairs such as `zip`
/// returns.
fn dict(args: Rest<Value>, kwargs: Kwargs) -> Result<Value, Error> {
    let Arguments { values, named } = Arguments::new(args, &kwargs)?;
    let mut map = serde_json::Map::new();
    for value in values {
        match value {
            serde_json::Value::Object(entries) => map.extend(entries),
            pairs => {
                for pair in pairs.as_array().into_iter().flatten() {
                    let (Some(key), Some(value)) = (pair.get(0), pair.get(1)) else {
                        return Err(failed(format!("dict takes pairs, and not {pair}")));
                    };
                    map.insert(mesoform_modules::text_of(key), value.clone());
                }
            }
        }
    }
    map.extend(named);
    Ok(from_json(&serde_json::Value::Object(map)))
}

/// The scope that a template is rendered in.
pub fn scope(state: &State<'_, '_>) -> Result<Arc<ScopeData>, Error> {
    let handle = state.lookup(super::scope::HANDLE);
    let handle = handle.as_ref().and_then(|handle| handle.downcast_object_ref::<ScopeHandle>());
    handle
        .map(|handle| Arc::clone(&handle.0))
        .ok_or_else(|| Error::new(ErrorKind::InvalidOperation, "the template has no scope"))
}

/// The arguments of a filter, test or lookup, as JSON.
pub struct Arguments {
    pub values: Vec<serde_json::Value>,
    pub named: serde_json::Map<String, serde_json::Value>,
}

impl Arguments {
    pub fn new(args: Rest<Value>, kwargs: &Kwargs) -> Result<Self, Error> {
        let values = args.iter().map(to_json).collect::<Result<_, _>>()?;
        let mut named = serde_json::Map::new();
        for name in kwargs.args() {
            let value: Value = kwargs.get(name)?;
            named.insert(name.to_owned(), to_json(&value)?);
        }
        Ok(Self { values, named })
    }

    /// An argument by its position or its name.
    pub fn get(&self, at: usize, name: &str) -> Option<&serde_json::Value> {
        self.values.get(at).or_else(|| self.named.get(name))
    }

    /// Refuses named arguments that are not in `known`.
    pub fn only(&self, known: &[&str]) -> Result<(), String> {
        match self.named.keys().find(|name| !known.contains(&name.as_str())) {
            Some(name) => Err(format!("the argument '{name}' is not supported")),
            None => Ok(()),
        }
    }

    pub fn text(&self, at: usize, name: &str) -> Option<String> {
        self.get(at, name).map(mesoform_modules::text_of)
    }

    pub fn flag(&self, at: usize, name: &str) -> bool {
        self.get(at, name).is_some_and(super::is_truthy)
    }

    pub fn number(&self, at: usize, name: &str) -> Option<i64> {
        let value = self.get(at, name)?;
        value.as_i64().or_else(|| value.as_str()?.trim().parse().ok())
    }
}

pub fn failed(cause: String) -> Error {
    Error::new(ErrorKind::InvalidOperation, cause)
}
