//! Conversions that many of Ansible's filters apply to their inputs and arguments.

use crate::printing::printed;
pub use crate::python::{flag, given};
use mesoform_value::{Args, Error, Result, Value, text};

pub fn flag_or(argument: Option<Value>, default: bool) -> Result<bool> {
    argument.map_or(Ok(default), |value| value.is_true())
}

/// An argument that counts only if it is true.
pub fn if_true(argument: Option<Value>) -> Result<Option<Value>> {
    Ok(if flag(argument.clone())? { argument } else { None })
}

pub fn str_or<'a>(argument: &'a Option<Value>, default: &'a str) -> Result<&'a str> {
    argument.as_ref().map_or(Ok(default), Value::require_str)
}

/// A string, where the original may also take other types.
pub fn supported_str(value: &Value) -> Result<&str> {
    value.check()?;
    value.require_str().map_err(|error| Error::unsupported(error.message))
}

/// Leaves the call to the original if it has further named arguments.
pub fn no_other_options(args: &Args) -> Result<()> {
    match args.named.first() {
        Some((name, _)) => {
            Err(Error::unsupported(format!("the argument '{name}' is not supported")))
        }
        None => Ok(()),
    }
}

/// Ansible's `to_text`: unlike `str`, it decodes bytes.
pub fn text_of(value: &Value) -> Result<String> {
    match value {
        Value::Bytes(bytes) => Ok(text::from_bytes(bytes).into_owned()),
        _ => value.to_text(),
    }
}

/// Ansible's `to_bytes`.
pub fn bytes_of(value: &Value) -> Result<Vec<u8>> {
    Ok(text::to_bytes(&text_of(value)?).into_owned())
}

/// Refuses escaped bytes, as Python's strict UTF-8 does.
pub fn require_utf8(text: &str) -> Result<&str> {
    match text.chars().find_map(text::escaped_byte) {
        Some(_) => {
            Err(Error::failed("the text has bytes that are not UTF-8; apply b64encode first"))
        }
        None => Ok(text),
    }
}

/// Fails on undefined items, where the original reads them only to print the value in a message.
pub fn read_items(value: &Value) -> Result<()> {
    match value {
        Value::List(_) | Value::Tuple(_) | Value::Dict(_) => printed(value).map(drop),
        _ => value.check(),
    }
}

pub fn is_sequence(value: &Value) -> bool {
    matches!(value, Value::List(_) | Value::Tuple(_) | Value::Range(_))
}

/// The items of a value that is neither a string nor a mapping.
pub fn sequence(value: &Value) -> Result<Vec<Value>> {
    if is_sequence(value) { value.items() } else { Err(value.wrong_type("a list")) }
}
