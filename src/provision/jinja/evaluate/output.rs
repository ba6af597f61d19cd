use crate::environment::Env;
use mesoform_value::{Dict, Result, Value, check_bytes, deeper, text};

/// What a template, macro or block has printed.
pub enum Output {
    Nothing,
    One(Value),
    Text(String),
}

impl Output {
    /// The value of all that `print` prints: none for nothing, a single value with its type, and otherwise text.
    pub fn collect<T>(env: &Env, print: impl FnOnce(&mut Self) -> Result<T>) -> Result<Value> {
        let mut out = if env.is_legacy() { Self::Text(String::new()) } else { Self::Nothing };
        print(&mut out)?;
        Ok(match out {
            Self::Nothing => Value::None,
            Self::One(value) => value,
            Self::Text(text) => text.into(),
        })
    }

    pub fn print(&mut self, value: Value) -> Result<()> {
        match (&mut *self, value.checked()?) {
            (_, Value::None) => {}
            // The rest of the template may change them.
            (Self::Nothing, Value::List(list)) => *self = Self::One(list.copy().into()),
            (Self::Nothing, Value::Dict(dict)) => *self = Self::One(dict.copy().into()),
            (Self::Nothing, value) => *self = Self::One(value),
            (Self::Text(text), Value::Omit) if text.is_empty() => *self = Self::One(Value::Omit),
            (Self::One(first), value) => *self = Self::Text(printed(first)? + &printed(&value)?),
            (Self::Text(text), value) => {
                text.push_str(&printed(&value)?);
                check_bytes(text.len())?;
            }
        }
        Ok(())
    }
}

/// A value as a part of a rendered text.
pub fn printed(value: &Value) -> Result<String> {
    match value {
        Value::None | Value::Omit => Ok(String::new()),
        Value::Bytes(bytes) => Ok(text::from_bytes(bytes).into_owned()),
        _ => finished(value, 0)?.to_text(),
    }
}

/// Ansible prints tuples as lists, and leaves out `omit`.
fn finished(value: &Value, depth: usize) -> Result<Value> {
    let inner = |item: &Value| finished(item, deeper(depth)?);
    let is_kept = |item: &Value| !matches!(item, Value::Omit);
    match value {
        Value::Tuple(named) if named.fields().len() > 2 => Ok(value.clone()),
        Value::List(_) | Value::Tuple(_) => {
            value.items()?.iter().filter(|item| is_kept(item)).map(inner).collect()
        }
        Value::Dict(dict) => {
            let copy = Dict::default();
            for (key, item) in dict.entries()?.into_iter().filter(|(_, item)| is_kept(item)) {
                copy.insert(key, inner(&item)?)?;
            }
            Ok(copy.into())
        }
        _ => Ok(value.clone()),
    }
}
