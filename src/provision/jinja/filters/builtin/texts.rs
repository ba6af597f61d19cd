//! Filters that take the text of any value.

use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python::{self, Operator, call_string_method, given, markup, unicode};
use mesoform_value::text::is_space;
use mesoform_value::{Args, Dict, Error, Result, Value};

pub const FILTERS: Table<Filter> = &[
    ("capitalize", |_, value, args| method(&value, "capitalize", args)),
    ("center", |_, value, args| {
        let ([], [width]) = args.bind([], ["width"])?;
        call_string_method(&value, "center", vec![width.unwrap_or(80.into())])
    }),
    ("format", format),
    ("lower", |_, value, args| method(&value, "lower", args)),
    ("replace", replace),
    ("string", |_, value, args| args.none().and_then(|()| string(&value))),
    ("title", title),
    ("trim", |_, value, args| {
        let ([], [chars]) = args.bind([], ["chars"])?;
        call_string_method(&value, "strip", vec![chars.into()])
    }),
    ("upper", |_, value, args| method(&value, "upper", args)),
    ("wordcount", |_, value, args| {
        args.none()?;
        let text = value.to_text()?;
        Ok(text.split(|c| !unicode::is_word(c)).filter(|word| !word.is_empty()).count().into())
    }),
];

fn method(value: &Value, name: &str, args: Args) -> Result<Value> {
    args.none()?;
    call_string_method(value, name, Vec::new())
}

fn string(value: &Value) -> Result<Value> {
    Ok(markup::like(value, value.to_text()?))
}

fn format(_: &Env, value: Value, args: Args) -> Result<Value> {
    let arguments = match (args.values.is_empty(), args.named.is_empty()) {
        (_, true) => Value::tuple(args.values),
        (true, false) => Dict::from_entries(args.named)?.into(),
        (false, false) => return Err(Error::failed("either all arguments have names, or none")),
    };
    python::operate(Operator::Remainder, &string(&value)?, &arguments)
}

fn replace(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([old, new], [count]) = args.bind(["old", "new"], ["count"])?;
    let arguments = [string(&old)?, string(&new)?].into_iter().chain(given(count));
    call_string_method(&value.to_text()?.into(), "replace", arguments.collect())
}

/// Unlike for the method `title`, digits and most punctuation do not end a word.
fn title(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    let mut titled = String::new();
    for word in value.to_text()?.split_inclusive(|c| is_space(c) || "-({[<".contains(c)) {
        let mut chars = word.chars();
        titled.extend(chars.next().into_iter().flat_map(char::to_uppercase));
        titled += &chars.as_str().to_lowercase();
    }
    Ok(titled.into())
}
