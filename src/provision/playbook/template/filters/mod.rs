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

pub use old::old_filter;

use super::environment::{Arguments, failed};
use super::values::{from_json, is_truthy, to_json};
use crate::Dialect;
use mesoform_modules::Pattern;
use minijinja::value::{Kwargs, Rest, ValueKind};
use minijinja::{Environment, Error, ErrorKind, State, Value};
use serde_json::{Value as Json, json};

type Filter = fn(Json, &Arguments) -> Result<Json, String>;

pub fn add(environment: &mut Environment<'static>, dialect: Dialect) {
    let tables = [
        addresses::FILTERS,
        layout::FILTERS,
        lists::FILTERS,
        numbers::FILTERS,
        paths::FILTERS,
        texts::FILTERS,
    ];
    for (name, filter) in tables.into_iter().flatten() {
        let filter = *filter;
        environment.add_filter(*name, move |value: &Value, args: Rest<Value>, kwargs: Kwargs| {
            let call_args = Arguments::new(args, &kwargs)?;
            filter(to_json(value)?, &call_args).map(|json| from_json(&json)).map_err(failed)
        });
    }
    for name in ["default", "d"] {
        environment.add_filter(name, default);
    }
    environment.add_filter("mandatory", |value: &Value, message: Option<String>| {
        match value.is_undefined() {
            true => {
                let message =
                    message.unwrap_or_else(|| "Mandatory variable not defined.".to_owned());
                Err(Error::new(ErrorKind::UndefinedError, message))
            }
            false => Ok(value.clone()),
        }
    });
    environment.add_filter("sort", sort);
    environment.add_filter("dictsort", dictsort);
    environment.add_filter("striptags", minijinja_contrib::filters::striptags);
    scoped::add(environment);
    selection::add(environment);
    if dialect == Dialect::Legacy {
        old::add(environment);
    }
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
fn sort(state: &State<'_, '_>, value: Value, kwargs: Kwargs) -> Result<Value, Error> {
    if matches!(value.kind(), ValueKind::Seq | ValueKind::Iterable) && !kwargs.has("attribute") {
        to_json(&value)?;
    }
    minijinja::filters::sort(state, value, kwargs)
}

/// `dictsort(case_sensitive, by, reverse)`. minijinja only takes named arguments.
fn dictsort(value: &Value, args: Rest<Value>, kwargs: Kwargs) -> Result<Value, Error> {
    let names = ["case_sensitive", "by", "reverse"].map(str::to_owned);
    let mut named: Vec<(String, Value)> = names.into_iter().zip(args.iter().cloned()).collect();
    for name in kwargs.args() {
        named.push((name.to_owned(), kwargs.get(name)?));
    }
    minijinja::filters::dictsort(value, named.into_iter().collect())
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
