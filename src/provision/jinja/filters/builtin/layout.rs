//! Filters that arrange the words and lines of a string.

use super::wrapping::Wrapper;
use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python::{
    self, Operator, call_string_method, flag, given, joined, lines, markup, operate,
};
use mesoform_value::text::is_space;
use mesoform_value::{Args, Error, Result, Value};

pub const FILTERS: Table<Filter> =
    &[("indent", indent), ("pprint", pprint), ("truncate", truncate), ("wordwrap", wordwrap)];

const PPRINT_WIDTH: usize = 80;

fn indent(env: &Env, value: Value, mut args: Args) -> Result<Value> {
    let old_first = if env.is_legacy() { args.take("indentfirst") } else { None };
    let ([], [width, first, blank]) = args.bind([], ["width", "first", "blank"])?;
    let prefix = match width.unwrap_or(4.into()) {
        Value::Str(prefix) | Value::Markup(prefix) => prefix.to_string(),
        width => operate(Operator::Multiply, &" ".into(), &width)?.to_text()?,
    };
    let (first, blank) = (flag(first.or(old_first))?, flag(blank)?);
    let text = [value.require_str()?, "\n"].concat();
    let indented = lines(&text, false).enumerate().map(|(at, line)| {
        let is_indented = if at == 0 { first } else { blank || !line.is_empty() };
        Ok([if is_indented { prefix.as_str() } else { "" }, line].concat())
    });
    Ok(markup::like(&value, joined(indented, "\n")?))
}

fn truncate(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [length, cuts_words, end, leeway]) =
        args.bind([], ["length", "killwords", "end", "leeway"])?;
    let (length, end) = (length.unwrap_or(255.into()), end.unwrap_or_else(|| "...".into()));
    let leeway = given(leeway).map_or(Ok(5.0), |it| it.require_f64())?;
    let kept = operate(Operator::Subtract, &length, &end.length()?.into())?;
    if !(kept.require_f64()? >= 0.0 && leeway >= 0.0) {
        return Err(Error::failed(
            "the length is less than that of 'end', or the leeway is negative",
        ));
    }
    if value.length()? as f64 <= length.require_f64()? + leeway {
        return Ok(value);
    }
    let mut short = python::slice(&value, &[Value::None, kept, Value::None])?;
    if !flag(cuts_words)? {
        let text = short.require_str()?;
        let words = text.rsplit_once(' ').map_or(text, |(words, _)| words);
        short = markup::like(&value, words.to_owned());
    }
    operate(Operator::Add, &short, &end)
}

fn wordwrap(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [width, breaks_words, newline, hyphens]) =
        args.bind([], ["width", "break_long_words", "wrapstring", "break_on_hyphens"])?;
    let newline = given(newline).unwrap_or_else(|| "\n".into());
    newline.require_str()?;
    let (width, hyphens) = (width.unwrap_or(79.into()), hyphens.unwrap_or(true.into()));
    let mut wrapped = Vec::new();
    for line in lines(value.require_str()?, false) {
        let wrapper = Wrapper {
            width: line_width(&width, line)?,
            breaks_long_words: breaks_words.as_ref().map_or(Ok(true), Value::is_true)?,
            prefers_hyphens: hyphens.is_true()?,
            splits_at_hyphens: matches!(hyphens, Value::Bool(true)),
        };
        wrapped.push(call_string_method(
            &newline,
            "join",
            vec![wrapper.wrap(line).into_iter().collect()],
        )?);
    }
    call_string_method(&newline, "join", vec![wrapped.into()])
}

fn line_width(width: &Value, line: &str) -> Result<usize> {
    match width.require_f64()? {
        ..=0.0 => Err(Error::failed("the width must be more than 0")),
        size if width.as_int().is_some() || size >= line.len() as f64 => Ok(size as usize),
        _ => Err(Error::unsupported("the width is not an integer")),
    }
}

/// Since Ansible 2.19, lists and mappings are neither sorted nor wrapped.
fn pprint(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    let repr = value.repr()?;
    match &value {
        _ if repr.chars().count() <= PPRINT_WIDTH => Ok(repr.into()),
        Value::Str(text) => Ok(match &literals(text)?[..] {
            [_] => repr.into(),
            literals => format!("({})", literals.join("\n ")).into(),
        }),
        Value::Bytes(_) | Value::Tuple(_) => {
            Err(Error::unsupported("long tuples and bytes are not supported"))
        }
        _ => Ok(repr.into()),
    }
}

/// Divides a string into literals that fit into lines, between parentheses.
fn literals(text: &str) -> Result<Vec<String>> {
    let (mut literals, mut unread) = (Vec::new(), text.len());
    let repr = |part: &str| Value::from(part).repr();
    for mut line in lines(text, true) {
        let mut end = 0;
        while end < line.len() {
            let rest =
                line[end..].trim_start_matches(|c| !is_space(c)).trim_start_matches(is_space);
            let word = line.len() - rest.len() - end;
            unread -= word;
            let width = PPRINT_WIDTH - 1 - usize::from(unread == 0);
            if end > 0 && repr(&line[..end + word])?.chars().count() > width {
                literals.push(repr(&line[..end])?);
                (line, end) = (&line[end..], 0);
            }
            end += word;
        }
        literals.push(repr(line)?);
    }
    Ok(literals)
}
