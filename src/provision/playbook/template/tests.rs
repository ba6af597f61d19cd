//! Ansible's Jinja2 tests, such as `x is changed`. These are not unit tests. To add one, add it to
//! [`TESTS`].

use super::environment::{Arguments, scope};
use super::filters::{is_changed, is_failed, is_skipped, pattern_with_flags};
use super::plugins::ask_original;
use super::values::{is_truthy, to_json};
use super::versions;
use crate::Dialect;
use crate::python::PluginKind;
use mesoform_modules::{text_of, to_bool};
use minijinja::value::{Kwargs, Rest, ValueKind};
use minijinja::{Environment, Error, State, Value};
use serde_json::Value as Json;

type Test = fn(&Json, &Arguments) -> Result<bool, String>;

/// Tests of the results of tasks.
const RESULT_TESTS: &[(&[&str], Test)] = &[
    (&["changed", "change"], |value, _| Ok(is_changed(value))),
    (&["failed", "failure"], |value, _| Ok(is_failed(value))),
    (&["success", "succeeded", "successful"], |value, _| Ok(!is_failed(value))),
    (&["skipped", "skip"], |value, _| Ok(is_skipped(value))),
    (&["unreachable"], |value, _| Ok(is_truthy(&value["unreachable"]))),
    (&["reachable"], |value, _| Ok(!is_truthy(&value["unreachable"]))),
    (&["timedout"], |value, _| Ok(is_truthy(&value["timedout"]))),
    // As in Ansible, a task without `async` counts as started and finished.
    (&["started"], |value, _| Ok(value.get("started").is_none_or(is_truthy))),
    (&["finished"], |value, _| Ok(value.get("finished").is_none_or(is_truthy))),
];

const TESTS: &[(&[&str], Test)] = &[
    (&["match"], |value, call_args| matches(value, call_args, r"\A(?:", ")")),
    (&["search"], |value, call_args| matches(value, call_args, "(?:", ")")),
    (&["regex"], |value, call_args| {
        let kind = call_args.text(3, "match_type").unwrap_or_else(|| "search".to_owned());
        let (begin, end) = match kind.as_str() {
            "match" => (r"\A(?:", ")"),
            "fullmatch" => (r"\A(?:", r")\Z"),
            _ => ("(?:", ")"),
        };
        matches(value, call_args, begin, end)
    }),
    (&["contains"], |value, call_args| {
        let item = call_args.values.first().cloned().unwrap_or_default();
        Ok(match value {
            Json::Array(items) => items.contains(&item),
            Json::Object(map) => item.as_str().is_some_and(|key| map.contains_key(key)),
            Json::String(text) => text.contains(&text_of(&item)),
            _ => false,
        })
    }),
    (&["version", "version_compare"], |value, call_args| {
        version(value, call_args, Dialect::Modern)
    }),
    (&["subset", "issubset"], |value, call_args| {
        Ok(is_subset(Some(value), call_args.values.first()))
    }),
    (&["superset", "issuperset"], |value, call_args| {
        Ok(is_subset(call_args.values.first(), Some(value)))
    }),
    (&["all"], |value, _| Ok(value.as_array().is_some_and(|items| items.iter().all(is_truthy)))),
    (&["any"], |value, _| Ok(value.as_array().is_some_and(|items| items.iter().any(is_truthy)))),
    (&["truthy"], |value, call_args| Ok(is_true(value, call_args))),
    (&["falsy"], |value, call_args| Ok(!is_true(value, call_args))),
    (&["abs", "is_abs"], |value, _| Ok(value.as_str().is_some_and(|path| path.starts_with('/')))),
    (&["vault_encrypted"], |value, _| {
        Ok(value.as_str().is_some_and(mesoform_inventory::vault::is_encrypted))
    }),
    (&["uri"], |value, call_args| Ok(uri(value, call_args).is_some())),
    (&["url"], |value, call_args| {
        Ok(uri(value, call_args).is_some_and(|(scheme, rest)| {
            let host = rest.strip_prefix("//").unwrap_or_default();
            scheme == "file" || !(host.is_empty() || host.starts_with(['/', '?', '#']))
        }))
    }),
    (&["urn"], |value, call_args| {
        Ok(uri(value, call_args).is_some_and(|(scheme, _)| scheme == "urn"))
    }),
];

/// Tests that behave differently in the legacy dialect.
const OLD_TESTS: &[(&[&str], Test)] = &[(&["version", "version_compare"], |value, call_args| {
    version(value, call_args, Dialect::Legacy)
})];

/// Tests of files on the operator's machine.
const PATH_TESTS: &[&str] = &[
    "file",
    "is_file",
    "directory",
    "is_dir",
    "link",
    "is_link",
    "link_exists",
    "exists",
    "mount",
    "is_mount",
    "same_file",
    "is_same_file",
    "vaulted_file",
];

pub fn add(environment: &mut Environment<'static>, dialect: Dialect) {
    let old_tests = OLD_TESTS.iter().filter(|_| dialect == Dialect::Legacy);
    for (names, test) in RESULT_TESTS.iter().chain(TESTS).chain(old_tests) {
        for name in *names {
            let (name, test) = (*name, *test);
            let needs_result = dialect == Dialect::Modern
                && RESULT_TESTS.iter().any(|(names, _)| names.contains(&name));
            let call =
                move |state: &State<'_, '_>, value: &Value, args: Rest<Value>, kwargs: Kwargs| {
                    let call_args = Arguments::new(args, &kwargs)?;
                    let holds = match to_json(value)? {
                        json if needs_result && !json.is_object() => {
                            Err(format!("the test '{name}' takes the result of a task"))
                        }
                        json => test(&json, &call_args),
                    };
                    holds.or_else(|cause| {
                        let kind = PluginKind::Test;
                        ask_original(state, kind, name, value, call_args, cause)
                            .map(|it| it.is_true())
                    })
                };
            environment.add_test(name, call);
        }
    }
    for name in ["nan", "isnan"] {
        environment.add_test(name, |value: Value| f64::try_from(value).is_ok_and(f64::is_nan));
    }
    // As in Jinja2, everything that has a length is a sequence.
    environment.add_test("sequence", |value: &Value| {
        matches!(value.kind(), ValueKind::Map | ValueKind::Seq | ValueKind::String)
    });
    environment.add_test("iterable", |value: &Value| !value.is_none() && value.try_iter().is_ok());
    for name in PATH_TESTS {
        environment.add_test(
            *name,
            move |state: &State<'_, '_>,
                  path: String,
                  other: Option<String>|
                  -> Result<bool, Error> {
                let request = format!("is {}", name.trim_start_matches("is_"));
                let paths = std::iter::once(path).chain(other).map(Json::String).collect();
                Ok(scope(state)?.internal_lookup(&request, paths)?.as_bool() == Some(true))
            },
        );
    }
}

fn version(value: &Json, call_args: &Arguments, dialect: Dialect) -> Result<bool, String> {
    let (value, other) = (text_of(value), call_args.text(0, "version").unwrap_or_default());
    if value.is_empty() || other.is_empty() {
        return Err("version needs two versions, and one of them is empty".to_owned());
    }
    let operator = call_args.text(1, "operator").unwrap_or_else(|| "eq".to_owned());
    let kind = call_args.text(3, "version_type").filter(|kind| !kind.is_empty());
    if kind.is_some() && call_args.get(2, "strict").is_some_and(|strict| !strict.is_null()) {
        return Err("version takes either strict or version_type".to_owned());
    }
    let default_kind = if call_args.flag(2, "strict") { "strict" } else { "loose" };
    let order = match kind.as_deref().unwrap_or(default_kind) {
        "loose" if dialect == Dialect::Legacy => versions::compare_as_python_2(&value, &other),
        kind => versions::compare_as(kind, &value, &other)?,
    };
    let holds = versions::holds(order, &operator);
    holds.ok_or_else(|| format!("'{operator}' is not an operator for versions"))
}

fn matches(value: &Json, call_args: &Arguments, begin: &str, end: &str) -> Result<bool, String> {
    let text = text_of(value);
    let regex = call_args.text(0, "pattern").ok_or("a pattern is missing")?;
    let pattern = pattern_with_flags(
        &format!("{begin}{regex}{end}"),
        call_args.flag(1, "ignorecase"),
        call_args.flag(2, "multiline"),
    )?;
    Ok(pattern.is_match(&text))
}

/// The scheme of a URI in lower case, and the rest of the URI. As in Ansible, the scheme may be
/// missing. `None`: the value is not a string, or the test's argument `schemes` lists only other
/// schemes.
fn uri<'v>(value: &'v Json, call_args: &Arguments) -> Option<(String, &'v str)> {
    let text = value.as_str()?;
    let is_scheme = |text: &str| {
        text.starts_with(|c: char| c.is_ascii_alphabetic())
            && text.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
    };
    let (scheme, rest) =
        text.split_once(':').filter(|(scheme, _)| is_scheme(scheme)).unwrap_or(("", text));
    let scheme = scheme.to_lowercase();
    let schemes =
        call_args.get(0, "schemes").and_then(Json::as_array).filter(|all| !all.is_empty());
    let is_accepted =
        schemes.is_none_or(|schemes| schemes.iter().any(|allowed| *allowed == scheme));
    is_accepted.then_some((scheme, rest))
}

/// Whether the value is truthy. With `convert_bool`, words such as `no` are parsed as booleans.
fn is_true(value: &Json, call_args: &Arguments) -> bool {
    let named = Some(value).filter(|_| call_args.flag(0, "convert_bool")).and_then(to_bool);
    named.unwrap_or_else(|| is_truthy(value))
}

/// Whether both values are lists, and `others` contains all `items`.
fn is_subset(items: Option<&Json>, others: Option<&Json>) -> bool {
    let (Some(Json::Array(items)), Some(Json::Array(others))) = (items, others) else {
        return false;
    };
    items.iter().all(|item| others.contains(item))
}
