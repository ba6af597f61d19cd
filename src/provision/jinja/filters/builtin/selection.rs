//! Filters that select items, attributes or defaults. Unlike other filters, they pass undefined items on.

use crate::environment::{Env, Kind};
use crate::filters::{Filter, Table, apply_to_all};
use crate::python::{self, flag, given};
use mesoform_value::{Args, Error, ErrorKind, Result, Value};

pub const FILTERS: Table<Filter> = &[
    ("attr", attr),
    ("d", default),
    ("default", default),
    ("map", map),
    ("reject", |env, value, args| select(env, &value, None, args, false)),
    ("rejectattr", |env, value, args| select_by_attribute(env, &value, args, false)),
    ("select", |env, value, args| select(env, &value, None, args, true)),
    ("selectattr", |env, value, args| select_by_attribute(env, &value, args, true)),
];

/// The argument `attribute` of a filter, such as `a.b.0`. Without one, the path leads to the item itself.
pub struct Path {
    keys: Vec<Value>,
    default: Option<Value>,
}

impl Path {
    pub fn new(attribute: Option<Value>) -> Self {
        let key = |name: &str| {
            let is_index = name.chars().all(python::unicode::is_decimal);
            let index = is_index.then(|| python::parse_int(&name.into(), 10)).flatten();
            index.map_or_else(|| name.into(), Value::Int)
        };
        let keys = match given(attribute) {
            Some(Value::Str(path) | Value::Markup(path)) => path.split('.').map(key).collect(),
            other => other.into_iter().collect(),
        };
        Self { keys, default: None }
    }

    pub fn with_default(self, default: Option<Value>) -> Self {
        Self { default: given(default), ..self }
    }

    pub fn get(&self, env: &Env, item: &Value) -> Result<Value> {
        self.raw_get(env, item)?.checked()
    }

    fn raw_get(&self, env: &Env, item: &Value) -> Result<Value> {
        self.keys.iter().try_fold(item.clone(), |item, key| {
            match (python::item(env, &item, key)?, &self.default) {
                (found, Some(default)) if !found.is_defined()? => Ok(default.clone()),
                (found, _) => Ok(found),
            }
        })
    }
}

fn attr(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([name], []) = args.bind(["name"], [])?;
    let (kind, name) = (value.type_name(), name.require_str()?);
    if matches!(value, Value::Empty) {
        return python::attribute(env, &value, name);
    }
    let missing = || Error::undefined(format!("object of type '{kind}' has no attribute '{name}'"));
    python::own_attribute(env, &value, name)?.ok_or_else(missing)
}

fn default(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [default, replaces_false]) = args.bind([], ["default_value", "boolean"])?;
    let is_missing = match &value {
        Value::Undefined(error) if error.kind != ErrorKind::Undefined => return Ok(value),
        Value::Undefined(_) => true,
        _ if flag(replaces_false)? => !value.is_true()?,
        Value::Empty => match &default {
            _ if env.is_legacy() => true,
            // All versions print these as nothing.
            Some(Value::Omit) => true,
            Some(other) if other.as_str() != Some("") => {
                return Err(Error::failed(
                    "since Ansible 2.19, it does not replace an 'if' without 'else'; add 'else'",
                ));
            }
            _ => false,
        },
        _ => false,
    };
    Ok(if is_missing { default.unwrap_or_else(|| "".into()) } else { value })
}

fn take_first(args: &mut Args) -> Option<Value> {
    (!args.values.is_empty()).then(|| args.values.remove(0))
}

fn map(env: &Env, value: Value, mut args: Args) -> Result<Value> {
    if !value.is_true()? {
        return Ok(Vec::new().into());
    }
    let items = value.raw_items()?;
    if let Some(name) = take_first(&mut args) {
        return Ok(apply_to_all(env, Kind::Filter, name.require_str()?, &items, &args)?.into());
    }
    let ([attribute], [default]) = args.bind(["attribute"], ["default"])?;
    let path = Path::new(Some(attribute)).with_default(default);
    items.iter().map(|item| path.raw_get(env, item)).collect()
}

fn select_by_attribute(env: &Env, value: &Value, mut args: Args, keeps: bool) -> Result<Value> {
    let attribute = take_first(&mut args);
    if attribute.is_none() && value.is_true()? {
        return Err(Error::failed("the name of the attribute is missing"));
    }
    select(env, value, attribute.clone(), args, keeps).map_err(|mut error| {
        if let (ErrorKind::Undefined, Some(Value::Str(name))) = (error.kind, attribute) {
            let cause = error.message.split(';').next().unwrap_or_default();
            error.message = format!("{cause}; use selectattr('{name}', 'defined') first");
        }
        error
    })
}

/// The items for which the test that `args` names has the result `keeps`.
fn select(
    env: &Env,
    value: &Value,
    attribute: Option<Value>,
    mut args: Args,
    keeps: bool,
) -> Result<Value> {
    let mut kept = Vec::new();
    if value.is_true()? {
        let (items, path) = (value.raw_items()?, Path::new(attribute));
        let mut results =
            items.iter().map(|item| path.raw_get(env, item)).collect::<Result<Vec<_>>>()?;
        if let Some(name) = take_first(&mut args) {
            results = apply_to_all(env, Kind::Test, name.require_str()?, &results, &args)?;
        }
        for (item, result) in items.into_iter().zip(results) {
            kept.extend((result.is_true()? == keeps).then_some(item));
        }
    }
    Ok(kept.into())
}
