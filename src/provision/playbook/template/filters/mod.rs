//! Ansible's filters. To add a filter, write a function that takes and returns JSON, and add it to
//! the table `FILTERS` in its file.

mod addresses;
mod layout;
mod lists;
mod numbers;
mod old;
mod paths;
mod scoped;
mod selection;
mod texts;
mod undefined;

pub use old::old_filter;
pub use undefined::REQUIRE;

use super::environment::{Arguments, failed};
use super::plugins::ask_original;
use super::values::{from_json, is_truthy, printed, to_json, with_tuples};
use crate::Dialect;
use crate::python::PluginKind;
use mesoform_modules::Pattern;
use minijinja::value::{Kwargs, Rest, Tuple, ValueKind};
use minijinja::{Environment, Error, State, Value};
use serde_json::{Value as Json, json};

type Filter = fn(Json, &Arguments) -> Result<Json, String>;

/// Filters whose errors are final. Python would return bytes that JSON cannot hold, or lists of any size.
const WITHOUT_ORIGINAL: &[&str] = &["b64decode", "combinations", "permutations"];

/// Filters that return a list of tuples.
const WITH_TUPLES: &[&str] =
    &["combinations", "permutations", "product", "subelements", "zip_longest"];

pub fn add(environment: &mut Environment<'static>, dialect: Dialect) {
    let tables = [
        addresses::FILTERS,
        layout::FILTERS,
        lists::FILTERS,
        numbers::FILTERS,
        paths::FILTERS,
        texts::FILTERS,
        if dialect == Dialect::Legacy { lists::OLD_FILTERS } else { &[] },
    ];
    for &(name, filter) in tables.into_iter().flatten() {
        add_json_filter(environment, name, move |_, value, call_args| Ok(filter(value, call_args)));
    }
    for name in ["default", "d"] {
        environment.add_filter(name, default);
    }
    environment.add_filter("mandatory", mandatory);
    environment.add_filter("ternary", ternary);
    let text = |value: &Value| with_tuples(value).map(|value| printed(&value));
    // The text of a list has quotes around its strings.
    let pprint = |value: &Value| {
        let list = Value::from(vec![with_tuples(value)?]).to_string();
        Ok::<_, Error>(list[1..list.len() - 1].to_owned())
    };
    for (name, filter) in [
        ("dictsort", Value::from_function(dictsort)),
        ("e", Value::from_function(escape)),
        ("escape", Value::from_function(escape)),
        ("float", Value::from_function(numbers::float)),
        ("last", Value::from_function(last)),
        ("pprint", Value::from_function(pprint)),
        ("sort", Value::from_function(sort)),
        ("string", Value::from_function(text)),
        ("striptags", Value::from_function(minijinja_contrib::filters::striptags)),
    ] {
        undefined::add_filter(environment, name, filter);
    }
    undefined::add(environment);
    scoped::add(environment);
    selection::add(environment, dialect);
    old::add(environment);
}

/// Adds a filter on JSON values. If it refuses them (the inner error), Ansible's filter decides.
fn add_json_filter(
    environment: &mut Environment<'static>,
    name: &'static str,
    filter: impl Fn(&State<'_, '_>, Json, &Arguments) -> Result<Result<Json, String>, Error>
    + Send
    + Sync
    + 'static,
) {
    let call = move |state: &State<'_, '_>, value: &Value, args: Rest<Value>, kwargs: Kwargs| {
        let call_args = Arguments::new(args, &kwargs)?;
        match filter(state, to_json(value)?, &call_args)? {
            Ok(Json::Array(rows)) if WITH_TUPLES.contains(&name) => {
                let items = |row: &Json| {
                    row.as_array().into_iter().flatten().map(from_json).collect::<Vec<_>>()
                };
                Ok(rows
                    .iter()
                    .map(|row| Value::from(Tuple::from(items(row))))
                    .collect::<Vec<_>>()
                    .into())
            }
            Ok(json) => Ok(from_json(&json)),
            Err(cause) if WITHOUT_ORIGINAL.contains(&name) => Err(failed(cause)),
            Err(cause) => ask_original(state, PluginKind::Filter, name, value, call_args, cause),
        }
    };
    undefined::add_filter(environment, name, Value::from_function(call));
}

fn mandatory(value: Value, message: Option<String>, kwargs: Kwargs) -> Result<Value, Error> {
    let message = message.or(kwargs.get("msg")?);
    match value.is_undefined() {
        true => Err(failed(message.unwrap_or_else(|| "Mandatory variable not defined.".into()))),
        false => Ok(value),
    }
}

/// `ternary(true_val, false_val, none_val)`. The values that are not chosen may be undefined.
fn ternary(value: Value, args: Rest<Value>, kwargs: Kwargs) -> Result<Value, Error> {
    let argument = |at: usize, name: &str| {
        args.get(at).cloned().or_else(|| kwargs.has(name).then(|| kwargs.get(name).ok())?)
    };
    let (Some(if_true), Some(if_false)) = (argument(0, "true_val"), argument(1, "false_val"))
    else {
        return Err(failed("ternary takes two values".to_owned()));
    };
    Ok(match argument(2, "none_val").filter(|if_none| !if_none.is_none()) {
        _ if value.is_undefined() => value,
        Some(if_none) if value.is_none() => if_none,
        _ if value.is_true() => if_true,
        _ => if_false,
    })
}

fn default(value: &Value, args: Rest<Value>, kwargs: Kwargs) -> Result<Value, Error> {
    let named: Option<Value> = kwargs.get("default_value")?;
    let other = args.first().cloned().or(named).unwrap_or_else(|| Value::from(""));
    let boolean: Option<bool> = kwargs.get("boolean")?;
    let replaces_false = boolean.unwrap_or_else(|| args.get(1).is_some_and(Value::is_true));
    let is_kept = !value.is_undefined() && (!replaces_false || value.is_true());
    Ok(if is_kept { value.clone() } else { other })
}

/// Renders the items before minijinja sorts them. An error during the sort would make the order inconsistent, which can
/// cause a panic.
fn sort(
    state: &State<'_, '_>,
    value: Value,
    args: Rest<Value>,
    kwargs: Kwargs,
) -> Result<Value, Error> {
    let kwargs = all_named(&["reverse", "case_sensitive", "attribute"], &args, &kwargs)?;
    if matches!(value.kind(), ValueKind::Seq | ValueKind::Iterable) && !kwargs.has("attribute") {
        to_json(&value)?;
    }
    minijinja::filters::sort(state, value, kwargs)
}

fn dictsort(value: &Value, args: Rest<Value>, kwargs: Kwargs) -> Result<Value, Error> {
    minijinja::filters::dictsort(
        value,
        all_named(&["case_sensitive", "by", "reverse"], &args, &kwargs)?,
    )
}

/// Gives positional arguments their names, for filters of minijinja that only take named ones.
fn all_named(names: &[&str], args: &[Value], kwargs: &Kwargs) -> Result<Kwargs, Error> {
    let mut named: Vec<(String, Value)> =
        names.iter().map(ToString::to_string).zip(args.iter().cloned()).collect();
    for name in kwargs.args() {
        named.push((name.to_owned(), kwargs.get(name)?));
    }
    Ok(named.into_iter().collect())
}

/// Unlike minijinja, Jinja2 does not escape slashes.
fn escape(value: &Value) -> Value {
    if value.is_safe() {
        return value.clone();
    }
    let entities = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&#34;"), ('\'', "&#39;")];
    Value::from_safe_string(
        entities.iter().fold(value.to_string(), |text, (c, entity)| text.replace(*c, entity)),
    )
}

/// Unlike minijinja's filter, this one also takes a mapping.
fn last(value: &Value) -> Result<Value, Error> {
    match value.kind() {
        ValueKind::Map => Ok(value.try_iter()?.last().unwrap_or_default()),
        _ => minijinja::filters::last(value.clone()),
    }
}

/// A regular expression of a template.
pub fn pattern(text: &str) -> Result<Pattern, String> {
    let (ignores_case, is_multiline) = (false, false);
    pattern_with_flags(text, ignores_case, is_multiline)
}

pub fn pattern_with_flags(
    text: &str,
    ignores_case: bool,
    is_multiline: bool,
) -> Result<Pattern, String> {
    let flags = [(ignores_case, "i"), (is_multiline, "m")];
    let flags: String = flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| *flag).collect();
    Pattern::with_flags(text, &flags).map_err(|error| error.to_string())
}

pub fn is_failed(result: &Json) -> bool {
    let code = result.get("rc").and_then(Json::as_i64).unwrap_or(0);
    result.get("failed").map_or(code != 0, is_truthy)
}

pub fn is_changed(result: &Json) -> bool {
    let one = |result: &Json| result.get("changed").is_some_and(is_truthy);
    let items = result.get("results").and_then(Json::as_array);
    match result.get("changed") {
        None => items.is_some_and(|items| items.iter().any(one)),
        Some(changed) => is_truthy(changed),
    }
}

pub fn is_skipped(result: &Json) -> bool {
    result.get("skipped").is_some_and(is_truthy)
}

/// The name of a value's type in Python.
pub fn type_name(value: &Json) -> &'static str {
    match value {
        Json::Null => "NoneType",
        Json::Bool(_) => "bool",
        Json::Number(number) if number.is_f64() => "float",
        Json::Number(_) => "int",
        Json::String(_) => "str",
        Json::Array(_) => "list",
        Json::Object(_) => "dict",
    }
}

/// The items of a list, the keys of a mapping, or a single value.
fn list(value: Option<&Json>) -> Vec<Json> {
    match value {
        None | Some(Json::Null) => Vec::new(),
        Some(Json::Array(items)) => items.clone(),
        Some(Json::Object(map)) => map.keys().map(|key| json!(key)).collect(),
        Some(one) => vec![one.clone()],
    }
}

/// The items of a value, as Python iterates over it: a string has its characters.
fn items(value: Option<&Json>) -> Result<Vec<Json>, String> {
    match value {
        Some(Json::String(text)) => Ok(text.chars().map(|c| json!(c)).collect()),
        Some(one @ (Json::Bool(_) | Json::Number(_))) => Err(format!("{one} is not a list")),
        other => Ok(list(other)),
    }
}
