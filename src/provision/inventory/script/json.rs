//! The JSON of scripts, whose integers can have any size.

use crate::{Origin, Value, Var, yaml};
use mesoform_value::stored::{is_tagged, plain_text};
use serde_json::Map;

/// Reads an object into the stored form.
pub(crate) fn read(json: &[u8]) -> Result<Map<String, Value>, String> {
    let object: Map<String, Value> =
        serde_json::from_slice(json).map_err(|error| error.to_string())?;
    if !object.values().any(may_be_rounded) {
        return Ok(object);
    }
    // The YAML parser is many times slower, but keeps all digits.
    let document =
        yaml::document(&String::from_utf8_lossy(json), false).map_err(|error| error.cause)?;
    match document.map(|document| document.top.into_stored()) {
        Some(Value::Object(exact)) => Ok(exact),
        _ => Ok(object),
    }
}

/// The variable for a value that [`read`] has returned.
pub(super) fn variable(stored: Value, origin: &Origin) -> Var {
    Var::new(rounded(&stored), origin.clone()).with_stored(stored)
}

/// `serde_json` reads integers beyond 64 bits as floats.
fn may_be_rounded(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(may_be_rounded),
        Value::Object(map) => map.values().any(may_be_rounded),
        _ => value.is_f64() && value.as_f64().is_some_and(|number| number.abs() >= i64::MAX as f64),
    }
}

fn rounded(stored: &Value) -> Value {
    match stored {
        Value::String(text) if is_tagged(text) => plain_text(text).parse().unwrap_or_default(),
        Value::Array(items) => items.iter().map(rounded).collect(),
        Value::Object(map) => map.iter().map(|(key, item)| (key, rounded(item))).collect(),
        other => other.clone(),
    }
}
