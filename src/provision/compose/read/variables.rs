//! `$NAME`, `${NAME}` and `${NAME:-DEFAULT}`, and the files that define variables.

use crate::remarks::{Place, Remarks};
use std::collections::BTreeMap;

/// Variables that repeat each other grow exponentially.
const MAX_BYTES: usize = 1 << 20;
const MAX_DEPTH: usize = 32;

pub type Variables = BTreeMap<String, String>;

pub struct Expander<'a> {
    /// The first one that has a variable decides.
    pub scopes: &'a [&'a Variables],
    pub at: &'a Place,
    pub remarks: &'a Remarks,
}

impl Expander<'_> {
    pub fn expand(&self, text: &str) -> String {
        self.remarks.check(self.at, self.try_expand(text, 0)).unwrap_or_default()
    }

    fn get(&self, name: &str) -> Option<&String> {
        self.scopes.iter().find_map(|scope| scope.get(name))
    }

    fn try_expand(&self, mut text: &str, depth: usize) -> Result<String, String> {
        if depth > MAX_DEPTH {
            return Err("its variables are nested too deeply".into());
        }
        let mut result = String::new();
        while let Some((before, rest)) = text.split_once('$') {
            result += before;
            let (expression, after) = match rest.strip_prefix('{') {
                Some(inner) => split_at_brace(inner)
                    .ok_or("`${` lacks its `}`; write `$$` for a dollar sign")?,
                None => split_name(rest),
            };
            if expression.is_empty() && !rest.starts_with('{') {
                result.push('$');
                text = rest.strip_prefix('$').unwrap_or(rest);
            } else {
                result += &self.evaluate(expression, depth)?;
                text = after;
            }
            if result.len() > MAX_BYTES {
                return Err("its variables make it longer than 1 MiB".into());
            }
        }
        Ok(result + text)
    }

    fn evaluate(&self, expression: &str, depth: usize) -> Result<String, String> {
        let (name, rest) = split_name(expression);
        let value =
            self.get(name).filter(|value| !(rest.starts_with(':') && value.is_empty())).cloned();
        let mut operand = rest.strip_prefix(':').unwrap_or(rest).chars();
        let operator = operand.next();
        self.remarks.note_variable(self.at, name, value.as_deref(), !operand.as_str().is_empty());
        let operand = || self.try_expand(operand.as_str(), depth + 1);
        match (operator, value) {
            _ if name.is_empty() || rest == ":" => Err(invalid(expression)),
            (None | Some('-' | '?'), Some(value)) => Ok(value),
            (Some('-'), None) | (Some('+'), Some(_)) => operand(),
            (Some('+'), None) => Ok(String::new()),
            (Some('?'), None) => Err(format!(
                "the variable {name} needs a value, in .env or in the environment: {}",
                operand()?
            )),
            (None, None) => {
                self.remarks
                    .warn(self.at, format!("the variable {name} is not set, so it is empty"));
                Ok(String::new())
            }
            _ => Err(invalid(expression)),
        }
    }
}

/// The rest may be a part of a password.
fn invalid(expression: &str) -> String {
    format!("`${{{}…}}` is not a variable; write `$$` for a dollar sign", split_name(expression).0)
}

fn split_name(text: &str) -> (&str, &str) {
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len());
    text.split_at(if text.starts_with(|c: char| c.is_ascii_digit()) { 0 } else { end })
}

/// What is before and after the brace that closes an open one.
fn split_at_brace(text: &str) -> Option<(&str, &str)> {
    let mut open = 1_isize;
    let end = text.bytes().position(|byte| {
        open += isize::from(byte == b'{') - isize::from(byte == b'}');
        open == 0
    })?;
    Some((text.get(..end)?, text.get(end + 1..)?))
}

/// Adds the variables of a file such as `.env` to `own`. Those in `outer` come first where a value names one.
pub fn read_file(
    file: &Place,
    text: &str,
    outer: &Variables,
    own: &mut Variables,
    remarks: &Remarks,
) {
    let (mut rest, mut at) = (text, Place { line: 1, ..file.clone() });
    while !rest.is_empty() {
        let before = rest;
        let (line, next) = rest.split_once('\n').unwrap_or((rest, ""));
        let statement = line.trim_start();
        let statement = statement.strip_prefix("export ").unwrap_or(statement);
        let (name, value) = statement
            .split_once(['=', ':'])
            .map_or((statement, None), |(name, value)| (name, Some(value.trim_start())));
        let (name, mut found) = (name.trim(), None);
        rest = next;
        let expander = Expander { scopes: &[outer, own], at: &at, remarks };
        match value {
            _ if statement.is_empty() || statement.starts_with('#') => {}
            _ if name.is_empty()
                || name.contains(|c: char| !c.is_alphanumeric() && !"_.-[]".contains(c)) =>
            {
                remarks.error(&at, "must have the form NAME=VALUE, or begin with #");
            }
            None => found = outer.get(name).cloned(),
            Some(value) if value.starts_with(['"', '\'']) => {
                let Some((text, after)) = before.get(line.len() - value.len()..).and_then(unquote)
                else {
                    return remarks.error(&at, format!("the quotes of {name} are not closed"));
                };
                (found, rest) = (Some(expander.expand(&text)), after);
            }
            Some(value) => {
                found =
                    Some(expander.expand(value.split(" #").next().unwrap_or_default().trim_end()))
            }
        }
        own.extend(found.map(|value| (name.to_owned(), value)));
        at.line +=
            before.get(..before.len() - rest.len()).map_or(0, |read| read.matches('\n').count());
    }
}

/// The text within the quotes at the beginning, with `$$` for each literal dollar sign, and what follows them.
fn unquote(text: &str) -> Option<(String, &str)> {
    let (mut characters, mut result) = (text.chars(), String::new());
    let quote = characters.next()?;
    loop {
        match (characters.next()?, quote) {
            (end, _) if end == quote => return Some((result, characters.as_str())),
            ('$', '\'') => result += "$$",
            ('\\', _) => match (characters.next()?, quote) {
                (escaped, _) if escaped == quote => result.push(quote),
                ('n', '"') => result.push('\n'),
                ('r', '"') => result.push('\r'),
                ('t', '"') => result.push('\t'),
                ('\\', '"') => result.push('\\'),
                ('$', '"') => result += "$$",
                ('$', _) => result += "\\$$",
                (other, _) => result.extend(['\\', other]),
            },
            (other, _) => result.push(other),
        }
    }
}
