//! The methods `format` and `format_map` of strings. A field is `{[name][!conversion][:spec]}`.

use super::encoding::ascii_repr;
use super::format_spec::{self, take};
use super::methods::only;
use super::time;
use super::{attribute, escaped, item, markup};
use crate::environment::Env;
use crate::function::function;
use mesoform_value::{Dict, Error, Result, Value, check_bytes};
use std::rc::Rc;

pub fn method(env: &Env, template: &Value, takes_mapping: bool) -> Value {
    let (env, template) = (Rc::clone(env), template.clone());
    function(move |args| {
        let (values, named) = match takes_mapping {
            true => (Vec::new(), only(args)?),
            false => (args.values, Dict::from_entries(args.named)?.into()),
        };
        let escapes = matches!(template, Value::Markup(_));
        let mut formatter = Formatter { env: &env, values, named, escapes, next_index: Some(0) };
        Ok(markup::like(&template, formatter.expand(template.require_str()?, 0)?))
    })
}

struct Formatter<'e> {
    env: &'e Env,
    values: Vec<Value>,
    named: Value,
    escapes: bool,
    /// The index for `{}`. `None` once a field has given its own.
    next_index: Option<usize>,
}

impl Formatter<'_> {
    /// `depth` is 1 within the spec of a field, as in `{:>{width}}`.
    fn expand(&mut self, mut rest: &str, depth: usize) -> Result<String> {
        let mut out = String::new();
        while let Some((at, brace)) = rest.match_indices(['{', '}']).next() {
            out += &rest[..at];
            rest = &rest[at + 1..];
            if take(&mut rest, brace).is_some() {
                out += brace;
            } else if brace == "}" || depth > 1 {
                return Err(invalid());
            } else {
                let field;
                (field, rest) = until_closed(rest, ['{', '}'])?;
                out += &self.field(field, depth)?;
                check_bytes(out.len())?;
            }
        }
        Ok(out + rest)
    }

    fn field(&mut self, mut rest: &str, depth: usize) -> Result<String> {
        let mut value = self.argument(take_name(&mut rest))?;
        while let Some(step) = take(&mut rest, ".[") {
            value = if step == '.' {
                attribute(self.env, &value, take_name(&mut rest))?
            } else {
                let key;
                (key, rest) = rest.split_once(']').ok_or_else(invalid)?;
                item(self.env, &value, &index(key).map_or_else(|| key.into(), Value::from))?
            };
        }
        let value = match take(&mut rest, "!").map(|_| take(&mut rest, "ars")) {
            None => value.checked()?,
            Some(Some('a')) => ascii_repr(&value)?.into(),
            Some(Some('r')) => value.repr()?.into(),
            Some(Some(_)) => value.to_text()?.into(),
            Some(None) => return Err(invalid()),
        };
        if take(&mut rest, ":").is_none() && !rest.is_empty() {
            return Err(invalid());
        }
        let formatted = match (&value, self.expand(rest, depth + 1)?.as_str()) {
            (_, "") => value,
            (Value::Markup(_), _) if self.escapes => return Err(invalid()),
            (Value::Date(_) | Value::DateTime(..), spec) => time::strftime(&value, spec)?.into(),
            (_, spec) => format_spec::format(&value, spec)?.into(),
        };
        if self.escapes { escaped(&formatted) } else { formatted.to_text() }
    }

    fn argument(&mut self, name: &str) -> Result<Value> {
        let missing = || Error::failed(format!("the format string has no argument for {{{name}}}"));
        let at;
        (at, self.next_index) = match (name, index(name), self.next_index) {
            ("", _, Some(next)) => (next, Some(next + 1)),
            (_, Some(at), None | Some(0)) => (at, None),
            ("", ..) | (_, Some(_), _) => {
                return Err(Error::failed("a format string cannot mix {} with numbered fields"));
            }
            _ => return self.named.require_dict()?.get(name)?.ok_or_else(missing),
        };
        self.values.get(at).cloned().ok_or_else(missing)
    }
}

fn take_name<'t>(rest: &mut &'t str) -> &'t str {
    let name;
    (name, *rest) = rest.split_at(rest.find(['.', '[', '!', ':']).unwrap_or(rest.len()));
    name
}

fn index(name: &str) -> Option<usize> {
    name.parse().ok().filter(|_| !name.starts_with('+'))
}

fn invalid() -> Error {
    Error::failed("the format string has an invalid field; write a literal brace twice")
}

/// Splits the text behind an opening bracket at the matching closing one.
pub fn until_closed(text: &str, [open, close]: [char; 2]) -> Result<(&str, &str)> {
    let mut depth = 1;
    let parts = text.split_once(|c: char| {
        depth += i64::from(c == open) - i64::from(c == close);
        depth == 0
    });
    parts.ok_or_else(|| Error::failed(format!("the format string lacks a '{close}'")))
}
