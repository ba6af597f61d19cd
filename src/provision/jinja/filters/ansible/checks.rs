//! Truth, types, and the results of tasks.

use super::arguments::{flag, flag_or, given, if_true, read_items, text_of};
use crate::environment::{Env, STILL_ENCRYPTED};
use crate::filters::{Filter, Table, Test};
use crate::python;
use mesoform_value::{Args, Dict, Error, ErrorKind, Result, Value, text};

pub const FILTERS: Table<Filter> = &[
    ("bool", to_bool),
    ("mandatory", mandatory),
    ("ternary", ternary),
    ("type_debug", |_, value, args| args.none().map(|()| value.type_name().into())),
];

pub const TESTS: Table<Test> = &[
    ("all", |_, value, args| args.none().and_then(|()| Ok(!has_item_with_truth(&value, false)?))),
    ("any", |_, value, args| args.none().and_then(|()| has_item_with_truth(&value, true))),
    ("change", is_changed),
    ("changed", is_changed),
    ("contains", |_, value, args| python::contains(&value, &args.bind(["value"], [])?.0[0])),
    ("failed", is_failed),
    ("failure", is_failed),
    ("falsy", |env, value, args| Ok(!is_truthy(env, value, args)?)),
    // A task without `async` counts as started and finished.
    ("finished", |env, value, args| flag_or(result(env, value, args)?.get("finished")?, true)),
    ("isnan", is_nan),
    ("nan", is_nan),
    ("reachable", |env, value, args| Ok(!flag(result(env, value, args)?.get("unreachable")?)?)),
    ("skip", is_skipped),
    ("skipped", is_skipped),
    ("started", |env, value, args| flag_or(result(env, value, args)?.get("started")?, true)),
    ("succeeded", is_success),
    ("success", is_success),
    ("successful", is_success),
    ("timedout", |env, value, args| match if_true(result(env, value, args)?.get("timedout")?)? {
        Some(details) => flag(details.require_dict()?.get("period")?),
        None => Ok(false),
    }),
    ("truthy", is_truthy),
    ("unreachable", |env, value, args| flag(result(env, value, args)?.get("unreachable")?)),
    ("vault_encrypted", |_, value, args| match args.none().and(value.check()) {
        Err(error) if error.message == STILL_ENCRYPTED => Ok(true),
        checked => checked.map(|()| false),
    }),
];

fn to_bool(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    Ok(Value::Bool(match value.as_str() {
        Some(text) => matches!(text.to_lowercase().as_str(), "yes" | "on" | "true" | "1"),
        None => read_items(&value).and(value.equals(&1.into()))?,
    }))
}

fn mandatory(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [message]) = args.bind([], ["msg"])?;
    match value {
        Value::Undefined(error) if error.kind == ErrorKind::Undefined => {
            Err(Error::failed(match given(message) {
                Some(message) => text_of(&message)?,
                None => format!("Mandatory variable not defined: {error}"),
            }))
        }
        Value::Empty => {
            Err(Error::failed("a mandatory value is an 'if' without 'else' that is false"))
        }
        _ => Ok(value),
    }
}

fn ternary(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([if_true, if_false], [if_none]) = args.bind(["true_val", "false_val"], ["none_val"])?;
    Ok(match given(if_none) {
        Some(if_none) if value.is_none() => if_none,
        _ if value.is_true()? => if_true,
        _ => if_false,
    })
}

fn has_item_with_truth(value: &Value, truth: bool) -> Result<bool> {
    for item in value.raw_items()? {
        if item.is_true()? == truth {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_truthy(_: &Env, value: Value, args: Args) -> Result<bool> {
    let ([], [converts]) = args.bind([], ["convert_bool"])?;
    if !flag(converts)? {
        return value.is_true();
    }
    read_items(&value)?;
    if matches!(value, Value::Str(_) | Value::Markup(_) | Value::Bytes(_)) {
        let word = text_of(&value)?.to_lowercase();
        if matches!(word.trim_matches(text::is_space), "n" | "no" | "off" | "0" | "false" | "f") {
            return Ok(false);
        }
    }
    value.is_true()
}

fn is_nan(_: &Env, value: Value, args: Args) -> Result<bool> {
    args.none()?;
    Ok((value.is_number() || matches!(value, Value::Empty)) && value.require_f64()?.is_nan())
}

fn result(env: &Env, value: Value, args: Args) -> Result<Dict> {
    args.none()?;
    match value.checked()? {
        Value::Dict(result) => Ok(result),
        _ if env.is_legacy() => Ok(Dict::default()),
        other => Err(other.wrong_type("the result of a task")),
    }
}

fn is_failed(env: &Env, value: Value, args: Args) -> Result<bool> {
    let result = result(env, value, args)?;
    match result.get("failed")? {
        None if env.is_legacy() => flag(result.get("rc")?),
        failed => flag(failed),
    }
}

fn is_success(env: &Env, value: Value, args: Args) -> Result<bool> {
    Ok(!is_failed(env, value, args)?)
}

fn is_skipped(env: &Env, value: Value, args: Args) -> Result<bool> {
    flag(result(env, value, args)?.get("skipped")?)
}

fn is_changed(env: &Env, value: Value, args: Args) -> Result<bool> {
    let result = result(env, value, args)?;
    if let Some(changed) = result.get("changed")? {
        return changed.is_true();
    }
    let Some(Value::List(items)) = result.get("results")? else { return Ok(false) };
    match items.get(0)? {
        Some(Value::Dict(_)) => {}
        None if !env.is_legacy() => return Err(Error::failed("the list 'results' is empty")),
        _ => return Ok(false),
    }
    for item in items.raw_items()? {
        if flag(item.require_dict()?.get("changed")?)? {
            return Ok(true);
        }
    }
    Ok(false)
}
