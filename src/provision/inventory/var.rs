use crate::Origin;
use indexmap::IndexMap;
use mesoform_value::stored;
use serde_json::Value;
use std::fmt;
use std::sync::Arc;

/// Variables by name. Names and values are shared, so that all hosts of a group need only one copy.
pub type Vars = IndexMap<Arc<str>, Arc<Var>>;

/// A value with Ansible's type, and its position.
#[derive(Clone, PartialEq)]
pub struct Var {
    /// Ordinary JSON. Playbooks use [`Self::stored`].
    pub value: Value,
    /// Set only if it differs from `value`.
    stored: Option<Box<Value>>,
    pub origin: Origin,
    /// The text as written in the file, if it was parsed as a number, a boolean or a list.
    source_text: Option<Box<str>>,
    /// The value is final: braces in it do not begin a template.
    is_rendered: bool,
}

impl Var {
    pub fn new(value: Value, origin: Origin) -> Self {
        Self { value, stored: None, origin, source_text: None, is_rendered: false }
    }

    /// A variable with a value in the [`stored`] form.
    pub fn from_stored(stored: Value, origin: Origin) -> Self {
        Self::new(stored::plain(&stored), origin).with_stored(stored)
    }

    pub(crate) fn with_stored(self, stored: Value) -> Self {
        Self { stored: (stored != self.value).then(|| Box::new(stored)), ..self }
    }

    /// The value in the [`stored`] form, in which dates, large integers and keys keep their types.
    pub fn stored(&self) -> &Value {
        self.stored.as_deref().unwrap_or(&self.value)
    }

    /// The result of a template, or a string that is not a template.
    pub(crate) fn rendered(value: Value, origin: Origin) -> Self {
        Self { is_rendered: true, ..Self::new(value, origin) }
    }

    /// An unquoted value. `text` is the value as written in the file.
    pub(crate) fn unquoted(value: Value, text: &str, origin: Origin) -> Self {
        let source_text = match &value {
            Value::Number(_) | Value::Bool(_) => Some(text.into()),
            // `1,2` is a tuple in Python, although it has no brackets.
            Value::Array(_) if !text.starts_with(['[', '(', '{']) => Some(text.into()),
            _ => None,
        };
        Self { source_text, ..Self::new(value, origin) }
    }

    /// Returns a copy with another origin.
    pub(crate) fn at(&self, origin: Origin) -> Self {
        Self { origin, ..self.clone() }
    }

    pub(crate) fn is_template(&self) -> bool {
        !self.is_rendered && self.value.as_str().is_some_and(is_template)
    }

    /// The value as written in the file, for string settings: the password `12e4` is not a number.
    pub fn as_source_text(&self) -> Option<String> {
        match &self.source_text {
            Some(text) => Some(text.to_string()),
            None => self.as_text(),
        }
    }

    /// The value as text, if it is a string or a number.
    pub fn as_text(&self) -> Option<String> {
        match &self.value {
            Value::String(text) => Some(text.clone()),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        }
    }

    /// The value as a boolean, with all words that Ansible accepts.
    pub fn as_bool(&self) -> Option<bool> {
        match &self.value {
            Value::Bool(truth) => Some(*truth),
            Value::Number(n) if n.as_f64() == Some(1.0) => Some(true),
            Value::Number(n) if n.as_f64() == Some(0.0) => Some(false),
            Value::String(word) => parse_bool(word),
            _ => None,
        }
    }

    /// The value as a non-negative integer. Accepts strings, since `-e` and quotes create them.
    pub fn as_u64(&self) -> Option<u64> {
        match &self.value {
            Value::Number(number) => number.as_u64(),
            Value::String(text) => text.trim().parse().ok(),
            _ => None,
        }
    }
}

pub(crate) fn parse_bool(word: &str) -> Option<bool> {
    match word.to_ascii_lowercase().as_str() {
        "y" | "yes" | "on" | "1" | "true" | "t" | "1.0" => Some(true),
        "n" | "no" | "off" | "0" | "false" | "f" | "0.0" => Some(false),
        _ => None,
    }
}

/// A dictionary with only this key wraps a string that must not be rendered, as in the output of `ansible-inventory`.
pub const UNSAFE: &str = "__ansible_unsafe";

/// Whether a string contains something to render.
pub(crate) fn is_template(text: &str) -> bool {
    text.contains("{{") || text.contains("{%") || text.contains("{#")
}

/// Shows only the type, since the value may be a password.
impl fmt::Debug for Var {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Var({} at {})", kind(&self.value), self.origin)
    }
}

/// Name of the type for error messages.
pub(crate) fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "a dictionary",
    }
}

/// The value for an error message. Must not be used for secrets.
pub(crate) fn shown(value: &Value) -> String {
    match value {
        Value::Array(_) | Value::Object(_) => kind(value).to_owned(),
        Value::String(text) => format!("'{text}'"),
        other => other.to_string(),
    }
}
