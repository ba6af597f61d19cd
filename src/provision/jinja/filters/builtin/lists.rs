//! Filters that read, combine or divide the items of a list.

use super::selection::Path;
use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python::{self, Operator, given, operate};
use mesoform_value::{Args, Error, Result, Value, check_items};

pub const FILTERS: Table<Filter> = &[
    ("batch", batch),
    ("count", length),
    ("first", |_, value, args| match value {
        Value::Markup(text) => end(&Value::Str(text), args, 0),
        _ => end(&value, args, 0),
    }),
    ("items", items),
    ("join", join),
    ("last", |_, value, args| end(&value, args, -1)),
    ("length", length),
    ("list", list),
    ("reverse", reverse),
    ("slice", slice),
    ("sum", sum),
];

fn length(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    Ok(value.length()?.into())
}

/// Reads only the item at the index 0 or -1.
fn end(value: &Value, args: Args, index: i8) -> Result<Value> {
    args.none()?;
    let item = match value {
        _ if value.length()? == 0 => None,
        Value::Dict(dict) => python::own_item(&dict.keys().into(), &index.into())?,
        _ => python::own_item(value, &index.into())?,
    };
    let which = if index == 0 { "first" } else { "last" };
    item.ok_or_else(|| Error::undefined(format!("no {which} item, sequence was empty")))
}

fn list(env: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    Ok(if env.is_legacy() { value.raw_items()? } else { value.items()? }.into())
}

fn items(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    let entries = match value {
        Value::Empty => Vec::new(),
        _ => value.require_dict()?.entries()?,
    };
    Ok(entries.into_iter().map(|(key, item)| Value::tuple([key, item])).collect())
}

fn reverse(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    Ok(match value.as_str() {
        Some(text) => python::markup::like(&value, text.chars().rev().collect()),
        None => value.items()?.into_iter().rev().collect(),
    })
}

fn join(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [separator, attribute]) = args.bind([], ["d", "attribute"])?;
    let (separator, path) = (separator.unwrap_or(Value::Empty).to_text()?, Path::new(attribute));
    let parts = value.raw_items()?.into_iter().map(|item| path.get(env, &item)?.to_text());
    Ok(python::joined(parts, &separator)?.into())
}

fn sum(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [attribute, start]) = args.bind([], ["attribute", "start"])?;
    let path = Path::new(attribute);
    let mut total = match start.unwrap_or(0.into()) {
        Value::Str(_) | Value::Markup(_) | Value::Bytes(_) => {
            return Err(Error::failed("strings cannot be summed; use the filter 'join'"));
        }
        Value::List(list) => list.copy().into(),
        start => start,
    };
    for item in value.raw_items()? {
        match (&total, path.get(env, &item)?) {
            // In place, since a new list for each item would take quadratic time.
            (Value::List(all), Value::List(more)) => {
                check_items(all.len() + more.len())?;
                all.extend(&more);
            }
            (_, item) => total = operate(Operator::Add, &total, &item)?,
        }
    }
    Ok(total)
}

fn batch(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([size], [fill]) = args.bind(["linecount"], ["fill_with"])?;
    let (mut rows, mut row) = (Vec::new(), Vec::new());
    for item in value.items()? {
        if size.equals(&row.len().into())? {
            rows.push(std::mem::take(&mut row));
        }
        row.push(item);
    }
    if !row.is_empty() {
        if let Some(fill) = given(fill)
            && size.require_f64()? > row.len() as f64
        {
            let size = size.require_i64()? as usize;
            check_items(size)?;
            row.resize(size, fill);
        }
        rows.push(row);
    }
    Ok(rows.into_iter().collect())
}

fn slice(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([count], [fill]) = args.bind(["slices"], ["fill_with"])?;
    let (mut items, fill) = (value.items()?.into_iter(), given(fill));
    let count = match count.require_i64()? {
        0 => return Err(Error::failed("the number of slices cannot be zero")),
        count => usize::try_from(count).unwrap_or(0),
    };
    check_items(count)?;
    let length = items.len();
    let column = |at: usize| {
        let is_long = at < length % count;
        let own = items.by_ref().take(length / count + usize::from(is_long));
        own.chain(fill.clone().filter(|_| !is_long)).collect::<Value>()
    };
    Ok((0..count).map(column).collect())
}
