//! Python's view of stored values.

use super::is_template;
use crate::yaml::UNSAFE;
use mesoform_modules::text_of;
use mesoform_value::Value;
use serde_json::{Value as Json, json};

/// A value as Python prints it.
pub fn python_text(json: &Json) -> String {
    Value::from_stored(json).to_text().unwrap_or_else(|_| text_of(json))
}

pub fn type_name(json: &Json) -> &'static str {
    Value::from_stored(json).type_name()
}

/// Whether Python treats a value as true. Every non-empty string is true; [`mesoform_modules::to_bool`] reads words
/// such as `no` instead.
pub fn is_truthy(json: &Json) -> bool {
    Value::from_stored(json).is_true().unwrap_or_default()
}

/// Marks the templates in a value from a host as unsafe, so that they are never rendered, even in a template layer.
pub fn unsafe_value(value: Json) -> Json {
    match value {
        Json::String(text) if is_template(&text) => json!({ UNSAFE: text }),
        Json::Array(items) => items.into_iter().map(unsafe_value).collect(),
        Json::Object(map) => {
            Json::Object(map.into_iter().map(|(key, value)| (key, unsafe_value(value))).collect())
        }
        other => other,
    }
}
