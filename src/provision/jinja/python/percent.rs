//! Formatting with the operator `%`. A field is `%[(key)][flags][width][.precision]type`.

use super::encoding::ascii_repr;
use super::format_spec::{Spec, take, take_size};
use super::{bytes, escaped, markup, strings, to_float, to_int};
use mesoform_value::{Error, Result, Value, check_bytes};
use std::vec::IntoIter;

/// Python's `template % arguments`. The template is a string or bytes.
pub fn format(template: &Value, arguments: &Value) -> Result<Value> {
    let text = match template {
        Value::Bytes(bytes) => latin_1(bytes),
        _ => template.to_text()?,
    };
    let mut values = match arguments {
        Value::Tuple(list) => list.raw_items()?.into_iter(),
        _ => vec![arguments.clone()].into_iter(),
    };
    let (mut out, mut rest) = (String::new(), text.as_str());
    while let Some((literal, field)) = rest.split_once('%') {
        out += literal;
        rest = field;
        if take(&mut rest, "%").is_some() {
            out.push('%');
            continue;
        }
        if let Some(key) = take_key(&mut rest)? {
            let found = arguments.require_dict()?.get(like(template, key.to_owned()))?;
            let missing = || Error::failed(format!("the mapping has no key '{key}'"));
            values = vec![found.ok_or_else(missing)?].into_iter();
        }
        let spec = take_spec(&mut rest, &mut values)?;
        out += &convert(template, &next(&mut values)?, spec)?;
        check_bytes(out.len())?;
    }
    // Python takes all these types for mappings, which need not be used.
    let may_be_unused = match arguments {
        Value::Dict(_) | Value::List(_) | Value::Range(_) | Value::Empty => true,
        Value::Bytes(_) => template.as_str().is_some(),
        _ => false,
    };
    if values.len() > 0 && !may_be_unused {
        return Err(Error::failed("not all arguments converted during string formatting"));
    }
    Ok(like(template, out + rest))
}

fn latin_1(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

fn like(template: &Value, text: String) -> Value {
    match template {
        Value::Bytes(_) => bytes::low_bytes(&text),
        _ => markup::like(template, text),
    }
}

fn next(values: &mut IntoIter<Value>) -> Result<Value> {
    values.next().ok_or_else(|| Error::failed("not enough arguments for format string"))?.checked()
}

fn take_key<'t>(rest: &mut &'t str) -> Result<Option<&'t str>> {
    let Some(inner) = rest.strip_prefix('(') else { return Ok(None) };
    let key;
    (key, *rest) = super::format::until_closed(inner, ['(', ')'])?;
    Ok(Some(key))
}

fn take_spec(rest: &mut &str, values: &mut IntoIter<Value>) -> Result<Spec> {
    let flags: String = std::iter::from_fn(|| take(rest, "-+ #0")).collect();
    let mut size = |rest: &mut &str| match take(rest, "*") {
        Some(_) => next(values)?.require_i64(),
        None => Value::from(take_size(rest).unwrap_or(0)).require_i64(),
    };
    let width = size(rest)?;
    let precision = take(rest, ".").map(|_| size(rest)).transpose()?;
    // C's length modifiers have no effect.
    take(rest, "hlL");
    let is_left = width < 0 || flags.contains('-');
    Ok(Spec {
        align: is_left.then_some('<'),
        sign: "+ ".chars().find(|sign| flags.contains(*sign)),
        is_alternate: flags.contains('#'),
        pads_with_zeros: flags.contains('0') && !is_left,
        width: width.unsigned_abs() as usize,
        precision: precision.map(|precision| precision.max(0) as usize),
        kind: take(rest, "abcdeEfFgGiorsuxX"),
        ..Spec::default()
    })
}

fn convert(template: &Value, value: &Value, mut spec: Spec) -> Result<String> {
    use Value::{Bytes, Markup, Str};
    // Markup converts strings to numbers.
    let is_number = value.is_number() || matches!(template, Markup(_));
    let text = match (spec.kind.unwrap_or_default(), template, value) {
        ('d' | 'i' | 'u', ..) if is_number => return spec.integer(&to_int(value)?),
        ('e' | 'E' | 'f' | 'F' | 'g' | 'G', ..) if is_number => {
            return spec.float(to_float(value)?);
        }
        ('o' | 'x' | 'X', Str(_) | Bytes(_), Value::Int(_) | Value::Bool(_)) => {
            return spec.integer(&to_int(value)?);
        }
        ('s', Str(_), _) => value.to_text()?,
        ('s', Markup(_), _) => escaped(value)?,
        ('b' | 's', Bytes(_), Bytes(bytes)) => latin_1(bytes),
        ('r', Str(_), _) => value.repr()?,
        ('r', Markup(_), _) => escaped(&value.repr()?.into())?,
        ('a', Markup(_), _) => escaped(&ascii_repr(value)?.into())?,
        ('a' | 'r', ..) => ascii_repr(value)?,
        ('c', Str(_), Str(_) | Markup(_)) => strings::single_character(value)?.into(),
        ('c', Str(_), _) => strings::character(value)?.into(),
        ('c', Bytes(_), Bytes(bytes)) if bytes.len() == 1 => latin_1(bytes),
        ('c', Bytes(_), _) => latin_1(&[bytes::byte(value)?]),
        ('\0', ..) => return Err(Error::failed("a format is invalid; write a percent sign as %%")),
        (kind, ..) => {
            let found = value.type_name();
            return Err(Error::failed(format!("%{kind} cannot format a value of type '{found}'")));
        }
    };
    spec.precision.take_if(|_| spec.kind == Some('c'));
    Spec { align: spec.align.or(Some('>')), pads_with_zeros: false, ..spec }.text(&text)
}
