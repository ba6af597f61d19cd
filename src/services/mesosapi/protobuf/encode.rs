use super::schema::{Field, Label, UNSUPPORTED, fields, find, is_enum, is_integer};
use mesoform_mesos::Binary;
use prost::encoding::{bytes, double, uint64};
use serde::Deserialize as _;
use serde_json::{Value, json};

/// Writes a message of the type `name`. A required field that is missing or invalid gets its default: otherwise one task
/// with a mistake would make a whole response unreadable.
pub fn encode(name: &str, value: &Value) -> Vec<u8> {
    message(fields(name), value)
}

fn message(fields: &[Field], object: &Value) -> Vec<u8> {
    let mut out = Vec::new();
    for field in fields {
        match (field.label, &object[field.name]) {
            (Label::Repeated, Value::Array(items)) => {
                items.iter().for_each(|item| write(field, item, &mut out))
            }
            (Label::Map, Value::Object(entries)) => {
                for (key, value) in entries {
                    let entry = message(&field.entry(), &json!({ "key": key, "value": value }));
                    bytes::encode(field.number, &entry, &mut out);
                }
            }
            (Label::Repeated | Label::Map, _) | (Label::Optional, Value::Null) => {}
            (_, value) => write(field, value, &mut out),
        }
    }
    out
}

fn write(field: &Field, value: &Value, out: &mut Vec<u8>) {
    let (number, text) = (field.number, value.as_str().unwrap_or(""));
    match field.kind {
        UNSUPPORTED => {}
        "bool" => uint64::encode(number, &u64::from(*value == true), out),
        "double" => {
            double::encode(number, &value.as_f64().or(text.parse().ok()).unwrap_or(0.0), out)
        }
        "string" => bytes::encode(number, &text.as_bytes().to_vec(), out),
        "bytes" => bytes::encode(number, &Binary::deserialize(value).unwrap_or_default().0, out),
        kind if is_integer(kind) => {
            let bits = value.as_u64().or(value.as_i64().map(i64::cast_unsigned));
            uint64::encode(number, &bits.unwrap_or(0), out);
        }
        kind if is_enum(kind) => {
            let default = fields(kind).first().filter(|_| field.label == Label::Required);
            if let Some(known) = find(kind, text).or(default) {
                uint64::encode(number, &known.number.into(), out);
            }
        }
        kind => bytes::encode(number, &encode(kind, value), out),
    }
}
