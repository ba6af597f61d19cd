//! Parses Python literals like `ast.literal_eval`, which determines the types of INI values.
//!
//! Tuples and sets become lists, and bytes become strings. Complex numbers, and dictionaries with tuples as keys, remain
//! strings.

mod number;
mod parser;
mod string;

#[cfg(test)]
mod tests;

use crate::{Origin, Var};
use mesoform_value::stored::{is_tagged, plain_text};
use serde_json::Value;

/// Parses a literal into the stored form. Any other text becomes a string.
pub fn stored(text: &str) -> Value {
    let parsed = if is_word(text) { None } else { parser::parse(text) };
    parsed.unwrap_or_else(|| Value::String(text.to_owned()))
}

/// The variable with the value `text`. `source_text` is this text without a comment.
pub(crate) fn variable(text: &str, source_text: &str, origin: Origin) -> Var {
    let stored = stored(text);
    let value = as_json(&stored).unwrap_or_else(|| text.into());
    Var::unquoted(value, source_text, origin).with_stored(stored)
}

/// `None` if the value has a number that JSON cannot express.
fn as_json(stored: &Value) -> Option<Value> {
    match stored {
        Value::String(text) if is_tagged(text) => None,
        Value::Array(items) => items.iter().map(as_json).collect(),
        Value::Object(map) => {
            map.iter().map(|(key, item)| Some((plain_text(key), as_json(item)?))).collect()
        }
        other => Some(other.clone()),
    }
}

/// Whether the text begins with a lowercase letter and cannot be a literal. This is true for most
/// inventory values. The only literals that begin with a lowercase letter are `set()` and prefixed
/// strings (`r'…'`).
fn is_word(text: &str) -> bool {
    let starts_lowercase = text.as_bytes().first().is_some_and(u8::is_ascii_lowercase);
    starts_lowercase && !text.starts_with("set") && !text.contains(['\'', '"'])
}
