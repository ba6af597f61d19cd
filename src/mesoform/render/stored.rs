//! Prepares the values of playbooks for output: see [`mesoform_value::stored`].

use mesoform_value::stored::is_tagged;
use mesoform_value::text::escaped_byte;
use serde_json::Value;

/// The characters of a text without tags, also where a message quotes a value. Replaces bytes that are not UTF-8.
pub(super) fn readable(text: &str) -> impl Iterator<Item = char> {
    let mut chars = text.chars();
    std::iter::from_fn(move || {
        while is_tagged(chars.as_str()) {
            // A tag has two characters.
            chars.nth(1);
        }
        chars.next().map(|c| escaped_byte(c).map_or(c, |_| char::REPLACEMENT_CHARACTER))
    })
}

/// Ordinary JSON. Keys, and scalars that JSON lacks, are strings.
pub fn readable_json(value: &Value) -> Value {
    let string = |text: &str| readable(text).collect::<String>();
    match value {
        Value::String(text) => string(text).into(),
        Value::Array(items) => items.iter().map(readable_json).collect(),
        Value::Object(map) => {
            map.iter().map(|(key, item)| (string(key), readable_json(item))).collect()
        }
        other => other.clone(),
    }
}
