//! Filters that read and write JSON.

use super::arguments::{flag, flag_or, given, is_sequence, no_other_options, supported_str};
use crate::environment::Env;
use crate::filters::{Filter, Table};
use mesoform_modules::{JsonStyle, read_json};
use mesoform_value::{Args, Dict, Error, Result, Value, check_bytes, deeper};

pub const FILTERS: Table<Filter> =
    &[("from_json", from_json), ("to_json", to_json), ("to_nice_json", to_nice_json)];

/// Objects with these keys stand for other values in some versions of Ansible.
const SPECIAL_KEYS: [&str; 3] =
    ["\"__ansible_type\"", "\"__ansible_unsafe\"", "\"__ansible_vault\""];

fn from_json(_: &Env, value: Value, args: Args) -> Result<Value> {
    default_profile(&args)?;
    let text = match &value {
        Value::Bytes(bytes) => str::from_utf8(bytes).or_else(|_| supported_str(&value))?,
        _ => value.require_str()?,
    };
    if let Some(key) = SPECIAL_KEYS.iter().find(|key| text.contains(**key)) {
        return Err(Error::unsupported(format!("the key {key} is not supported")));
    }
    Ok(Value::from_stored(&read_json(text).map_err(Error::failed)?))
}

fn default_profile(args: &Args) -> Result<()> {
    match &args.values[..] {
        [] => no_other_options(args),
        [profile] if !profile.is_true()? => no_other_options(args),
        _ => Err(Error::unsupported(
            "profiles are not supported; name the arguments, as in indent=2",
        )),
    }
}

fn to_nice_json(env: &Env, value: Value, mut args: Args) -> Result<Value> {
    args.take("separators");
    let (named, mut options): (Vec<_>, Vec<_>) =
        args.named.into_iter().partition(|(name, _)| name == "indent" || name == "sort_keys");
    let ([], [indent, sorts]) =
        Args { values: args.values, named }.bind([], ["indent", "sort_keys"])?;
    options.extend([
        ("indent".to_owned(), indent.unwrap_or(4.into())),
        ("sort_keys".to_owned(), sorts.unwrap_or(true.into())),
        ("separators".to_owned(), Value::from_iter([",", ": "])),
    ]);
    to_json(env, value, Args { values: Vec::new(), named: options })
}

pub fn to_json(_: &Env, value: Value, mut args: Args) -> Result<Value> {
    let indent = match given(args.take("indent")) {
        None => None,
        Some(Value::Str(indent)) => Some(indent.to_string()),
        Some(width) => {
            let width = usize::try_from(width.require_i64()?).unwrap_or(0);
            check_bytes(width)?;
            Some(" ".repeat(width))
        }
    };
    let separators = given(args.take("separators")).map(|pair| pair.items()).transpose()?;
    let (comma, colon) = match separators.as_deref() {
        None => (if indent.is_some() { "," } else { ", " }, ": "),
        Some([comma, colon]) => (supported_str(comma)?, supported_str(colon)?),
        Some(_) => return Err(Error::failed("separators must be two strings")),
    };
    let style = JsonStyle {
        indent: None,
        is_sorted: flag(args.take("sort_keys"))?,
        keeps_unicode: !flag_or(args.take("ensure_ascii"), true)?,
    };
    let allows_nan = flag_or(args.take("allow_nan"), true)?;
    for without_effect in ["check_circular", "preprocess_unsafe", "skipkeys", "vault_to_text"] {
        args.take(without_effect);
    }
    default_profile(&args)?;
    let mut writer = Writer { style, indent, comma, colon, allows_nan, out: String::new() };
    writer.value(&value, 0)?;
    Ok(writer.out.into())
}

struct Writer<'a> {
    style: JsonStyle,
    indent: Option<String>,
    comma: &'a str,
    colon: &'a str,
    allows_nan: bool,
    out: String,
}

impl Writer<'_> {
    fn value(&mut self, value: &Value, depth: usize) -> Result<()> {
        match value {
            Value::Dict(dict) => self.items(['{', '}'], self.entries(dict)?, depth),
            _ if is_sequence(value) => {
                let items = value.items()?.into_iter().map(|item| (None, item));
                self.items(['[', ']'], items.collect(), depth)
            }
            Value::Omit => value.to_text().map(drop),
            Value::Bytes(_) | Value::Duration(_) | Value::Empty => {
                Err(value.wrong_type("a value that JSON can hold"))
            }
            Value::Float(number) if !self.allows_nan && !number.is_finite() => {
                Err(Error::failed("JSON has only finite numbers"))
            }
            _ => {
                self.out += &self.style.write(&value.to_stored()?);
                Ok(())
            }
        }
    }

    /// Ansible turns the keys into strings before it sorts them.
    fn entries(&self, dict: &Dict) -> Result<Vec<(Option<Value>, Value)>> {
        let named = Dict::default();
        for (key, item) in dict.entries()? {
            match key.is_number() || key.is_none() {
                true => named.insert(self.style.write(&key.to_stored()?), item)?,
                false => named.insert(key.require_str()?, item)?,
            }
        }
        let mut entries = named.entries()?;
        if self.style.is_sorted {
            entries.sort_by(|(a, _), (b, _)| a.as_str().cmp(&b.as_str()));
        }
        Ok(entries.into_iter().map(|(key, item)| (Some(key), item)).collect())
    }

    fn items(
        &mut self,
        [open, close]: [char; 2],
        items: Vec<(Option<Value>, Value)>,
        depth: usize,
    ) -> Result<()> {
        let inner = deeper(depth)?;
        self.out.push(open);
        for (at, (key, item)) in items.iter().enumerate() {
            self.out += if at == 0 { "" } else { self.comma };
            self.start_line(inner)?;
            if let Some(key) = key {
                self.value(key, inner)?;
                self.out += self.colon;
            }
            self.value(item, inner)?;
        }
        if !items.is_empty() {
            self.start_line(depth)?;
        }
        self.out.push(close);
        Ok(())
    }

    fn start_line(&mut self, depth: usize) -> Result<()> {
        check_bytes(self.out.len() + self.indent.as_ref().map_or(0, String::len) * depth)?;
        if let Some(indent) = &self.indent {
            self.out.extend(["\n", &indent.repeat(depth)]);
        }
        Ok(())
    }
}
