//! Types of plain scalars in YAML 1.1: `yes` is true, 0777 is 511, 1e3 is a string.

use crate::timestamp;
use mesoform_value::{BigInt, Value as Typed};
use serde_json::{Number, Value};

/// Python's limit for the conversion of a text to an integer, whose time is quadratic.
const MAX_DIGITS: usize = 4300;

/// Converts a scalar without quotes. Dates remain strings, as in Ansible's output.
pub fn plain_scalar(text: &str) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => return Value::Null,
        "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => {
            return true.into();
        }
        "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => {
            return false.into();
        }
        _ => {}
    }
    let number = match integer(text) {
        Some(integer) => i128::try_from(integer).ok().and_then(Number::from_i128),
        None => float(text).and_then(Number::from_f64),
    };
    number.map_or_else(|| Value::String(text.to_owned()), Value::Number)
}

/// The value of a scalar without quotes that [`plain_scalar`] leaves a string only because JSON lacks its type.
pub(crate) fn beyond_json(text: &str) -> Option<Typed> {
    match text {
        _ if !text.starts_with(|c: char| c.is_ascii_digit() || "+-.".contains(c)) => None,
        ".nan" | ".NaN" | ".NAN" => Some(Typed::Float(f64::NAN)),
        ".inf" | ".Inf" | ".INF" | "+.inf" | "+.Inf" | "+.INF" => Some(Typed::Float(f64::INFINITY)),
        "-.inf" | "-.Inf" | "-.INF" => Some(Typed::Float(f64::NEG_INFINITY)),
        _ => {
            let number = integer(text).map(Typed::Int).or_else(|| float(text).map(Typed::Float));
            number.or_else(|| timestamp(text))
        }
    }
}

/// Whether a scalar without quotes is a string in Python.
pub fn is_plain_string(text: &str) -> bool {
    plain_scalar(text).is_string() && beyond_json(text).is_none()
}

fn split_sign(text: &str) -> (bool, &str) {
    match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    }
}

pub(crate) fn integer(text: &str) -> Option<BigInt> {
    let (negative, body) = split_sign(text);
    let magnitude = match body.as_bytes() {
        _ if body.len() > MAX_DIGITS => return None,
        [b'0', b'b', ..] => parse_digits(&body[2..], 2)?,
        [b'0', b'x', ..] => parse_digits(&body[2..], 16)?,
        [b'0'] => BigInt::default(),
        [b'0', ..] => parse_digits(&body[1..], 8)?,
        [b'1'..=b'9', ..] if body.contains(':') => sexagesimal(body)?,
        [b'1'..=b'9', ..] => parse_digits(body, 10)?,
        _ => return None,
    };
    Some(if negative { -magnitude } else { magnitude })
}

fn parse_digits(digits: &str, radix: u32) -> Option<BigInt> {
    let well_formed = !digits.is_empty() && digits.chars().all(|c| c == '_' || c.is_digit(radix));
    let digits = digits.replace('_', "");
    if !well_formed {
        return None;
    }
    // `0_` is 0, as in PyYAML.
    if digits.is_empty() {
        Some(BigInt::default())
    } else {
        BigInt::parse_bytes(digits.as_bytes(), radix)
    }
}

/// `1:30` is 90, since YAML 1.1 has sexagesimal numbers.
fn sexagesimal(text: &str) -> Option<BigInt> {
    let (first, rest) = text.split_once(':').filter(|_| text.len() <= MAX_DIGITS)?;
    let mut total = parse_digits(first, 10)?;
    for part in rest.split(':') {
        let short = (1..=2).contains(&part.len()) && part.bytes().all(|b| b.is_ascii_digit());
        let part: u32 = part.parse().ok().filter(|part| short && *part < 60)?;
        total = total * 60_u32 + part;
    }
    Some(total)
}

/// Parses a float. A float must contain a dot, and its exponent must have a sign. `.5` is a float,
/// but `-.5` is a string.
fn float(text: &str) -> Option<f64> {
    let (negative, body) = split_sign(text);
    let (mantissa, exponent) = match body.find(['e', 'E']) {
        Some(at) => (&body[..at], Some(&body[at + 1..])),
        None => (body, None),
    };
    let (before, after) = mantissa.split_once('.')?;
    let digits = |s: &str| s.bytes().all(|b| b.is_ascii_digit() || b == b'_');
    let has_sign = body.len() < text.len();
    let first_digits = if before.is_empty() && !has_sign { after } else { before };
    if !first_digits.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    if before.contains(':') {
        // `1:30.5` is 90.5.
        let text = format!("{}.{}", sexagesimal(before)?, after.replace('_', ""));
        let magnitude: f64 = text.parse().ok().filter(|_| exponent.is_none() && digits(after))?;
        return Some(if negative { -magnitude } else { magnitude });
    }
    let is_exponent_valid = exponent.is_none_or(|e| {
        e.strip_prefix(['+', '-']).is_some_and(|e| !e.is_empty() && digits(e) && !e.contains('_'))
    });
    if !digits(before) || !digits(after) || !is_exponent_valid {
        return None;
    }
    let magnitude: f64 = body.replace('_', "").parse().ok()?;
    Some(if negative { -magnitude } else { magnitude })
}
