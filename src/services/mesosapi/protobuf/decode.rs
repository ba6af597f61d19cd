use super::schema::{Field, Label, UNSUPPORTED, fields, is_enum, is_integer};
use mesoform_mesos::Binary;
use prost::encoding::{WireType, decode_key, decode_varint};
use serde_json::{Map, Value, json};

/// Limits the recursion, since a `ContainerID` can contain another one.
const MAX_DEPTH: usize = 32;

enum Raw<'a> {
    Varint(u64),
    Fixed(&'a [u8]),
    Bytes(&'a [u8]),
}

/// Reads a message of the type `name`. Unknown fields and unknown values of enums are skipped.
/// # Errors
/// The message is malformed, or lacks a required field. The text names the field.
pub fn decode(name: &str, bytes: &[u8]) -> Result<Value, String> {
    message(fields(name), bytes, 0)
}

fn message(fields: &[Field], mut bytes: &[u8], depth: usize) -> Result<Value, String> {
    if depth > MAX_DEPTH {
        return Err("it is nested too deeply".to_owned());
    }
    let mut object = Map::new();
    while !bytes.is_empty() {
        let (number, raw) = next(&mut bytes).ok_or("it is truncated or no protobuf")?;
        if let Some(field) = fields.iter().find(|field| field.number == number) {
            add(&mut object, field, raw, depth)
                .map_err(|cause| format!("{}: {cause}", field.name))?;
        }
    }
    match fields.iter().find(|it| it.label == Label::Required && !object.contains_key(it.name)) {
        Some(missing) => Err(format!("{} is missing", missing.name)),
        None => Ok(object.into()),
    }
}

fn next<'a>(bytes: &mut &'a [u8]) -> Option<(u32, Raw<'a>)> {
    let (number, wire_type) = decode_key(bytes).ok()?;
    let raw = match wire_type {
        WireType::Varint => Raw::Varint(decode_varint(bytes).ok()?),
        WireType::SixtyFourBit => Raw::Fixed(bytes.split_off(..8)?),
        WireType::ThirtyTwoBit => Raw::Fixed(bytes.split_off(..4)?),
        WireType::LengthDelimited => {
            let length = usize::try_from(decode_varint(bytes).ok()?).ok()?;
            Raw::Bytes(bytes.split_off(..length)?)
        }
        WireType::StartGroup | WireType::EndGroup => return None,
    };
    Some((number, raw))
}

fn add(
    object: &mut Map<String, Value>,
    field: &Field,
    raw: Raw<'_>,
    depth: usize,
) -> Result<(), String> {
    match (field.label, raw) {
        (Label::Map, Raw::Bytes(bytes)) => {
            let mut entry = message(&field.entry(), bytes, depth + 1)?;
            let value = entry["value"].take();
            object.entry(field.name).or_insert(json!({}))[entry["key"].as_str().unwrap_or("")] =
                value;
        }
        (Label::Repeated, Raw::Bytes(mut packed)) if is_integer(field.kind) => {
            while !packed.is_empty() {
                let number = decode_varint(&mut packed).map_err(|error| error.to_string())?;
                add(object, field, Raw::Varint(number), depth)?;
            }
        }
        (Label::Repeated, raw) => {
            if let Value::Array(items) = object.entry(field.name).or_insert(json!([])) {
                items.extend(value(field.kind, raw, depth)?);
            }
        }
        (_, raw) => {
            object.extend(value(field.kind, raw, depth)?.map(|it| (field.name.to_owned(), it)))
        }
    }
    Ok(())
}

fn value(kind: &str, raw: Raw<'_>, depth: usize) -> Result<Option<Value>, String> {
    let mismatch = || format!("it is no {kind}");
    Ok(Some(match (kind, raw) {
        ("bool", Raw::Varint(number)) => (number != 0).into(),
        ("int32" | "int64", Raw::Varint(number)) => number.cast_signed().into(),
        ("uint32" | "uint64", Raw::Varint(number)) => number.into(),
        ("double", Raw::Fixed(bytes)) => {
            match f64::from_le_bytes(bytes.try_into().map_err(|_| mismatch())?) {
                f64::INFINITY => "Infinity".into(),
                number => number.into(),
            }
        }
        ("string", Raw::Bytes(bytes)) => {
            str::from_utf8(bytes).map_err(|_| "it is not UTF-8")?.into()
        }
        ("bytes", Raw::Bytes(bytes)) => Binary(bytes.to_vec()).to_base64().into(),
        (UNSUPPORTED, Raw::Bytes([])) => json!({}),
        (UNSUPPORTED, Raw::Bytes(_)) => json!({ "unsupported": true }),
        (_, Raw::Varint(number)) if is_enum(kind) => {
            let known = fields(kind).iter().find(|value| u64::from(value.number) == number);
            return Ok(known.map(|value| value.name.into()));
        }
        (_, Raw::Bytes(bytes)) if !fields(kind).is_empty() && !is_enum(kind) => {
            message(fields(kind), bytes, depth + 1)?
        }
        _ => return Err(mismatch()),
    }))
}
