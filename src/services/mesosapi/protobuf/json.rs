//! Brings JSON into the form that a conversion from protobuf would have.

use super::schema::{Field, Label, UNSUPPORTED, find, has, is_enum, is_integer};
use serde_json::{Number, Value};

/// Accepts what Mesos accepts in a message of the type `kind`: `null` for a missing field, numbers and booleans as
/// strings, integers with a decimal point, one item for a list, and a list of entries for a map.
/// Unknown fields stay.
pub fn normalize(kind: &str, value: &mut Value) {
    let converted = match &mut *value {
        Value::Object(object) => {
            object.retain(|_, value| !value.is_null());
            for (name, value) in object {
                if let Some(field) = find(kind, name) {
                    match (field.label, &*value) {
                        (Label::Map, Value::Array(entries)) => {
                            *value = entries
                                .iter()
                                .map(|it| (it["key"].as_str().unwrap_or(""), it["value"].clone()))
                                .collect();
                        }
                        (Label::Repeated, item) if !item.is_array() => {
                            *value = vec![value.take()].into()
                        }
                        _ => {}
                    }
                    for_each_item(field, value, normalize);
                }
            }
            None
        }
        Value::String(text) if kind == "bool" => text.parse().ok().map(Value::Bool),
        Value::String(text) if kind == "double" || is_integer(kind) => {
            text.parse::<Number>().ok().map(Value::Number)
        }
        Value::Number(number) if number.is_f64() && is_integer(kind) => {
            number.as_f64().filter(|it| it.fract() == 0.0).map(|it| (it as i64).into())
        }
        _ => None,
    };
    if let Some(converted) = converted {
        *value = converted;
    }
}

/// Removes what Mesos would not write, since strict clients refuse it: `null`, empty lists, and the fields and values
/// that only mesoform has.
pub fn prune(kind: &str, value: &mut Value) {
    let Value::Object(object) = value else { return };
    object.retain(|name, value| {
        let Some(field) = find(kind, name).filter(|it| it.kind != UNSUPPORTED) else {
            return false;
        };
        for_each_item(field, value, prune);
        match value {
            Value::Null => false,
            Value::Array(items) => {
                items.retain(|item| item.as_object().is_none_or(|fields| !fields.is_empty()));
                !items.is_empty()
            }
            Value::Object(entries) => field.label != Label::Map || !entries.is_empty(),
            Value::String(text) => !is_enum(field.kind) || has(field.kind, text),
            _ => true,
        }
    });
}

fn for_each_item(field: &Field, value: &mut Value, change: fn(&str, &mut Value)) {
    match (field.label, value) {
        (Label::Repeated, Value::Array(items)) => {
            items.iter_mut().for_each(|it| change(field.kind, it))
        }
        (Label::Map, Value::Object(entries)) => {
            entries.values_mut().for_each(|it| change(field.kind, it))
        }
        (_, value) => change(field.kind, value),
    }
}
