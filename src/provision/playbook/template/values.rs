//! Converts between JSON and the values of templates.

use minijinja::value::{DynObject, Enumerator, Object, Serde, Tuple, ValueKind};
use minijinja::{Error, ErrorKind, Value};
use serde_json::{Map, Number, Value as Json};
use std::sync::Arc;

/// The value of `omit`. Arguments with this value are removed.
pub const OMIT: &str = "__omit_place_holder__";
/// Maximum depth of nested values.
const MAX_DEPTH: usize = 100;

pub fn from_json(json: &Json) -> Value {
    match json {
        Json::Array(items) => items.iter().map(from_json).collect::<Vec<_>>().into(),
        Json::Object(map) => {
            let value = Value::from_pairs(
                map.iter().map(|(key, item)| (Value::from(key.as_str()), from_json(item))),
            );
            let was_converted =
                |key: &String| key.parse::<f64>().is_ok() || key.parse::<bool>().is_ok();
            if map.keys().any(was_converted) { Value::from_object(TextKeys(value)) } else { value }
        }
        scalar => Value::from(Serde(scalar)),
    }
}

/// A mapping whose keys may have been numbers or booleans in YAML. `ports[80]` finds the key `"80"`.
#[derive(Debug)]
struct TextKeys(Value);

impl Object for TextKeys {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.0.as_object()?.get_value(&key_text(key).into())
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        self.0.as_object().map_or(Enumerator::Empty, DynObject::enumerate)
    }
}

/// Converts a value of a template.
///
/// # Errors
/// A part of the value is undefined, or cannot be computed.
pub fn to_json(value: &Value) -> Result<Json, Error> {
    to_json_at_depth(value, 0)
}

fn to_json_at_depth(value: &Value, depth: usize) -> Result<Json, Error> {
    if depth > MAX_DEPTH {
        return Err(Error::new(ErrorKind::InvalidOperation, "recursive loop detected in template"));
    }
    Ok(match value.kind() {
        // Any access to an undefined value returns minijinja's error, which names the value.
        ValueKind::Undefined => value.get_item(&Value::from(0)).map(|_| Json::Null)?,
        ValueKind::None => Json::Null,
        ValueKind::Bool => Json::Bool(value.is_true()),
        ValueKind::Number => number(value),
        ValueKind::String => Json::String(value.as_str().unwrap_or_default().to_owned()),
        ValueKind::Bytes => {
            Json::String(String::from_utf8_lossy(value.as_bytes().unwrap_or_default()).into_owned())
        }
        ValueKind::Seq | ValueKind::Iterable => {
            let items = value.try_iter()?.checked();
            Json::Array(
                items.map(|item| to_json_at_depth(&item?, depth + 1)).collect::<Result<_, _>>()?,
            )
        }
        ValueKind::Map => {
            let mut map = Map::new();
            for key in value.try_iter()?.checked() {
                let key = key?;
                let item = value.get_item(&key)?;
                map.insert(key_text(&key), to_json_at_depth(&item, depth + 1)?);
            }
            Json::Object(map)
        }
        // The value stands for an error.
        ValueKind::Invalid => {
            return Err(Error::new(ErrorKind::InvalidOperation, error_message(&value.to_string())));
        }
        _ => Json::String(super::time::iso(value).unwrap_or_else(|| value.to_string())),
    })
}

/// A copy of the value with its templates rendered. Unlike JSON, it keeps tuples, and keys that are not strings.
///
/// # Errors
/// As [`to_json`].
pub fn with_tuples(value: &Value) -> Result<Value, Error> {
    fn copy(value: &Value) -> Result<Value, Error> {
        let items = || value.try_iter()?.map(|item| copy(&item)).collect::<Result<Vec<_>, _>>();
        // The groups of `groupby` are named tuples.
        let is_group = || value.get_attr("grouper").is_ok_and(|key| !key.is_undefined());
        Ok(match value.kind() {
            ValueKind::Seq if value.is_tuple() || is_group() => Tuple::from(items()?).into(),
            ValueKind::Seq | ValueKind::Iterable => items()?.into(),
            ValueKind::Map => {
                let entry = |key: Value| Ok((key.clone(), copy(&value.get_item(&key)?)?));
                let entries = value.try_iter()?.map(entry).collect::<Result<Vec<_>, Error>>()?;
                Value::from_pairs(entries)
            }
            _ => value.clone(),
        })
    }
    // Finds errors in items, and values that contain themselves.
    to_json(value)?;
    copy(value)
}

/// Like [`to_json`], but leaves out the undefined items of lists and mappings. `None` if the value itself is undefined.
///
/// # Errors
/// A part of the value cannot be computed.
pub fn defined_parts(value: &Value, depth: usize) -> Result<Option<Json>, Error> {
    Ok(Some(match value.kind() {
        ValueKind::Undefined => return Ok(None),
        ValueKind::Seq | ValueKind::Iterable if depth < MAX_DEPTH => {
            let items = value.try_iter()?.map(|item| defined_parts(&item, depth + 1));
            items.filter_map(Result::transpose).collect::<Result<_, _>>()?
        }
        ValueKind::Map if depth < MAX_DEPTH => {
            let mut map = Map::new();
            for key in value.try_iter()? {
                let item = defined_parts(&value.get_item(&key)?, depth + 1)?;
                map.extend(item.map(|item| (key_text(&key), item)));
            }
            Json::Object(map)
        }
        _ => to_json(value)?,
    }))
}

/// Removes the items of lists and mappings that are `omit`.
pub fn remove_omitted(value: &mut Json) {
    match value {
        Json::Array(items) => {
            items.retain(|item| *item != OMIT);
            items.iter_mut().for_each(remove_omitted);
        }
        Json::Object(map) => {
            map.retain(|_, item| *item != OMIT);
            map.values_mut().for_each(remove_omitted);
        }
        _ => {}
    }
}

/// The message of an error, which minijinja prints as `<invalid value: …>`.
fn error_message(text: &str) -> String {
    let text = text.strip_prefix("<invalid value: ").unwrap_or(text);
    text.strip_suffix('>').unwrap_or(text).to_owned()
}

fn number(value: &Value) -> Json {
    if value.is_integer() {
        if let Ok(number) = i64::try_from(value.clone()) {
            return number.into();
        }
        if let Ok(number) = u64::try_from(value.clone()) {
            return number.into();
        }
    }
    let float = f64::try_from(value.clone()).ok();
    float.and_then(Number::from_f64).map_or_else(|| Json::String(value.to_string()), Json::Number)
}

/// The key of a mapping as JSON holds it.
pub fn key_text(key: &Value) -> String {
    match key.kind() {
        ValueKind::Bool => key.is_true().to_string(),
        ValueKind::None => "null".to_owned(),
        _ => key.to_string(),
    }
}

/// A value as Python prints it.
pub fn python_text(json: &Json) -> String {
    printed(&from_json(json))
}

/// Unlike minijinja, Python prints very small and very large fractions with an exponent, such as `1e-05`.
pub fn printed(value: &Value) -> String {
    let with_exponent = || {
        let text = format!("{:e}", f64::try_from(value.clone()).ok()?);
        let (digits, exponent) = text.split_once('e')?;
        let exponent: i32 = exponent.parse().ok().filter(|it| !(-4..16).contains(it))?;
        Some(format!("{digits}e{exponent:+03}"))
    };
    (value.is_number() && !value.is_integer())
        .then(with_exponent)
        .flatten()
        .unwrap_or_else(|| value.to_string())
}

/// Whether Python treats a value as true. Every non-empty string is true; [`mesoform_modules::to_bool`] reads words
/// such as `no` instead.
pub fn is_truthy(json: &Json) -> bool {
    match json {
        Json::Null => false,
        Json::Bool(truth) => *truth,
        Json::Number(number) => number.as_f64() != Some(0.0),
        Json::String(text) => !text.is_empty(),
        Json::Array(items) => !items.is_empty(),
        Json::Object(map) => !map.is_empty(),
    }
}
