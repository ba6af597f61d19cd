//! Refuses definitions that were read with a read-only token, which hides commands and variables.

use super::Problems;
use super::read::Object;
use mesoform_api::deploy::HIDDEN;
use mesoform_api::labels::may_be_secret;
use serde_json::Value;

/// Reports each field of an app, a pod or a job that contains a hidden value.
pub fn check(definition: &Object<'_>, problems: &mut Problems) {
    for name in definition.names() {
        let is_hidden = |value: &Value| match name {
            "description" => false,
            "labels" => (value.as_object().into_iter().flatten())
                .any(|(label, value)| may_be_secret(label) && contains_hidden(value)),
            _ => contains_hidden(value),
        };
        if definition.get(name).is_some_and(is_hidden) {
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
