//! `a.b`, `a[b]` and `a[b:c]`. As in Jinja2, the first two fall back on each other, and what does not exist is undefined.

use super::methods;
use super::time;
use crate::environment::Env;
use mesoform_value::{Error, Key, Range, Result, Value};
use num_traits::{Signed, ToPrimitive};
use std::rc::Rc;

/// How the error of a missing attribute or item begins.
pub const MISSING: &str = "object of type";

pub fn attribute(env: &Env, value: &Value, name: &str) -> Result<Value> {
    if let Some(found) = own_attribute(env, value, name)? {
        return Ok(found);
    }
    let key = name.into();
    own_item(value, &key)?.map_or_else(|| missing(value, &key), Ok)
}

pub fn item(env: &Env, value: &Value, key: &Value) -> Result<Value> {
    let found = match (own_item(value, key)?, key.as_str()) {
        (None, Some(name)) => own_attribute(env, value, name)?,
        (found, _) => found,
    };
    found.map_or_else(|| missing(value, key), Ok)
}

fn missing(value: &Value, key: &Value) -> Result<Value> {
    let key = key.repr().unwrap_or_else(|_| key.type_name().to_owned());
    match value {
        Value::Undefined(_) => Ok(value.clone()),
        Value::Empty => Err(Error::failed(format!(
            "an 'if' without 'else' is false, and has no attribute {key}"
        ))),
        _ => Ok(Value::undefined(format!(
            "{MISSING} '{}' has no attribute {key}",
            value.type_name()
        ))),
    }
}

/// Python's `getattr`.
pub fn own_attribute(env: &Env, value: &Value, name: &str) -> Result<Option<Value>> {
    match value {
        Value::Object(object) => Rc::clone(object).attribute(name),
        Value::Date(_) | Value::DateTime(..) | Value::Duration(_) => {
            time::attribute(env, value, name)
        }
        Value::Undefined(_) | Value::Empty => Ok(None),
        _ => methods::attribute(env, value, name),
    }
}

/// Python's `value[key]`. The item may be undefined.
pub fn own_item(value: &Value, key: &Value) -> Result<Option<Value>> {
    if value.check().is_err() {
        return Ok(None);
    }
    key.check()?;
    if let Value::Dict(dict) = value {
        let is_key = key.as_str().is_some() || Key::new(key.clone()).is_ok();
        return if is_key { dict.raw_get(key.clone()) } else { Ok(None) };
    }
    let Some(at) = index(value, key) else { return Ok(None) };
    Ok(match value {
        Value::List(list) | Value::Tuple(list) => list.raw_get(at)?,
        Value::Str(text) => text.chars().nth(at).map(Value::from),
        Value::Markup(text) => text.chars().nth(at).map(|c| Value::Markup(c.to_string().into())),
        Value::Bytes(bytes) => bytes.get(at).copied().map(Value::from),
        Value::Range(range) => Some(range.at(at).into()),
        _ => None,
    })
}

fn index(value: &Value, key: &Value) -> Option<usize> {
    let (at, length) = (key.as_int()?.to_isize()?, value.length().ok()?);
    usize::try_from(at).ok().or(length.checked_add_signed(at)).filter(|at| *at < length)
}

/// `bounds` are start, stop and step.
pub fn slice(value: &Value, bounds: &[Value; 3]) -> Result<Value> {
    if value.check().is_err() {
        return Ok(value.clone());
    }
    let picked = indices(value.length()?, bounds)?;
    let positions = || (0..picked.len()).map(|at| picked.at(at) as usize);
    let part = |text: &str| {
        let chars: Vec<char> = text.chars().collect();
        positions().filter_map(|at| chars.get(at)).collect::<String>().into()
    };
    Ok(match value {
        Value::List(list) => Value::List(list.pick(positions())),
        Value::Tuple(list) => Value::Tuple(list.pick(positions())),
        Value::Str(text) => Value::Str(part(text)),
        Value::Markup(text) => Value::Markup(part(text)),
        Value::Bytes(bytes) => {
            Value::Bytes(positions().filter_map(|at| bytes.get(at).copied()).collect())
        }
        Value::Range(range) => {
            let at = |index: i64| range.step.checked_mul(index)?.checked_add(range.start);
            match (at(picked.start), at(picked.stop), range.step.checked_mul(picked.step)) {
                (Some(start), Some(stop), Some(step)) if step.unsigned_abs() < i64::MAX as u64 => {
                    Value::Range(Range { start, stop, step })
                }
                _ => return Err(Error::unsupported("the range is too large")),
            }
        }
        _ => return Err(value.wrong_type("a list or a string")),
    })
}

fn indices(length: usize, [start, stop, step]: &[Value; 3]) -> Result<Range> {
    let number = |bound: &Value| match bound.as_int() {
        Some(number) if number.is_negative() => Ok(Some(number.to_i64().unwrap_or(-i64::MAX))),
        Some(number) => Ok(Some(number.to_i64().unwrap_or(i64::MAX))),
        None if bound.is_none() => Ok(None),
        None => Err(bound.wrong_type("an integer as the bound of a slice")),
    };
    let length = Value::from(length).require_i64()?;
    let step = number(step)?.unwrap_or(1);
    let (first, last) = match step {
        0 => return Err(Error::failed("slice step cannot be zero")),
        1.. => (0, length),
        _ => (length - 1, -1),
    };
    let inside =
        |at: i64| (if at < 0 { at + length } else { at }).clamp(first.min(last), first.max(last));
    Ok(Range {
        start: number(start)?.map_or(first, inside),
        stop: number(stop)?.map_or(last, inside),
        step,
    })
}
