//! Variables from the nodes of YAML, TOML and JSON files.

use crate::var::kind;
use crate::{Origin, Value, Var};
use std::sync::Arc;

pub(crate) use mesoform_yaml::{Data, Entry, Node, Position};

/// Name of the type for error messages.
pub(crate) fn kind_of(node: &Node) -> &'static str {
    match &node.data {
        Data::Plain(value) => kind(value),
        Data::List(_) => "a list",
        Data::Map(_) => "a dictionary",
    }
}

/// Whether Python counts the value as false: null, false, `""`, 0, `[]` or `{}`.
pub(crate) fn is_falsy(node: &Node) -> bool {
    match &node.data {
        Data::Plain(Value::Null | Value::Bool(false)) => true,
        Data::Plain(Value::Number(number)) => number.as_f64() == Some(0.0),
        Data::Plain(Value::String(text)) => text.is_empty(),
        Data::Plain(_) => false,
        Data::List(items) => items.is_empty(),
        Data::Map(entries) => entries.is_empty(),
    }
}

/// Converts an entry of `file` to a variable.
pub(crate) fn variable(entry: Entry, file: &Origin) -> (Arc<str>, Var) {
    let origin = file.at_position(entry.at);
    let source_text = entry.node.source_text.clone();
    let stored = entry.node.has_more_types().then(|| entry.node.clone().into_stored());
    let value = entry.node.into_value();
    let var = match source_text {
        Some(source_text) => Var::unquoted(value, &source_text, origin),
        None => Var::new(value, origin),
    };
    match stored {
        Some(stored) => (entry.key.into(), var.with_stored(stored)),
        None => (entry.key.into(), var),
    }
}
