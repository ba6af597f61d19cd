//! Refuses definitions that were read with a read-only token, which hides commands and variables.

use super::Problems;
use super::read::Object;
use mesoform_api::deploy::HIDDEN;
use serde_json::Value;

/// Free text that each token sees.
const NEVER_HIDDEN: [&str; 2] = ["labels", "description"];

/// Reports each field of an app, a pod or a job that contains a hidden value.
pub fn check(definition: &Object<'_>, problems: &mut Problems) {
    for name in definition.names().filter(|name| !NEVER_HIDDEN.contains(name)) {
        if definition.get(name).is_some_and(contains_hidden) {
            let message = format!(
                "contains '{HIDDEN}', which a read-only token sees in place of a value; \
                 save the definition again with full access"
            );
            problems.add(&definition.path(name), message);
        }
    }
}

fn contains_hidden(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(contains_hidden),
        Value::Object(fields) => fields.values().any(contains_hidden),
        value => value.as_str() == Some(HIDDEN),
    }
}
