//! Filters for HTML and URLs.

use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python::encoding::Codec;
use crate::python::{self, Operator, escaped, given, joined, markup};
use mesoform_modules::JsonStyle;
use mesoform_value::{Args, Error, Result, Value, deeper};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use serde_json::{Map, Value as Json};

pub const FILTERS: Table<Filter> = &[
    ("e", escape),
    ("escape", escape),
    ("forceescape", |env, value, args| escape(env, value.to_text()?.into(), args)),
    ("safe", |_, value, args| {
        args.none().and_then(|()| Ok(Value::Markup(value.to_text()?.into())))
    }),
    ("striptags", |_, value, args| {
        args.none()?;
        Ok(markup::strip_tags(&value.to_text()?)?.into())
    }),
    ("tojson", to_json),
    ("urlencode", url_encode),
    ("urlize", super::links::urlize),
    ("xmlattr", xml_attributes),
];

const ESCAPED_IN_QUERIES: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'_').remove(b'.').remove(b'-').remove(b'~');
const ESCAPED_IN_PATHS: &AsciiSet = &ESCAPED_IN_QUERIES.remove(b'/');

fn escape(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    markup::escape(&value)
}

fn url_encode(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    if value.as_str().is_some() || value.length().is_err() {
        return Ok(quoted(&value, ESCAPED_IN_PATHS)?.into());
    }
    let pairs = python::pairs(&value)?.into_iter().map(|(name, value)| {
        joined([name, value].iter().map(|part| quoted(part, ESCAPED_IN_QUERIES)), "=")
    });
    Ok(joined(pairs, "&")?.replace("%20", "+").into())
}

fn quoted(value: &Value, escaped: &'static AsciiSet) -> Result<String> {
    let bytes = match value {
        Value::Bytes(bytes) => bytes.to_vec(),
        _ => Codec::new("utf-8", "strict")?.encode(&value.to_text()?)?,
    };
    Ok(percent_encode(&bytes, escaped).to_string())
}

fn xml_attributes(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [has_space]) = args.bind([], ["autospace"])?;
    let mut entries = value.require_dict()?.entries()?;
    entries.retain(|(_, value)| !matches!(value, Value::None | Value::Empty));
    let attribute = |(name, value): &(Value, Value)| {
        if name.require_str()?.contains(|c| matches!(c, '\t'..='\r' | ' ' | '/' | '>' | '=')) {
            return Err(Error::failed(format!(
                "{} is no valid name of an attribute",
                name.repr()?
            )));
        }
        Ok(format!(" {}=\"{}\"", escaped(name)?, escaped(value)?))
    };
    let text = joined(entries.iter().map(attribute), "")?;
    let has_space = has_space.map_or(Ok(true), |it| it.is_true())?;
    Ok(if has_space { &text } else { text.trim_start_matches(' ') }.into())
}

fn to_json(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [indent]) = args.bind([], ["indent"])?;
    let indent = match given(indent).filter(|_| value.as_str().is_none()) {
        Some(width) if width.as_str().is_none() => {
            Some(python::operate(Operator::Multiply, &" ".into(), &width)?)
        }
        other => other,
    };
    let style = JsonStyle { indent: indent.is_some().then_some(1), ..JsonStyle::default() };
    let mut text = style.write(&sorted_json(env, &value, 0)?);
    if let Some(indent) = indent.as_ref().and_then(Value::as_str) {
        let widen = |line: &str| {
            let depth = line.len() - line.trim_start().len();
            joined(line.splitn(depth + 1, ' ').map(Ok), indent)
        };
        text = joined(text.lines().map(widen), "\n")?;
    }
    let escape = |text: String, c: char| text.replace(c, &format!("\\u{:04x}", u32::from(c)));
    Ok(Value::Markup("<>&'".chars().fold(text, escape).into()))
}

/// The stored form with sorted keys. Unlike `to_json`, Jinja2 refuses all types that JSON lacks.
fn sorted_json(env: &Env, value: &Value, depth: usize) -> Result<Json> {
    let inner = |item: &Value| sorted_json(env, item, deeper(depth)?);
    match value {
        Value::List(_) | Value::Tuple(_) => value.items()?.iter().map(inner).collect(),
        Value::Dict(dict) => {
            let mut map = Map::new();
            let keys = dict.keys().into_iter().map(|key| (key.clone(), key)).collect();
            for key in python::sorted(env, keys, false)? {
                inner(&key)?;
                map.insert(key.to_stored_key()?, inner(&dict.get(key)?.into())?);
            }
            Ok(map.into())
        }
        _ if value.is_none() || value.is_number() || value.as_str().is_some() => value.to_stored(),
        _ => Err(value.wrong_type("a value that JSON can hold")),
    }
}
