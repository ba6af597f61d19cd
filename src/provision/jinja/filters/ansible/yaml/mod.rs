//! Filters that read and write YAML.

mod node;
mod quotes;
mod write;

use super::arguments::{flag, flag_or, given, no_other_options, require_utf8};
use crate::environment::Env;
use crate::filters::{Filter, Table};
use mesoform_value::{Args, Error, Result, Value};
use node::Document;
use write::Style;

pub const FILTERS: Table<Filter> = &[
    ("from_yaml", |_, value, args| {
        args.none()?;
        value.as_str().map_or_else(|| Ok(value.clone()), read)
    }),
    ("from_yaml_all", |_, value, args| {
        args.none()?;
        match value.as_str() {
            Some(text) => documents(text).into_iter().map(read).collect(),
            None if value.is_none() => Ok(Vec::new().into()),
            None => Ok(value),
        }
    }),
    ("to_nice_yaml", |env, value, mut args| {
        let indent = args.values.first().cloned().or_else(|| args.take("indent"));
        to_yaml(env, &value, indent.or(Some(4.into())), Some(false), args)
    }),
    ("to_yaml", |env, value, mut args| to_yaml(env, &value, args.take("indent"), None, args)),
];

/// Ansible ignores further arguments without names.
fn to_yaml(
    env: &Env,
    value: &Value,
    indent: Option<Value>,
    is_flow: Option<bool>,
    mut args: Args,
) -> Result<Value> {
    let number = |argument| match given(argument) {
        None => Ok(0),
        Some(Value::Float(number)) if number.abs() < i32::MAX.into() => Ok(number as i32),
        Some(number) => i32::try_from(number.require_i64()?)
            .map_err(|_| Error::failed("the integer is too large")),
    };
    let indent = usize::try_from(number(indent)?)
        .ok()
        .filter(|indent| (2..10).contains(indent))
        .unwrap_or(2);
    let width = usize::try_from(number(args.take("width"))?).unwrap_or(usize::MAX);
    let style = Style {
        indent,
        width: if width > 2 * indent { width } else { 80 },
        is_flow: match args.take("default_flow_style") {
            None => is_flow,
            style => given(style).map(|style| style.is_true()).transpose()?,
        },
        marks_start: flag(args.take("explicit_start"))?,
        marks_end: flag(args.take("explicit_end"))?,
    };
    let is_sorted = flag_or(args.take("sort_keys"), true)?;
    no_other_options(&args)?;
    style.write(&Document::new(env, value, is_sorted)?).map(Value::from)
}

fn read(text: &str) -> Result<Value> {
    if require_utf8(text)?.contains(|c: char| c.is_control() && !"\t\n\r\u{85}".contains(c)) {
        return Err(Error::failed("control characters are not allowed"));
    }
    let found = mesoform_yaml::document(text, mesoform_yaml::read_binary);
    let found = found
        .map_err(|error| Error::unsupported(format!("line {}: {}", error.at.line, error.cause)))?;
    Ok(found.map(|found| Value::from_stored(&found.top.into_stored())).into())
}

/// The documents of a YAML text, without the `---` before them.
fn documents(text: &str) -> Vec<&str> {
    let is_start = |line: &str| {
        let rest = line.strip_prefix("---");
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(char::is_whitespace))
    };
    let (mut documents, mut begin, mut at) = (Vec::new(), 0, 0);
    for line in text.split_inclusive('\n') {
        if is_start(line) {
            documents.push(&text[begin..at]);
            begin = at + "---".len();
        }
        at += line.len();
    }
    documents.push(&text[begin..]);
    // The text before the first `---` is not a document if it has only comments and directives.
    let is_content =
        |line: &str| !matches!(line.trim_start().chars().next(), None | Some('#' | '%'));
    if !documents[0].lines().any(is_content) {
        documents.remove(0);
    }
    documents
}
