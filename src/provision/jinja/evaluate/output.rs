use crate::environment::Env;
use crate::printing::printed;
use mesoform_value::{Result, Value, check_bytes};

/// What a template, macro or block has printed.
pub enum Output {
    Nothing,
    One(Value),
    Text(String),
    /// See [`crate::Environment::is_plain_jinja`].
    Plain(String),
    /// The legacy dialect has only text. `None` stands for `omit`.
    Legacy(Option<String>),
}

impl Output {
    /// The value of all that `print` prints: none for nothing, a single value with its type, and otherwise text.
    pub fn collect<T>(env: &Env, print: impl FnOnce(&mut Self) -> Result<T>) -> Result<Value> {
        let mut out = match (env.is_plain_jinja(), env.is_legacy()) {
            (true, _) => Self::Plain(String::new()),
            (false, true) => Self::Legacy(Some(String::new())),
            (false, false) => Self::Nothing,
        };
        print(&mut out)?;
        Ok(match out {
            Self::Nothing => Value::None,
            Self::One(value) => value,
            Self::Text(text) | Self::Plain(text) | Self::Legacy(Some(text)) => text.into(),
            Self::Legacy(None) => Value::Omit,
        })
    }

    pub fn print(&mut self, value: Value) -> Result<()> {
        match (&mut *self, value.checked()?) {
            (Self::Plain(text), value) => {
                text.push_str(&value.to_text()?);
                check_bytes(text.len())?;
            }
            (_, Value::None) => {}
            // The rest of the template may change them.
            (Self::Nothing, Value::List(list)) => *self = Self::One(list.copy().into()),
            (Self::Nothing, Value::Dict(dict)) => *self = Self::One(dict.copy().into()),
            (Self::Nothing, value) => *self = Self::One(value),
            (Self::Text(text), Value::Omit) if text.is_empty() => *self = Self::One(Value::Omit),
            (Self::Legacy(Some(text)), Value::Omit) if text.is_empty() => {
                *self = Self::Legacy(None)
            }
            // Old versions print a placeholder. Without it, `base/{{ omit }}` would name the whole folder.
            (Self::Legacy(None), _) | (Self::Legacy(_), Value::Omit) => {
                return Value::Omit.to_text().map(drop);
            }
            (Self::One(first), value) => *self = Self::Text(printed(first)? + &printed(&value)?),
            (Self::Text(text) | Self::Legacy(Some(text)), value) => {
                text.push_str(&printed(&value)?);
                check_bytes(text.len())?;
            }
        }
        Ok(())
    }
}
