//! Reads fields of a JSON object. Problems are collected with their paths, and do not stop the
//! reading. Messages such as `error.expected.jsstring` are those of Marathon.

use super::Problems;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Ten years. Longer durations are assumed to be typos.
pub const MAX_SECONDS: u64 = 315_360_000;
/// Marathon's message for a missing field.
pub const MISSING_FIELD: &str = "error.path.missing";

/// A JSON object in a request. Fields with `null` count as missing.
pub struct Object<'a> {
    fields: &'a Map<String, Value>,
    path: String,
}

impl<'a> Object<'a> {
    /// `path` is the path of `value` in the body; empty for the whole body.
    pub fn new(value: &'a Value, path: &str, problems: &mut Problems) -> Option<Self> {
        let Some(fields) = value.as_object() else {
            problems.add(if path.is_empty() { "/" } else { path }, "error.expected.jsobject");
            return None;
        };
        Some(Self { fields, path: path.to_owned() })
    }

    /// The path of the field `name`.
    pub fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.path)
    }

    /// The names of all fields that are set.
    pub fn names(&self) -> impl Iterator<Item = &'a str> {
        self.fields.iter().filter(|(_, value)| !value.is_null()).map(|(name, _)| name.as_str())
    }

    /// The field `name` of any type.
    pub fn get(&self, name: &str) -> Option<&'a Value> {
        self.fields.get(name).filter(|v| !v.is_null())
    }

    /// A string.
    pub fn string(&self, name: &str, problems: &mut Problems) -> Option<String> {
        let value = self.get(name)?;
        let text = value.as_str().map(str::to_owned);
        self.expect(text, name, "error.expected.jsstring", problems)
    }

    /// A string that must be present and not empty.
    pub fn required(&self, name: &str, problems: &mut Problems) -> Option<String> {
        if self.get(name).is_none() {
            problems.add(&self.path(name), MISSING_FIELD);
            return None;
        }
        let text = self.string(name, problems)?;
        self.expect((!text.is_empty()).then_some(text), name, "must not be empty", problems)
    }

    /// A string. Numbers and booleans are converted.
    pub fn text(&self, name: &str, problems: &mut Problems) -> Option<String> {
        let value = self.get(name)?;
        self.expect(scalar_text(value), name, "error.expected.jsstring", problems)
    }

    pub fn boolean(&self, name: &str, problems: &mut Problems) -> Option<bool> {
        let value = self.get(name)?;
        self.expect(value.as_bool(), name, "error.expected.jsboolean", problems)
    }

    /// A number, or a string that contains one: old definitions have `".25"`.
    pub fn number(&self, name: &str, problems: &mut Problems) -> Option<f64> {
        let value = self.get(name)?;
        self.expect(number(value), name, "error.expected.jsnumber", problems)
    }

    /// An integer from 0 to `max`.
    pub fn integer(&self, name: &str, max: u64, problems: &mut Problems) -> Option<u64> {
        let number = self.number(name, problems)?;
        let message = format!("must be a whole number from 0 to {max}");
        self.expect(integer(number, max), name, &message, problems)
    }

    /// A port, or an index of a port.
    pub fn port(&self, name: &str, problems: &mut Problems) -> Option<u16> {
        let number = self.integer(name, u64::from(u16::MAX), problems)?;
        u16::try_from(number).ok()
    }

    /// A list of ports.
    pub fn ports(&self, name: &str, problems: &mut Problems) -> Option<Vec<u16>> {
        let list = self.list(name, problems)?;
        let read = |value: &Value| u16::try_from(integer(number(value)?, u16::MAX.into())?).ok();
        let ports = list.iter().map(read).collect();
        self.expect(ports, name, "must be a list of whole numbers from 0 to 65535", problems)
    }

    pub fn list(&self, name: &str, problems: &mut Problems) -> Option<&'a Vec<Value>> {
        let value = self.get(name)?;
        self.expect(value.as_array(), name, "error.expected.jsarray", problems)
    }

    pub fn object(&self, name: &str, problems: &mut Problems) -> Option<Self> {
        Self::new(self.get(name)?, &self.path(name), problems)
    }

    /// A list of objects.
    pub fn objects(&self, name: &str, problems: &mut Problems) -> Option<Vec<Self>> {
        let list = self.list(name, problems)?;
        let path = |index| format!("{}({index})", self.path(name));
        let items = list.iter().enumerate();
        Some(items.filter_map(|(index, item)| Self::new(item, &path(index), problems)).collect())
    }

    /// A list of strings. Numbers and booleans are converted.
    pub fn text_list(&self, name: &str, problems: &mut Problems) -> Option<Vec<String>> {
        let list = self.list(name, problems)?;
        let strings = list.iter().map(scalar_text).collect();
        self.expect(strings, name, "error.expected.jsstring", problems)
    }

    /// A map of strings. Numbers and booleans are converted.
    pub fn text_map(
        &self,
        name: &str,
        problems: &mut Problems,
    ) -> Option<BTreeMap<String, String>> {
        let value = self.get(name)?;
        let object = value.as_object();
        let fields = self.expect(object, name, "error.expected.jsobject", problems)?;
        let mut texts = BTreeMap::new();
        for (key, value) in fields.iter().filter(|(_, value)| !value.is_null()) {
            match scalar_text(value) {
                Some(text) => drop(texts.insert(key.clone(), text)),
                None => {
                    let path = format!("{}/{key}", self.path(name));
                    problems.add(&path, "error.expected.jsstring");
                }
            }
        }
        Some(texts)
    }

    /// A field of any type that serde can read. An error of serde becomes a problem.
    pub fn parsed<T: DeserializeOwned>(&self, name: &str, problems: &mut Problems) -> Option<T> {
        let value = self.get(name)?;
        match serde_json::from_value(without_nulls(value)) {
            Ok(parsed) => Some(parsed),
            Err(e) => {
                problems.add(&self.path(name), e.to_string());
                None
            }
        }
    }

    /// One of the names of an enum, in upper or lower case, as in Marathon.
    pub fn choice<T: DeserializeOwned>(&self, name: &str, problems: &mut Problems) -> Option<T> {
        let text = self.get(name)?.as_str().unwrap_or_default();
        let mut in_other_case = [text.to_lowercase(), text.to_uppercase()].into_iter();
        let found = in_other_case.find_map(|text| serde_json::from_value(text.into()).ok());
        found.or_else(|| self.parsed(name, problems))
    }

    /// Adds the problem `message` for the field `name` if `found` is `None`.
    fn expect<T>(
        &self,
        found: Option<T>,
        name: &str,
        message: &str,
        problems: &mut Problems,
    ) -> Option<T> {
        if found.is_none() {
            problems.add(&self.path(name), message);
        }
        found
    }
}

/// The text of a string, a number or a boolean.
pub fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

fn number(value: &Value) -> Option<f64> {
    let number = value.as_f64().or_else(|| value.as_str()?.trim().parse().ok());
    number.filter(|n: &f64| n.is_finite())
}

fn integer(number: f64, max: u64) -> Option<u64> {
    (number.fract() == 0.0 && number >= 0.0 && number <= max as f64).then_some(number as u64)
}

/// Removes nested fields with `null`, which clients send for fields that are not set.
fn without_nulls(value: &Value) -> Value {
    match value {
        Value::Object(fields) => {
            let set = fields.iter().filter(|(_, value)| !value.is_null());
            set.map(|(name, value)| (name.clone(), without_nulls(value))).collect()
        }
        Value::Array(list) => list.iter().map(without_nulls).collect(),
        other => other.clone(),
    }
}
