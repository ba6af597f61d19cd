//! The functions of JMESPath.

use super::{Expression, Result, flat, is_equal, order};
use serde_json::{Number, Value, json};
use std::cmp::Ordering;

/// Calls a function.
pub(super) fn call(name: &str, arguments: &[Expression], value: &Value) -> Result<Value> {
    let invalid_call =
        || format!("json_query: {name}() does not exist, or its arguments are wrong");
    let (mut values, mut key) = (Vec::new(), None);
    for argument in arguments {
        match argument {
            Expression::Reference(inner) => key = Some(&**inner),
            other => values.push(other.evaluate(value)?),
        }
    }
    if let Some(key) = key {
        let [Value::Array(items)] = &values[..] else { return Err(invalid_call()) };
        let keys = items.iter().map(|item| key.evaluate(item)).collect::<Result<Vec<_>>>()?;
        return Ok(match name {
            "map" => keys.into(),
            "sort_by" => sorted(items, &keys).ok_or_else(invalid_call)?.into(),
            "min_by" => extreme(items, &keys, Ordering::Less).ok_or_else(invalid_call)?,
            "max_by" => extreme(items, &keys, Ordering::Greater).ok_or_else(invalid_call)?,
            _ => return Err(invalid_call()),
        });
    }
    Ok(match (name, &values[..]) {
        ("length", [Value::String(text)]) => text.chars().count().into(),
        ("length", [Value::Array(items)]) => items.len().into(),
        ("length", [Value::Object(map)]) => map.len().into(),
        ("contains", [Value::Array(items), wanted]) => {
            items.iter().any(|item| is_equal(item, wanted)).into()
        }
        ("contains", [Value::String(text), Value::String(part)]) => text.contains(part).into(),
        ("starts_with", [Value::String(text), Value::String(part)]) => {
            text.starts_with(part).into()
        }
        ("ends_with", [Value::String(text), Value::String(part)]) => text.ends_with(part).into(),
        ("keys", [Value::Object(map)]) => map.keys().cloned().collect(),
        ("values", [Value::Object(map)]) => map.values().cloned().collect(),
        ("merge", maps) => {
            let maps = maps.iter().map(|map| map.as_object().cloned().ok_or_else(invalid_call));
            Value::Object(maps.collect::<Result<Vec<_>>>()?.into_iter().flatten().collect())
        }
        ("join", [Value::String(separator), Value::Array(items)]) => {
            let texts = items.iter().map(|item| item.as_str().ok_or_else(invalid_call));
            texts.collect::<Result<Vec<_>>>()?.join(separator.as_str()).into()
        }
        ("reverse", [Value::Array(items)]) => items.iter().rev().cloned().collect(),
        ("reverse", [Value::String(text)]) => text.chars().rev().collect::<String>().into(),
        ("sort", [Value::Array(items)]) => sorted(items, items).ok_or_else(invalid_call)?.into(),
        ("min", [Value::Array(items)]) => {
            extreme(items, items, Ordering::Less).ok_or_else(invalid_call)?
        }
        ("max", [Value::Array(items)]) => {
            extreme(items, items, Ordering::Greater).ok_or_else(invalid_call)?
        }
        ("sum", [Value::Array(items)]) => {
            match items.iter().try_fold(0_i64, |sum, item| sum.checked_add(item.as_i64()?)) {
                Some(sum) => sum.into(),
                None => json!(items.iter().filter_map(Value::as_f64).sum::<f64>()),
            }
        }
        ("avg", [Value::Array(items)]) if items.is_empty() => Value::Null,
        ("avg", [Value::Array(items)]) => {
            json!(items.iter().filter_map(Value::as_f64).sum::<f64>() / items.len() as f64)
        }
        ("abs", [Value::Number(number)]) => match number.as_i64() {
            Some(number) => number.unsigned_abs().into(),
            None => json!(number.as_f64().map(f64::abs)),
        },
        ("ceil", [Value::Number(number)]) => rounded(number, f64::ceil),
        ("floor", [Value::Number(number)]) => rounded(number, f64::floor),
        ("not_null", values) => {
            values.iter().find(|value| !value.is_null()).cloned().unwrap_or_default()
        }
        ("to_array", [value]) => flat(value).into(),
        ("to_string", [Value::String(text)]) => text.clone().into(),
        ("to_string", [value]) => value.to_string().into(),
        ("to_number", [Value::String(text)]) => {
            text.parse::<Number>().map(Value::Number).unwrap_or_default()
        }
        ("to_number", [value]) => Some(value).filter(|value| value.is_number()).cloned().into(),
        ("type", [value]) => json!(match value {
            Value::Null => "null",
            Value::Bool(_) => "boolean",
            Value::Number(_) => "number",
            Value::String(_) => "string",
            Value::Array(_) => "array",
            Value::Object(_) => "object",
        }),
        _ => return Err(invalid_call()),
    })
}

fn rounded(number: &Number, round: fn(f64) -> f64) -> Value {
    match number.as_f64() {
        Some(float) if number.is_f64() => (round(float) as i64).into(),
        _ => number.clone().into(),
    }
}

/// Items in the order of their keys. `None`: the keys have no order, since they are neither all numbers nor all strings.
fn sorted(items: &[Value], keys: &[Value]) -> Option<Vec<Value>> {
    if !keys.iter().all(|key| order(key, &keys[0]).is_some()) {
        return None;
    }
    let mut pairs: Vec<(&Value, &Value)> = keys.iter().zip(items).collect();
    pairs.sort_by(|(left, _), (right, _)| order(left, right).unwrap_or(Ordering::Equal));
    Some(pairs.into_iter().map(|(_, item)| item.clone()).collect())
}

/// The item with the smallest (`Less`) or largest (`Greater`) key. As in Python, the first one wins a tie. `None`: the
/// keys have no order.
fn extreme(items: &[Value], keys: &[Value], wanted: Ordering) -> Option<Value> {
    let mut found = 0;
    for (at, key) in keys.iter().enumerate() {
        if order(key, &keys[found])? == wanted {
            found = at;
        }
    }
    Some(items.get(found).cloned().unwrap_or_default())
}
