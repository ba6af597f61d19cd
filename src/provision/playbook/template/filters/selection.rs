//! `map`, `select`, `reject`, `selectattr` and `rejectattr`, which apply a filter, a test or an attribute to each item.
//! Unlike minijinja's filters of the same names, they accept keyword arguments, fully qualified
//! names such as `ansible.builtin.match`, and attribute paths such as `a.b` where `a` is undefined.

use super::undefined::add_filter;
use crate::Dialect;
use crate::python::PluginKind;
use crate::template::environment::failed;
use crate::template::plugins::{self, is_built_in};
use crate::template::rewrite::short_name;
use minijinja::value::{Kwargs, Rest, ValueIter};
use minijinja::{Environment, Error, ErrorKind, State, Value};

pub fn add(environment: &mut Environment<'static>, dialect: Dialect) {
    add_filter(environment, "map", Value::from_function(map));
    for (name, has_attribute, keeps) in [
        ("select", false, true),
        ("reject", false, false),
        ("selectattr", true, true),
        ("rejectattr", true, false),
    ] {
        let filter =
            move |state: &mut State<'_, '_>, value: Value, args: Rest<Value>, kwargs: Kwargs| {
                let (path, args) = match args.split_first() {
                    Some((path, args)) if has_attribute => (Some(path), args),
                    None if has_attribute => {
                        return Err(failed(format!("{name} takes the name of an attribute")));
                    }
                    _ => (None, &args[..]),
                };
                let items = items(&value)?.collect::<Result<Vec<Value>, _>>()?;
                let tested = items.iter().map(|item| match path {
                    Some(path) => attribute(item, path),
                    None => Ok(item.clone()),
                });
                let tested: Vec<Value> = tested.collect::<Result<_, _>>()?;
                let test = args.first().map(ToString::to_string).unwrap_or_default();
                if dialect == Dialect::Modern && !test.ends_with("defined") {
                    require_all(&tested, path)?;
                }
                let passed = test_each(state, tested, args, &kwargs)?;
                let chosen = items.into_iter().zip(passed).filter(|(_, passed)| *passed == keeps);
                Ok(chosen.map(|(item, _)| item).collect::<Vec<Value>>())
            };
        add_filter(environment, name, Value::from_function(filter));
    }
}

/// As in Ansible, only the tests `defined` and `undefined` accept items that lack the attribute.
fn require_all(tested: &[Value], path: Option<&Value>) -> Result<(), Error> {
    let cause = match path {
        _ if !tested.iter().any(Value::is_undefined) => return Ok(()),
        Some(path) => {
            format!("an item has no attribute '{path}'; use selectattr('{path}', 'defined') first")
        }
        None => "an item is undefined".to_owned(),
    };
    Err(Error::new(ErrorKind::UndefinedError, cause))
}

/// `map(attribute='a.b', default=c)`, or `map` with a filter and its arguments.
fn map(
    state: &mut State<'_, '_>,
    value: Value,
    args: Rest<Value>,
    kwargs: Kwargs,
) -> Result<Vec<Value>, Error> {
    if kwargs.has("attribute") {
        let path: Value = kwargs.get("attribute")?;
        let default = match kwargs.has("default") {
            true => kwargs.get("default")?,
            false => Value::UNDEFINED,
        };
        let with_default =
            |found: Value| if found.is_undefined() { default.clone() } else { found };
        return items(&value)?.map(|item| attribute(&item?, &path).map(with_default)).collect();
    }
    let Some((name, args)) = args.split_first() else {
        return Err(failed("map takes the name of a filter".to_owned()));
    };
    let name = name.to_string();
    if !is_built_in(PluginKind::Filter, &name) {
        let items = items(&value)?.collect::<Result<Vec<Value>, _>>()?;
        let args = Rest(args.to_vec());
        return plugins::apply(state, PluginKind::Filter, &name, &items, args, &kwargs);
    }
    let mut results = Vec::new();
    for item in items(&value)? {
        let arguments = arguments(item?, args, &kwargs);
        results.push(state.apply_filter(short_name(&name), &arguments)?);
    }
    Ok(results)
}

/// Whether each item passes the test that `args` names. Without a test, whether it is truthy.
fn test_each(
    state: &mut State<'_, '_>,
    items: Vec<Value>,
    args: &[Value],
    kwargs: &Kwargs,
) -> Result<Vec<bool>, Error> {
    let Some((name, args)) = args.split_first() else {
        return Ok(items.iter().map(Value::is_true).collect());
    };
    let name = name.to_string();
    if !is_built_in(PluginKind::Test, &name) {
        let args = Rest(args.to_vec());
        let results = plugins::apply(state, PluginKind::Test, &name, &items, args, kwargs)?;
        return Ok(results.iter().map(Value::is_true).collect());
    }
    let test = |item| state.perform_test(short_name(&name), &arguments(item, args, kwargs));
    items.into_iter().map(test).collect()
}

/// The arguments of a filter or test for an item.
fn arguments(item: Value, args: &[Value], kwargs: &Kwargs) -> Vec<Value> {
    let has_names = kwargs.args().next().is_some();
    let named = has_names.then(|| Value::from(kwargs.clone()));
    std::iter::once(item).chain(args.iter().cloned()).chain(named).collect()
}

/// Iterates over the items of a list.
fn items(value: &Value) -> Result<impl Iterator<Item = Result<Value, Error>>, Error> {
    value.try_iter().map(ValueIter::checked)
}

/// The attribute of an item at a path such as `a.b.0`. Undefined if any part of the path is.
fn attribute(item: &Value, path: &Value) -> Result<Value, Error> {
    let Some(path) = path.as_str() else { return item.get_item(path) };
    let mut found = item.clone();
    for name in path.split('.') {
        if found.is_undefined() {
            break;
        }
        found = match name.parse::<usize>() {
            Ok(at) => found.get_item_by_index(at)?,
            Err(_) => found.get_attr(name)?,
        };
    }
    Ok(found)
}
