//! Finds filters and tests by their names, and calls them.
//!
//! To add one, add a function to a table of `builtin` or `ansible`, and typical arguments to `comparison`. One of a collection
//! is listed with its full name. Where the function does not know the original's result, it returns
//! [`Error::unsupported`], and the original runs in Python.

pub mod ansible;
pub mod builtin;

use crate::environment::{Env, Kind};
use mesoform_value::{Args, Error, ErrorKind, Result, Value};
use std::collections::HashMap;
use std::sync::LazyLock;

pub type Filter = fn(&Env, Value, Args) -> Result<Value>;
pub type Test = fn(&Env, Value, Args) -> Result<bool>;
pub type Table<F> = &'static [(&'static str, F)];

/// All other filters and tests are not called with an undefined value or argument: their result is undefined.
const ACCEPT_UNDEFINED: &[&str] = &[
    "d",
    "default",
    "defined",
    "mandatory",
    "ternary",
    "type_debug",
    "undefined",
    "vault_encrypted",
];

/// Tests that could also be used as filters before Ansible 2.9: `result|failed`.
pub const OLD_FILTERS: &[&str] = &[
    "change",
    "changed",
    "exists",
    "failed",
    "failure",
    "finished",
    "is_dir",
    "is_file",
    "is_link",
    "issubset",
    "issuperset",
    "link_exists",
    "match",
    "reachable",
    "regex",
    "search",
    "skip",
    "skipped",
    "started",
    "succeeded",
    "success",
    "successful",
    "unreachable",
    "version_compare",
];

static FILTERS: LazyLock<HashMap<&str, Filter>> =
    LazyLock::new(|| by_name([builtin::FILTERS, ansible::FILTERS]));
static TESTS: LazyLock<HashMap<&str, Test>> =
    LazyLock::new(|| by_name([builtin::TESTS, ansible::TESTS]));

/// Those of collections also have their short names, as before Ansible 2.10.
fn by_name<F: Copy>(groups: [&[Table<F>]; 2]) -> HashMap<&'static str, F> {
    let entries = || groups.into_iter().flatten().copied().flatten().copied();
    let short = entries().filter_map(|(name, call)| Some((name.rsplit_once('.')?.1, call)));
    short.chain(entries()).collect()
}

fn listed_name(name: &str) -> &str {
    // ansible.netcommon redirects to ansible.utils.
    let prefixes = ["ansible.builtin.", "ansible.legacy.", "ansible.netcommon."];
    prefixes.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name)
}

pub fn is_built_in(kind: Kind, name: &str) -> bool {
    let name = listed_name(name);
    match kind {
        Kind::Filter => FILTERS.contains_key(name) || OLD_FILTERS.contains(&name),
        Kind::Test => TESTS.contains_key(name),
    }
}

/// Applies a filter or test. As in Ansible, an error is deferred: the result is an undefined value.
pub fn apply(env: &Env, kind: Kind, name: &str, value: Value, args: &Args) -> Result<Value> {
    returned(call(env, kind, name, value, args))
}

/// The value of a call. Ansible defers its error, and turns a range into a list.
pub fn returned(result: Result<Value>) -> Result<Value> {
    match result {
        Ok(range @ Value::Range(_)) => range.items().map(Value::from),
        result => Value::deferred(result),
    }
}

/// Like [`apply`] for each value, but with a single request to Python.
pub fn apply_to_all(
    env: &Env,
    kind: Kind,
    name: &str,
    values: &[Value],
    args: &Args,
) -> Result<Vec<Value>> {
    let is_python = !is_built_in(kind, name) || env.is_replaced(kind, name);
    if is_python && !values.is_empty() && values.iter().all(|value| value.check().is_ok()) {
        return in_python(env, kind, name, values, args, None);
    }
    values.iter().map(|value| apply(env, kind, name, value.clone(), args)).collect()
}

fn call(env: &Env, kind: Kind, name: &str, value: Value, args: &Args) -> Result<Value> {
    let listed = listed_name(name);
    if !ACCEPT_UNDEFINED.contains(&listed) {
        match value.check() {
            Err(error) if kind == Kind::Test && error.kind == ErrorKind::Undefined => {
                // Before Ansible 2.19, `missing is string` was false.
                if !env.is_legacy() {
                    return Err(Error::undefined(format!(
                        "{error}; check 'is defined' before the test '{name}', or use --dialect legacy for a role from before Ansible 2.19"
                    )));
                }
            }
            checked => checked.and_then(|()| args.check())?,
        }
    }
    // Before Ansible 2.19, `omit` was a placeholder string that these filters do not change.
    if matches!(
        (kind, &value, listed),
        (Kind::Filter, Value::Omit, "lower" | "quote" | "string" | "trim")
    ) && env.is_legacy()
    {
        return Ok(value);
    }
    // Our errors are not always Ansible's, so they must not become the name of a type.
    if listed == "type_debug" {
        value.is_defined()?;
    }
    let result = match kind {
        _ if env.is_replaced(kind, name) => None,
        Kind::Filter if !OLD_FILTERS.contains(&listed) => {
            FILTERS.get(listed).map(|filter| filter(env, value.clone(), args.clone()))
        }
        _ => TESTS.get(listed).map(|test| test(env, value.clone(), args.clone()).map(Value::Bool)),
    };
    let refusal = match result {
        None => None,
        Some(Err(mut error))
            if matches!(error.kind, ErrorKind::Failed | ErrorKind::Unsupported) =>
        {
            let noun = if kind == Kind::Filter { "filter" } else { "test" };
            error.message = format!("{noun} '{name}': {error}");
            if error.kind == ErrorKind::Failed {
                return Err(env.explained(kind, name, value, args, error));
            }
            Some(error)
        }
        Some(result) => return result,
    };
    let result = in_python(env, kind, name, &[value], args, refusal)?.pop();
    result.ok_or_else(|| Error::failed(format!("'{name}' returned no value")))
}

fn in_python(
    env: &Env,
    kind: Kind,
    name: &str,
    values: &[Value],
    args: &Args,
    refusal: Option<Error>,
) -> Result<Vec<Value>> {
    let results = env.plugin(kind, name, values, args, refusal)?;
    match kind {
        Kind::Filter => Ok(results),
        Kind::Test => results.iter().map(|result| result.is_true().map(Value::Bool)).collect(),
    }
}
