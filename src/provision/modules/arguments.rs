//! A task's arguments, converted to the types that the module declares.

use crate::error::Result;
use crate::system::{Attributes, Context};
use crate::{Argument, ArgumentKind, JsonStyle, ModuleError, read_json};
use mesoform_value::{float_text, stored};
use serde_json::{Map, Value};
use std::path::PathBuf;

/// The arguments of one module call, keyed by canonical name (aliases are resolved).
#[derive(Debug, Clone)]
pub struct Arguments {
    declared: &'static [&'static [Argument]],
    /// Without the tags of the stored form: large integers and dates are strings.
    values: Map<String, Value>,
    /// The lists and mappings with their tags.
    typed: Map<String, Value>,
    home: String,
}

impl Arguments {
    /// Converts the arguments of a task to the declared types. [`Self::new`] also checks the module's rules.
    pub(crate) fn convert(
        module_name: &str,
        declared: &'static [&'static [Argument]],
        task_arguments: Map<String, Value>,
        home: &str,
    ) -> Result<Self> {
        let (mut values, mut typed) = (Map::new(), Map::new());
        for (name, value) in task_arguments {
            let argument = find_argument(declared, &name)
                .ok_or_else(|| unknown_argument(module_name, declared, &name))?;
            if value.is_null() && !argument.is_nullable {
                continue;
            }
            let name = if argument.is_prefix { name } else { argument.name.to_owned() };
            values.insert(name.clone(), validate_choice(argument, stored::plain(&value))?);
            if value.is_array() || value.is_object() {
                typed.insert(name, value);
            }
        }
        let missing: Vec<&str> = all_arguments(declared)
            .filter(|argument| argument.is_required && !values.contains_key(argument.name))
            .map(|argument| argument.name)
            .collect();
        if !missing.is_empty() {
            return Err(ModuleError::Missing { names: missing.join(", ") });
        }
        let arguments = Self { declared, values, typed, home: home.to_owned() };
        arguments.check_types()?;
        Ok(arguments)
    }

    /// The task's values for the arguments in `declared`.
    pub(crate) fn subset(&self, declared: &'static [&'static [Argument]]) -> Map<String, Value> {
        let values = self.values.iter().filter(|(name, _)| find_argument(declared, name).is_some());
        values.map(|(name, value)| (name.clone(), value.clone())).collect()
    }

    /// The same arguments, with `false` for those of `names` that the task does not set.
    pub(crate) fn with_flags_off(&self, names: &[&str]) -> Self {
        let mut values =
            Map::from_iter(names.iter().map(|name| ((*name).to_owned(), false.into())));
        values.extend(self.values.clone());
        Self { declared: self.declared, values, typed: self.typed.clone(), home: self.home.clone() }
    }

    pub(crate) fn home(&self) -> &str {
        &self.home
    }

    fn check_types(&self) -> Result<()> {
        for argument in all_arguments(self.declared) {
            let value = self.values.get(argument.name).filter(|value| !value.is_null());
            let Some(value) = value else { continue };
            let (is_convertible, wanted) = match argument.kind {
                ArgumentKind::Flag => (to_bool(value).is_some(), "bool"),
                ArgumentKind::Integer => (to_integer(value).is_some(), "int"),
                ArgumentKind::Number => (number_of(value).is_some(), "float"),
                ArgumentKind::Map => (map_of(value).is_some(), "dict"),
                // Ansible converts a list to the string `['a', 'b']`, which is rarely intended.
                ArgumentKind::Text | ArgumentKind::Path => (!value.is_array(), "str"),
                ArgumentKind::List | ArgumentKind::Any => (true, "list"),
            };
            if !is_convertible {
                let (name, found) = (argument.name.to_owned(), type_name(value));
                return Err(ModuleError::Argument { name, found, wanted });
            }
        }
        Ok(())
    }

    /// Whether the task sets an argument.
    pub fn has(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    /// The unconverted value from the task. Ignores the default.
    pub fn any(&self, name: &str) -> Option<&Value> {
        self.values.get(name)
    }

    /// A list or mapping as JSON. `None` for other values.
    pub fn json(&self, name: &str) -> Option<String> {
        self.typed.get(name).map(|value| JsonStyle::default().write(value))
    }

    /// Like [`Self::text`], but prints a list or mapping as Python does.
    pub fn printed(&self, name: &str) -> Option<String> {
        let typed = self.typed.get(name).map(mesoform_value::Value::from_stored);
        typed.and_then(|value| value.to_text().ok()).or_else(|| self.text(name))
    }

    /// The value as a string, falling back to the default.
    pub fn text(&self, name: &str) -> Option<String> {
        let from_task = self.values.get(name).map(text_of);
        from_task.or_else(|| self.default(name).map(str::to_owned))
    }

    /// Whether an argument has this value, set by the task or by default. Flags have the values `True` and `False`.
    pub(crate) fn is_set_to(&self, name: &str, value: &str) -> bool {
        match find_argument(self.declared, name).map(|argument| argument.kind) {
            Some(ArgumentKind::Flag) => self.flag(name) == (value == "True"),
            _ => self.text(name).as_deref() == Some(value),
        }
    }

    /// The text of an argument that is required or has a default.
    pub fn value(&self, name: &str) -> String {
        self.text(name).unwrap_or_default()
    }

    pub fn flag(&self, name: &str) -> bool {
        self.optional_flag(name).unwrap_or_else(|| self.default(name) == Some("yes"))
    }

    /// The value of a flag, without a default: `None` if the task does not set it.
    pub fn optional_flag(&self, name: &str) -> Option<bool> {
        self.values.get(name).and_then(to_bool)
    }

    pub fn integer(&self, name: &str) -> Option<i64> {
        let from_task = self.values.get(name).and_then(to_integer);
        from_task.or_else(|| self.default(name).and_then(|default| default.parse().ok()))
    }

    /// A duration given in seconds, clamped to between zero and one year.
    pub fn seconds(&self, name: &str) -> std::time::Duration {
        let seconds = self
            .values
            .get(name)
            .and_then(number_of)
            .or_else(|| self.default(name).and_then(|default| default.parse().ok()));
        let seconds = seconds.unwrap_or_default().clamp(0.0, 31_536_000.0);
        std::time::Duration::try_from_secs_f64(seconds).unwrap_or_default()
    }

    /// The items of a list. Empty if the task does not set it, and it has no default.
    pub fn list(&self, name: &str) -> Vec<String> {
        let default = || list_of(&self.default(name).unwrap_or_default().into());
        self.values.get(name).map_or_else(default, list_of)
    }

    pub fn map(&self, name: &str) -> Option<Map<String, Value>> {
        self.values.get(name).and_then(map_of)
    }

    pub fn path(&self, name: &str) -> Option<PathBuf> {
        let text = self.text(name).filter(|text| !text.is_empty())?;
        Some(crate::system::expand_path(&text, &self.home))
    }

    /// The path to report in results: `~` and variables are expanded, and nothing else is changed.
    pub fn display_path(&self, name: &str) -> String {
        crate::system::expand_text(&self.value(name), &self.home, &[])
    }

    /// Returns a required path argument.
    ///
    /// # Errors
    /// The argument is missing or empty.
    pub fn required_path(&self, name: &str) -> Result<PathBuf> {
        self.path(name).ok_or_else(|| ModuleError::Missing { names: name.to_owned() })
    }

    /// The task's file attributes: owner, group, mode, SELinux context and `chattr` flags.
    ///
    /// # Errors
    /// The mode is invalid.
    pub fn attributes(&self) -> Result<Attributes> {
        let plain = Attributes::new(self.text("owner"), self.text("group"), self.any("mode"))?;
        let context = Context {
            user: self.text("seuser"),
            role: self.text("serole"),
            kind: self.text("setype"),
            level: self.text("selevel"),
        };
        let flags = self.text("attributes").filter(|flags| !flags.is_empty());
        Ok(Attributes { context, flags, can_overwrite: self.flag("unsafe_writes"), ..plain })
    }

    /// The arguments that the task sets, without defaults.
    pub fn explicit_values(&self) -> &Map<String, Value> {
        &self.values
    }

    fn default(&self, name: &str) -> Option<&'static str> {
        find_argument(self.declared, name).and_then(|argument| argument.default)
    }
}

/// Validates argument names, and values that contain no templates.
pub fn static_errors(
    module_name: &str,
    declared: &'static [&'static [Argument]],
    task_arguments: &Map<String, Value>,
) -> Vec<String> {
    let may_have_template = |value: &Value| match value {
        Value::String(text) => text.contains("{{") || text.contains("{%"),
        Value::Array(_) | Value::Object(_) => true,
        _ => false,
    };
    let mut errors = Vec::new();
    for (name, value) in task_arguments {
        match find_argument(declared, name) {
            None => errors.push(unknown_argument(module_name, declared, name).to_string()),
            Some(argument) if !value.is_null() && !may_have_template(value) => {
                errors
                    .extend(validate_choice(argument, value.clone()).err().map(|e| e.to_string()));
            }
            Some(_) => {}
        }
    }
    let is_missing =
        |argument: &&Argument| !task_arguments.keys().any(|name| argument.has_name(name));
    let missing: Vec<&str> = all_arguments(declared)
        .filter(|argument| argument.is_required)
        .filter(is_missing)
        .map(|argument| argument.name)
        .collect();
    if !missing.is_empty() {
        errors.push(ModuleError::Missing { names: missing.join(", ") }.to_string());
    }
    errors
}

/// See [`crate::lacking_arguments`].
pub fn lacking(
    declared: &'static [&'static [Argument]],
    task_arguments: &Map<String, Value>,
) -> Map<String, Value> {
    let lacking = |(name, value): (&String, &Value)| match find_argument(declared, name) {
        None => Some((name.clone(), Value::Null)),
        Some(argument) if argument.choices.is_empty() || value.is_null() => None,
        Some(argument) => {
            validate_choice(argument, value.clone()).is_err().then(|| (name.clone(), value.clone()))
        }
    };
    task_arguments.iter().filter_map(lacking).collect()
}

fn all_arguments(
    declared: &'static [&'static [Argument]],
) -> impl Iterator<Item = &'static Argument> {
    declared.iter().flat_map(|group| group.iter())
}

fn find_argument(
    declared: &'static [&'static [Argument]],
    name: &str,
) -> Option<&'static Argument> {
    all_arguments(declared).find(|argument| argument.has_name(name))
}

fn unknown_argument(
    module_name: &str,
    declared: &'static [&'static [Argument]],
    name: &str,
) -> ModuleError {
    let suggestion = all_arguments(declared)
        .flat_map(|argument| std::iter::once(&argument.name).chain(argument.aliases))
        .map(|known| (strsim::damerau_levenshtein(known, name), *known))
        .min()
        .filter(|(distance, _)| *distance <= name.len() / 3 + 1);
    let suggestion =
        suggestion.map(|(_, known)| format!("; did you mean '{known}'?")).unwrap_or_default();
    ModuleError::new(format!(
        "unsupported parameter for ({module_name}) module: {name}{suggestion}"
    ))
}

/// Validates the value against the argument's choices. YAML parses unquoted words such as `no` as booleans, which are
/// converted back if the choices contain the word.
fn validate_choice(argument: &Argument, value: Value) -> Result<Value> {
    let value = match value {
        Value::Bool(truth) if argument.kind != ArgumentKind::Flag => {
            let words: &[&str] =
                if truth { &["yes", "on", "true"] } else { &["no", "off", "false"] };
            match words.iter().find(|word| argument.choices.contains(word)) {
                Some(word) => Value::from(*word),
                None => Value::Bool(truth),
            }
        }
        other => other,
    };
    let text = text_of(&value);
    let is_scalar = !value.is_array() && !value.is_object();
    if !is_scalar || argument.choices.is_empty() || argument.choices.contains(&text.as_str()) {
        return Ok(value);
    }
    Err(ModuleError::new(format!(
        "value of {} must be one of: {}, got: {text}",
        argument.name,
        argument.choices.join(", ")
    )))
}

/// Formats a string, number or boolean like Python's `str`. Null becomes an empty string; lists and maps become JSON.
pub fn text_of(value: &Value) -> String {
    match value {
        Value::String(text) => stored::plain_text(text).to_owned(),
        Value::Number(number) if number.is_f64() => {
            number.as_f64().map(float_text).unwrap_or_default()
        }
        Value::Bool(true) => "True".to_owned(),
        Value::Bool(false) => "False".to_owned(),
        Value::Null => String::new(),
        other => stored::plain(other).to_string(),
    }
}

/// Converts a string or number to a boolean, as in Ansible. `None` for other values.
pub fn to_bool(value: &Value) -> Option<bool> {
    match value {
        Value::Bool(truth) => Some(*truth),
        Value::Number(number) if number.as_f64() == Some(1.0) => Some(true),
        Value::Number(number) if number.as_f64() == Some(0.0) => Some(false),
        Value::String(word) => match word.trim().to_ascii_lowercase().as_str() {
            "y" | "yes" | "on" | "1" | "true" | "t" | "1.0" => Some(true),
            "n" | "no" | "off" | "0" | "false" | "f" | "0.0" => Some(false),
            _ => None,
        },
        _ => None,
    }
}

/// Converts a whole number or a numeric string to an integer, as in Ansible. `None` for other values.
pub fn to_integer(value: &Value) -> Option<i64> {
    match value {
        Value::Number(number) => number
            .as_i64()
            .or_else(|| number.as_f64().filter(|n| n.fract() == 0.0).map(|n| n as i64)),
        Value::String(text) => text.trim().parse().ok(),
        Value::Bool(truth) => Some(i64::from(*truth)),
        _ => None,
    }
}

fn number_of(value: &Value) -> Option<f64> {
    match value {
        Value::Number(number) => number.as_f64(),
        Value::String(text) => text.trim().parse().ok(),
        _ => None,
    }
}

pub fn list_of(value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().map(text_of).collect(),
        Value::String(text) if text.is_empty() => Vec::new(),
        Value::String(text) => text.split(',').map(|part| part.trim().to_owned()).collect(),
        other => vec![text_of(other)],
    }
}

/// Accepts a map, a string with a JSON object, or `key=value, key=value`.
fn map_of(value: &Value) -> Option<Map<String, Value>> {
    match value {
        Value::Object(map) => Some(map.clone()),
        Value::String(text) if text.trim_start().starts_with('{') => {
            stored::plain(&read_json(text).ok()?).as_object().cloned()
        }
        Value::String(text) => {
            let pairs = text.split([',', ' ']).filter(|pair| !pair.is_empty());
            let pair = |pair: &str| {
                let (key, value) = pair.split_once('=')?;
                Some((key.to_owned(), Value::String(value.to_owned())))
            };
            pairs.map(pair).collect()
        }
        _ => None,
    }
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "NoneType",
        Value::Bool(_) => "bool",
        Value::Number(number) if number.is_f64() => "float",
        Value::Number(_) => "int",
        Value::String(_) => "str",
        Value::Array(_) => "list",
        Value::Object(_) => "dict",
    }
}
