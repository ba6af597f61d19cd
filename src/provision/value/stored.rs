//! The stored form of a [`Value`]: JSON, in which scalars and keys keep their types.
//!
//! A scalar that JSON lacks, and a key that is no string, is a *tagged string*: the reserved code point U+10FF00, a letter for
//! the type, and the value as text. So scalars stay scalars and mappings stay mappings, and code that only merges or forwards
//! variables needs to know nothing of it. Code that prints a value, or hands it to another program, converts it to a
//! [`Value`], or calls [`plain`].
//!
//! | letter | type | text |
//! |---|---|---|
//! | `i` | integer | decimal digits |
//! | `f` | float | as in Python: `1.5`, `inf`, `nan` |
//! | `t` | boolean | `true`, `false` |
//! | `n` | none | `null` |
//! | `b` | bytes | [`text::from_bytes`] |
//! | `d` | date | ISO 8601 |
//! | `m` | date with time | ISO 8601, with or without an offset |
//! | `o` | `omit` | none |
//!
//! As in Ansible's variables, tuples and ranges are stored as lists.

use crate::text::{self, RESERVED};
use crate::{Dict, Error, Result, Value, deeper, float_text, iso_text};
use jiff::fmt::temporal::Pieces;
use num_traits::ToPrimitive;
use serde_json::{Map, Value as Json};

/// The stored form of `omit`.
pub const OMIT: &str = "\u{10ff00}o";

/// Whether a stored string or key stands for a value of another type.
pub fn is_tagged(stored: &str) -> bool {
    stored.starts_with(RESERVED)
}

/// A stored string or key without its tag.
pub fn plain_text(stored: &str) -> &str {
    stored.strip_prefix(RESERVED).and_then(|rest| rest.get(1..)).unwrap_or(stored)
}

/// Ordinary JSON, in which tagged scalars and keys are strings.
pub fn plain(stored: &Json) -> Json {
    match stored {
        Json::String(text) => plain_text(text).into(),
        Json::Array(items) => items.iter().map(plain).collect(),
        Json::Object(map) => map.iter().map(|(key, item)| (plain_text(key), plain(item))).collect(),
        other => other.clone(),
    }
}

impl Value {
    pub fn from_stored(stored: &Json) -> Self {
        match stored {
            Json::Null => Self::None,
            Json::Bool(truth) => Self::Bool(*truth),
            Json::Number(number) => match number.as_i128() {
                Some(integer) => Self::Int(integer.into()),
                None => Self::Float(number.as_f64().unwrap_or(f64::NAN)),
            },
            Json::String(text) => Self::from_stored_key(text),
            Json::Array(items) => items.iter().map(Self::from_stored).collect(),
            Json::Object(map) => {
                let dict = Dict::default();
                for (key, item) in map {
                    // Cannot fail: each scalar is a valid key.
                    drop(dict.insert(Self::from_stored_key(key), Self::from_stored(item)));
                }
                dict.into()
            }
        }
    }

    /// The value of a stored key or string.
    pub fn from_stored_key(stored: &str) -> Self {
        untagged(stored).unwrap_or_else(|| stored.into())
    }

    /// Computes all items, and leaves out those that are `omit`.
    ///
    /// # Errors
    /// The value is undefined at any depth, or contains an object such as a macro.
    pub fn to_stored(&self) -> Result<Json> {
        self.stored_at(0)
    }

    fn stored_at(&self, depth: usize) -> Result<Json> {
        let is_kept = |item: &Self| !matches!(item, Self::Omit);
        Ok(match self {
            Self::None => Json::Null,
            Self::Bool(truth) => Json::Bool(*truth),
            Self::Int(number) => match number.to_i128().and_then(serde_json::Number::from_i128) {
                Some(number) => number.into(),
                None => self.to_stored_key()?.into(),
            },
            Self::Float(number) if number.is_finite() => (*number).into(),
            Self::List(_) | Self::Tuple(_) | Self::Range(_) => {
                let items = self.items()?.into_iter().filter(is_kept);
                items.map(|item| item.stored_at(deeper(depth)?)).collect::<Result<_>>()?
            }
            Self::Dict(dict) => {
                let mut map = Map::new();
                for (key, item) in dict.entries()?.iter().filter(|(_, item)| is_kept(item)) {
                    if !is_kept(key) {
                        return Err(Error::failed("omit cannot be a key"));
                    }
                    map.insert(key.to_stored_key()?, item.stored_at(deeper(depth)?)?);
                }
                map.into()
            }
            _ => self.to_stored_key()?.into(),
        })
    }

    /// # Errors
    /// The value is no scalar.
    pub fn to_stored_key(&self) -> Result<String> {
        let (letter, text) = match self {
            Self::Str(_) | Self::Markup(_) | Self::Empty | Self::Duration(_) => {
                return self.to_text();
            }
            Self::Int(number) => ('i', number.to_string()),
            Self::Float(number) => ('f', float_text(*number)),
            Self::Bool(truth) => ('t', truth.to_string()),
            Self::None => ('n', "null".to_owned()),
            Self::Bytes(bytes) => ('b', text::from_bytes(bytes).into_owned()),
            Self::Date(date) => ('d', date.to_string()),
            Self::DateTime(time, offset) => ('m', iso_text(*time, *offset, 'T')),
            Self::Omit => return Ok(OMIT.to_owned()),
            Self::Tuple(_) => return Err(Error::failed("a tuple cannot be a key in a variable")),
            _ => return Err(self.wrong_type("a value that a variable can hold")),
        };
        Ok(format!("{RESERVED}{letter}{text}"))
    }
}

fn untagged(stored: &str) -> Option<Value> {
    let (letter, text) = stored.strip_prefix(RESERVED)?.split_at_checked(1)?;
    Some(match letter {
        "i" => Value::Int(text.parse().ok()?),
        "f" => Value::Float(text.parse().ok()?),
        "t" => Value::Bool(text.parse().ok()?),
        "n" => Value::None,
        "b" => Value::Bytes(text::to_bytes(text).into()),
        "d" => Value::Date(text.parse().ok()?),
        "m" => {
            let pieces = Pieces::parse(text).ok()?;
            Value::DateTime(pieces.date().to_datetime(pieces.time()?), pieces.to_numeric_offset())
        }
        "o" => Value::Omit,
        _ => return None,
    })
}
