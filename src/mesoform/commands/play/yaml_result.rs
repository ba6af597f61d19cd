//! Results as YAML, for `callback_result_format = yaml`. Texts of several lines stay readable.

use crate::render::printable;
use serde_json::Value;

/// The text that follows a key or a dash. `indent` is that of the value's own lines.
pub fn yaml(value: &Value, indent: usize) -> String {
    let line = |text: &str| format!("\n{:indent$}{text}", "");
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            let mut fields = Vec::from_iter(fields);
            fields.sort_by_key(|(name, _)| *name);
            let field = |(name, value): (&String, &Value)| {
                let indent = if value.is_array() { indent } else { indent + 4 };
                line(&format!("{}:{}", scalar(name), yaml(value, indent)))
            };
            fields.into_iter().map(field).collect()
        }
        Value::Array(items) if !items.is_empty() => items
            .iter()
            .map(|item| line(&format!("- {}", yaml(item, indent + 2).trim_start())))
            .collect(),
        Value::String(text) if text.contains('\n') => {
            format!(" |-{}", printable(text).trim_end().lines().map(line).collect::<String>())
        }
        Value::String(text) => format!(" {}", scalar(text)),
        other => format!(" {other}"),
    }
}

fn scalar(text: &str) -> String {
    let text = printable(text);
    let is_plain = text.starts_with(|first: char| first.is_alphanumeric() || first == '/')
        && !(text.contains(": ") || text.contains(" #") || text.ends_with([' ', ':']))
        && mesoform_yaml::is_plain_string(&text);
    if is_plain { text } else { format!("'{}'", text.replace('\'', "''")) }
}
