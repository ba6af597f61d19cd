//! The methods of `bytes`. Most run as those of `str`, on a string with one character for each byte.

use super::encoding::Codec;
use super::methods::{Method, bound, only};
use super::strings;
use crate::function::function;
use mesoform_value::{Args, Error, Result, Value, check_bytes, text};
use std::rc::Rc;

pub fn attribute(bytes: &Rc<[u8]>, name: &str) -> Option<Value> {
    let bytes = Rc::clone(bytes);
    let method: Method<[u8]> = match name {
        "decode" => |bytes, args| Ok(Codec::from_args(args)?.decode(bytes)?.into()),
        "fromhex" => |_, args| from_hex(only(args)?.require_str()?),
        "hex" => hex,
        "maketrans" | "translate" => {
            |_, _| Err(Error::unsupported("bytes cannot be translated; decode them first"))
        }
        "casefold" | "encode" | "isdecimal" | "isidentifier" | "isnumeric" | "isprintable" => {
            return None;
        }
        _ => {
            let (method, name) = (strings::method(name)?, name.to_owned());
            return Some(function(move |args| call(&bytes, &name, method, args)));
        }
    };
    Some(bound::<[u8]>(bytes, method))
}

fn call(bytes: &[u8], name: &str, method: Method<str>, mut args: Args) -> Result<Value> {
    // Escaped bytes are no letters, spaces or line breaks.
    let character = |byte: &u8| match (byte, name) {
        (_, "isascii") => char::from(*byte),
        (0x1c..=0x1f | 0x80.., _) | (0x0b | 0x0c, "splitlines") => text::escape(*byte),
        _ => char::from(*byte),
    };
    // Strings become bytes, so that the method refuses them.
    let swap = |value: &Value| match value {
        Value::Bytes(bytes) => bytes.iter().map(character).collect::<String>().into(),
        Value::Str(text) | Value::Markup(text) => Value::Bytes(text.as_bytes().into()),
        other => other.clone(),
    };
    if let Some(first) = args.values.first_mut() {
        match (name, &*first) {
            ("count" | "find" | "index" | "rfind" | "rindex", Value::Int(_) | Value::Bool(_)) => {
                *first = Value::Bytes([byte(first)?].into());
            }
            ("join", _) | (_, Value::Tuple(_)) => {
                *first = Value::tuple(first.items()?.iter().map(swap))
            }
            _ => {}
        }
    }
    for value in args.values.iter_mut().chain(args.named.iter_mut().map(|(_, value)| value)) {
        *value = swap(value);
    }
    let result = method(&bytes.iter().map(character).collect::<String>(), args)?;
    strings::convert_result(result, low_bytes)
}

/// The lowest byte of each character.
pub fn low_bytes(text: &str) -> Value {
    Value::Bytes(text.chars().map(|c| c as u8).collect())
}

pub fn byte(value: &Value) -> Result<u8> {
    value.require_i64()?.try_into().map_err(|_| Error::failed("a byte must be from 0 to 255"))
}

fn hex(bytes: &[u8], args: Args) -> Result<Value> {
    let ([], [separator, group]) = args.bind([], ["sep", "bytes_per_sep"])?;
    let separator = match separator {
        Some(Value::Bytes(bytes)) if bytes.len() == 1 => Some(char::from(bytes[0])),
        other => other.as_ref().map(strings::single_character).transpose()?,
    };
    if separator.is_some_and(|c| !c.is_ascii()) {
        return Err(Error::failed("the separator must be ASCII"));
    }
    let group = group.map_or(Ok(1), |group| group.require_i64())?;
    check_bytes(bytes.len() * 3)?;
    let mut text = String::new();
    for (at, byte) in bytes.iter().enumerate() {
        let counted = if group < 0 { at } else { bytes.len() - at };
        text.extend(separator.filter(|_| at > 0 && (counted as i64).checked_rem(group) == Some(0)));
        text += &format!("{byte:02x}");
    }
    Ok(text.into())
}

fn from_hex(text: &str) -> Result<Value> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let byte = |pair: &[u8]| u8::try_from(digit(pair.first()?)? * 16 + digit(pair.get(1)?)?).ok();
    let pairs = text.split_ascii_whitespace().flat_map(|word| word.as_bytes().chunks(2));
    let bytes = pairs.map(byte).collect::<Option<_>>();
    bytes.map(Value::Bytes).ok_or_else(|| Error::failed("expected pairs of hexadecimal digits"))
}
