//! Parses Python literals like `ast.literal_eval`, which determines the types of INI values.
//!
//! Tuples and sets become lists, and bytes become strings. Values that JSON cannot express (integers
//! beyond 64 bits, infinities, complex numbers, dictionaries with tuples as keys) remain strings.

mod number;
mod parser;
mod string;

#[cfg(test)]
mod tests;

use serde_json::Value;

/// Parses a literal. Any other text becomes a string.
pub fn value(text: &str) -> Value {
    let parsed = if is_word(text) { None } else { parser::parse(text) };
    parsed.unwrap_or_else(|| Value::String(text.to_owned()))
}

/// Whether the text begins with a lowercase letter and cannot be a literal. This is true for most
/// inventory values. The only literals that begin with a lowercase letter are `set()` and prefixed
/// strings (`r'…'`).
fn is_word(text: &str) -> bool {
    let starts_lowercase = text.as_bytes().first().is_some_and(u8::is_ascii_lowercase);
    starts_lowercase && !text.starts_with("set") && !text.contains(['\'', '"'])
}
