//! `validate_argument_spec`: checks variables against `meta/argument_specs.yml` of a role.

use crate::template::{EvalError, OMIT, Scope, type_name};
use mesoform_modules::{text_of, to_bool};
use mesoform_value::stored::plain_text;
use serde_json::{Map, Value, json};
use std::sync::Arc;

type Fields = Map<String, Value>;

/// Validates the variables, and returns the task's result. A failed result lists all errors. `args`
/// are the task's rendered arguments.
///
/// # Errors
/// A variable cannot be rendered.
pub fn validate(mut args: Fields, scope: &Arc<Scope>) -> Result<Fields, EvalError> {
    let Some(Value::Object(spec)) = args.remove("argument_spec") else {
        return Err(EvalError::Failed("argument_spec must be a mapping".to_owned()));
    };
    let mut values = variables(&spec, scope)?;
    match args.remove("provided_arguments") {
        Some(Value::Object(provided)) => values.extend(provided),
        Some(_) => {
            return Err(EvalError::Failed("provided_arguments must be a mapping".to_owned()));
        }
        None => {}
    }
    let errors = validate_options(&spec, &values, "");
    let context = args.remove("validate_args_context").unwrap_or_else(|| json!({}));
    let mut result = Map::from_iter([
        ("changed".to_owned(), json!(false)),
        ("validate_args_context".to_owned(), context),
    ]);
    if errors.is_empty() {
        result.insert("msg".to_owned(), "The arg spec validation passed".into());
        return Ok(result);
    }
    let message = format!("Validation of arguments failed:\n{}", errors.join("\n"));
    result.insert("failed".to_owned(), true.into());
    result.insert("msg".to_owned(), message.into());
    result.insert("argument_errors".to_owned(), errors.into());
    result.insert("argument_spec_data".to_owned(), spec.into());
    Ok(result)
}

/// The variables that the specification names and that are defined.
fn variables(spec: &Fields, scope: &Arc<Scope>) -> Result<Fields, EvalError> {
    let mut values = Map::new();
    for name in spec.keys().filter(|name| scope.raw(name).is_some()) {
        values.extend(Some((name.clone(), scope.value(name)?)).filter(|(_, value)| value != OMIT));
    }
    Ok(values)
}

/// All errors in the values. `path` is the key path of `values`, such as `server.ports`.
fn validate_options(spec: &Fields, values: &Fields, path: &str) -> Vec<String> {
    let at = if path.is_empty() { String::new() } else { format!(" found in {path}") };
    let mut errors = Vec::new();
    let is_required = |option: &Value| option.get("required").and_then(to_bool).unwrap_or(false);
    let mut missing: Vec<&str> = spec
        .iter()
        .filter(|(name, option)| is_required(option) && !values.contains_key(*name))
        .map(|(name, _)| plain_text(name))
        .collect();
    missing.sort_unstable();
    if !missing.is_empty() {
        errors.push(format!("missing required arguments: {}{at}", missing.join(", ")));
    }
    for (name, value) in values {
        let (option, name) = (spec.get(name), plain_text(name));
        // Null stands for the default.
        if value.is_null() && !option.is_some_and(is_required) {
            continue;
        }
        let Some(option) = option else {
            let known: Vec<&str> = spec.keys().map(|name| plain_text(name)).collect();
            let name = if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
            // As in Ansible, the message begins with the unsupported name.
            errors.push(format!("{name}. Supported parameters include: {}.", known.join(", ")));
            continue;
        };
        errors.extend(validate_option(name, option, value, path));
    }
    errors
}

/// All errors in the value of one option.
fn validate_option(name: &str, option: &Value, value: &Value, path: &str) -> Vec<String> {
    let at = if path.is_empty() { String::new() } else { format!(" found in '{path}'") };
    let spec_field = |key: &str| option.get(key).map(text_of);
    let kind = spec_field("type").unwrap_or_else(|| "str".to_owned());
    if !is_convertible(value, &kind) {
        let found = type_name(value);
        return vec![format!(
            "argument '{name}' is of type {found}{at} and we were unable to convert to {kind}"
        )];
    }
    let mut errors = Vec::new();
    let items = match value {
        Value::Array(items) if !is_text(&kind) => items.clone(),
        Value::String(_) if kind == "list" => text_of(value).split(',').map(Value::from).collect(),
        one => vec![one.clone()],
    };
    if let Some(choices) = option.get("choices").and_then(Value::as_array) {
        let choices: Vec<String> = choices.iter().map(text_of).collect();
        for item in items.iter().map(text_of).filter(|item| !choices.contains(item)) {
            errors.push(format!(
                "value of {name} must be one of: {}, got: {item}",
                choices.join(", ")
            ));
        }
    }
    if let Some(elements) = spec_field("elements").filter(|_| kind == "list") {
        for item in items.iter().filter(|item| !is_convertible(item, &elements)) {
            let found = type_name(item);
            errors.push(format!(
                "Elements value for option '{name}' is of type {found}{at} and we were unable to convert to {elements}"
            ));
        }
    }
    if let Some(Value::Object(inner)) = option.get("options") {
        let path = if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
        for item in items.iter().filter_map(Value::as_object) {
            errors.extend(validate_options(inner, item, &path));
        }
    }
    errors
}

fn is_text(kind: &str) -> bool {
    matches!(kind, "str" | "path")
}

/// Whether the value can be converted to a type of Ansible's arguments. Any value can become a string.
fn is_convertible(value: &Value, kind: &str) -> bool {
    let text = text_of(value);
    let number = || text.trim().parse::<f64>().ok();
    match kind {
        "int" => value.is_boolean() || number().is_some_and(|number| number.fract() == 0.0),
        "float" => value.is_boolean() || number().is_some(),
        "bool" => to_bool(value).is_some(),
        "list" => !value.is_object() && !value.is_null(),
        "dict" => value.is_object() || text.starts_with('{') || text.contains('='),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::validate_options;
    use serde_json::json;

    /// Ansible converts these values, too.
    #[test]
    fn values_can_be_converted_to_their_types() {
        let spec = json!({
            "text": {}, "words": {"type": "list", "elements": "str", "choices": ["a", "b"]},
            "ports": {"type": "list", "elements": "int"}, "number": {"type": "int"},
            "empty": {"required": true}, "kind": {"choices": ["a"]},
        });
        let errors = |values: serde_json::Value| {
            validate_options(spec.as_object().unwrap(), values.as_object().unwrap(), "")
        };
        let valid = json!({
            "text": ["x"], "words": "a,b", "ports": "80,443", "number": 5.0, "empty": null, "kind": null,
        });
        assert_eq!(errors(valid), [""; 0]);
        let wrong = json!({
            "words": "a,c", "ports": "80,x", "number": 5.5, "empty": {}, "kind": ["a"],
        });
        let wrong = errors(wrong);
        assert_eq!(wrong.len(), 4, "{wrong:?}");
        assert_eq!(errors(json!({})), ["missing required arguments: empty"]);
    }
}
