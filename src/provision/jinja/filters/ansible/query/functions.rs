//! The functions of JMESPath.

use super::{Expression, is_number, values_of};
use crate::environment::{Env, Kind};
use crate::filters;
use crate::filters::ansible::json::to_json;
use crate::python::{self, Operator};
use mesoform_value::{Args, Error, Result, Value};

pub(super) fn call(
    env: &Env,
    name: &str,
    arguments: &[Expression],
    value: &Value,
) -> Result<Value> {
    match (name, arguments) {
        ("map", [Expression::Reference(key), list])
        | ("max_by" | "min_by" | "sort_by", [list, Expression::Reference(key)]) => {
            let list @ Value::List(_) = list.evaluate(env, value)? else {
                return Err(invalid(name));
            };
            let items = list.items()?;
            let keys =
                items.iter().map(|item| key.evaluate(env, item)).collect::<Result<Vec<_>>>()?;
            if name == "map" { Ok(keys.into()) } else { by_order(env, name, keys, items) }
        }
        _ => {
            let values = arguments.iter().map(|argument| argument.evaluate(env, value));
            with_values(env, name, &values.collect::<Result<Vec<_>>>()?)
        }
    }
}

fn invalid(name: &str) -> Error {
    Error::unsupported(format!("{name}() does not exist, or its arguments are wrong"))
}

fn is_text(value: &Value) -> bool {
    matches!(value, Value::Str(_))
}

fn with_values(env: &Env, name: &str, values: &[Value]) -> Result<Value> {
    use Value::{Dict, Float, Int, List, Str};
    let filter = |name, value: &Value, args: &[Value]| {
        filters::apply(env, Kind::Filter, name, value.clone(), &Args::new(args.to_vec()))?.checked()
    };
    Ok(match (name, values) {
        ("abs", [number @ (Int(_) | Float(_))]) => filter("abs", number, &[])?,
        ("avg", [List(list)]) if list.is_empty() => Value::None,
        ("avg", [List(list)]) => python::operate(
            Operator::Divide,
            &with_values(env, "sum", values)?,
            &list.len().into(),
        )?,
        ("ceil", [Float(number)]) => python::to_int(&number.ceil().into())?.into(),
        ("floor", [Float(number)]) => python::to_int(&number.floor().into())?.into(),
        ("ceil" | "floor", [same @ Int(_)])
        | ("to_array", [same @ List(_)])
        | ("to_number", [same @ (Int(_) | Float(_))])
        | ("to_string", [same @ Str(_)]) => same.clone(),
        ("contains", [all @ (List(_) | Str(_)), part]) => python::contains(all, part)?.into(),
        ("ends_with", [Str(text), Str(part)]) => text.ends_with(&**part).into(),
        ("join", [Str(_), list @ List(_)]) if list.items()?.iter().all(is_text) => {
            filter("join", list, &values[..1])?
        }
        ("keys", [Dict(dict)]) => dict.keys().into(),
        ("length", [value @ (Str(_) | List(_) | Dict(_))]) => value.length()?.into(),
        ("max" | "min" | "sort", [list @ List(_)]) => {
            by_order(env, name, list.items()?, list.items()?)?
        }
        ("merge", [Dict(first), others @ ..]) => {
            let merged = first.copy();
            for other in others {
                merged.update(other.require_dict().map_err(|_| invalid(name))?);
            }
            merged.into()
        }
        ("not_null", [_, ..]) => values.iter().find(|value| !value.is_none()).cloned().into(),
        ("reverse", [value @ (Str(_) | List(_))]) => {
            python::slice(value, &[Value::None, Value::None, (-1).into()])?
        }
        ("starts_with", [Str(text), Str(part)]) => text.starts_with(&**part).into(),
        ("sum", [list @ List(_)]) if list.items()?.iter().all(is_number) => {
            filter("sum", list, &[])?
        }
        ("to_array", [_]) => values.to_vec().into(),
        ("to_number", [text @ Str(_)]) => {
            python::to_int(text).map_or_else(|_| python::to_float(text).ok().into(), Int)
        }
        ("to_number", [Value::None | Value::Bool(_) | List(_) | Dict(_)]) => Value::None,
        ("to_string", [value]) if type_name(value).is_some() => {
            let named = vec![("separators".to_owned(), ",:".into())];
            to_json(env, value.clone(), Args { values: Vec::new(), named })?
        }
        ("type", [value]) => type_name(value).into(),
        ("values", [Dict(dict)]) => values_of(dict)?.into(),
        _ => return Err(invalid(name)),
    })
}

fn type_name(value: &Value) -> Option<&'static str> {
    Some(match value {
        Value::None => "null",
        Value::Bool(_) => "boolean",
        Value::Int(_) | Value::Float(_) => "number",
        Value::Str(_) | Value::Markup(_) => "string",
        Value::List(_) => "array",
        Value::Dict(_) => "object",
        _ => return None,
    })
}

/// The sorted items, or the first of the smallest or largest ones.
fn by_order(env: &Env, name: &str, keys: Vec<Value>, items: Vec<Value>) -> Result<Value> {
    if !keys.iter().all(is_number) && !keys.iter().all(is_text) {
        return Err(invalid(name));
    }
    let sorted =
        python::sorted(env, keys.into_iter().zip(items).collect(), name.starts_with("max"))?;
    Ok(if name.starts_with("sort") { sorted.into() } else { sorted.into_iter().next().into() })
}
