//! Filters that need more than their arguments: random numbers, or files of the operator's machine.

use crate::template::environment::{Arguments, scope};
use crate::template::python_random::PythonRandom;
use crate::template::random::LETTERS;
use crate::template::scope::ScopeData;
use crate::template::{EvalError, lookups};
use mesoform_modules::{password_hash, salt_length, text_of};
use minijinja::{Environment, Error, Value};
use serde_json::{Map, Value as Json, json};
use std::sync::Arc;

type ScopedFilter = fn(&Arc<ScopeData>, Json, &Arguments) -> Result<Json, EvalError>;

const FILTERS: &[(&str, ScopedFilter)] = &[
    ("expanduser", |scope, value, _| first_result(run_lookup(scope, "expanduser", value)?)),
    ("expandvars", |scope, value, _| first_result(run_lookup(scope, "expandvars", value)?)),
    ("fileglob", |scope, value, _| run_lookup(scope, "fileglob", value).map(Json::Array)),
    ("password_hash", |scope, value, call_args| {
        let known = ["hashtype", "ident", "rounds", "salt", "salt_size"];
        call_args.only(&known).map_err(EvalError::Failed)?;
        let text = |at, name| call_args.text(at, name).filter(|text| !text.is_empty());
        let number = |at, name| match text(at, name).map(|text| text.parse::<u32>()) {
            Some(Err(_)) => Err(EvalError::Failed(format!("{name} must be a number"))),
            number => Ok(number.and_then(Result::ok)),
        };
        if value.is_array() || value.is_object() {
            return Err(EvalError::Failed("password_hash takes a text".to_owned()));
        }
        let kind = text(0, "hashtype").unwrap_or_else(|| "sha512".to_owned());
        let size = number(2, "salt_size")?.map_or(salt_length(&kind), |size| size.min(64) as usize);
        let salt = text(1, "salt").unwrap_or_else(|| scope.context.random.text(LETTERS, size));
        let hash =
            password_hash(&text_of(&value), &kind, &salt, number(3, "rounds")?.map(u64::from));
        let hash = hash.map_err(EvalError::Failed)?;
        // The versions of bcrypt differ only in their names.
        Ok(match text(4, "ident").filter(|_| hash.starts_with("$2b$")) {
            Some(ident) if ident == "2a" || ident == "2b" || ident == "2y" => {
                hash.replacen("2b", &ident, 1)
            }
            Some(ident) => {
                return Err(EvalError::Failed(format!("the ident {ident} is not supported")));
            }
            None => hash,
        }
        .into())
    }),
    ("random", random),
    ("random_mac", |scope, value, call_args| {
        let start = text_of(&value).to_lowercase();
        let missing = 6usize.saturating_sub(start.split(':').count());
        // The smallest number with ten hexadecimal digits, which are enough for five bytes.
        let lowest = 1u64 << 36;
        let number = lowest + random_generator(scope, call_args.get(0, "seed"))((1 << 40) - lowest);
        let digits = format!("{number:x}");
        let more = (0..missing).filter_map(|at| digits.get(2 * at..2 * at + 2));
        Ok(std::iter::once(start.as_str()).chain(more).collect::<Vec<_>>().join(":").into())
    }),
    ("realpath", |scope, value, _| first_result(run_lookup(scope, "realpath", value)?)),
    ("shuffle", |scope, value, call_args| {
        let Ok(mut items) = super::items(Some(&value)) else { return Ok(value) };
        let mut below = random_generator(scope, call_args.get(0, "seed"));
        for last in (1..items.len()).rev() {
            items.swap(last, below(last as u64 + 1) as usize);
        }
        Ok(items.into())
    }),
];

pub fn add(environment: &mut Environment<'static>) {
    for &(name, filter) in FILTERS {
        super::add_json_filter(environment, name, move |state, value, call_args| {
            let scope = scope(state)?;
            match filter(&scope, value, call_args) {
                Err(EvalError::Unanswered(request)) => Err(scope.request(*request)),
                result => Ok(result.map_err(|error| error.to_string())),
            }
        });
    }
    super::undefined::add_filter(environment, "extract", Value::from_function(extract));
}

/// Returns `container[key]`, indexed further by each key in `more`. Only that item is rendered: a host in
/// `hostvars` may have other variables whose templates fail.
fn extract(key: &Value, container: &Value, more: Option<Value>) -> Result<Value, Error> {
    let mut found = container.get_item(key)?;
    match more {
        Some(keys) if keys.as_str().is_none() && keys.as_i64().is_none() => {
            for key in keys.try_iter()?.checked() {
                found = found.get_item(&key?)?;
            }
        }
        Some(key) => found = found.get_item(&key)?,
        None => {}
    }
    Ok(found)
}

/// Returns a function that generates a random number below a limit. It uses Python's generator if
/// there is a seed, and otherwise the task's generator.
fn random_generator<'a>(
    scope: &'a Arc<ScopeData>,
    seed: Option<&Json>,
) -> Box<dyn FnMut(u64) -> u64 + 'a> {
    match seed.filter(|seed| !seed.is_null()) {
        Some(seed) => {
            let mut random = PythonRandom::new(seed);
            Box::new(move |limit| random.below(limit))
        }
        None => Box::new(move |limit| scope.context.random.below(limit)),
    }
}

fn random(scope: &Arc<ScopeData>, value: Json, call_args: &Arguments) -> Result<Json, EvalError> {
    let mut below = random_generator(scope, call_args.get(2, "seed"));
    if let Some(end) = value.as_i64() {
        let start = call_args.number(0, "start").unwrap_or(0);
        let step = call_args.number(1, "step").unwrap_or(1).max(1);
        let range = end.saturating_sub(start).saturating_add(step - 1) / step;
        let number = below(u64::try_from(range).unwrap_or(0)) as i64;
        return Ok(json!(start.saturating_add(step.saturating_mul(number))));
    }
    let mut items = super::items(Some(&value)).map_err(EvalError::Failed)?;
    if items.is_empty() || call_args.flag(0, "start") || call_args.flag(1, "step") {
        let cause = "random takes a number, or a list that is not empty without start and step";
        return Err(EvalError::Failed(cause.to_owned()));
    }
    Ok(items.swap_remove(below(items.len() as u64) as usize))
}

/// The results of a lookup on the operator's machine.
fn run_lookup(scope: &Arc<ScopeData>, name: &str, value: Json) -> Result<Vec<Json>, EvalError> {
    lookups::evaluate(scope, name, vec![value], Map::new())
}

/// The first result of a lookup.
fn first_result(found: Vec<Json>) -> Result<Json, EvalError> {
    Ok(found.into_iter().next().unwrap_or_default())
}
