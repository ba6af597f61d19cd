//! Types of plain scalars in YAML 1.1: `yes` is true, 0777 is 511, 1e3 is a string.

use serde_json::{Number, Value};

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
    let number = integer(text).map(Value::Number).or_else(|| float(text));
    number.unwrap_or_else(|| Value::String(text.to_owned()))
}

fn split_sign(text: &str) -> (bool, &str) {
    match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    }
}

fn integer(text: &str) -> Option<Number> {
    let (negative, body) = split_sign(text);
    let magnitude = match body.as_bytes() {
        [b'0', b'b', ..] => parse_digits(&body[2..], 2)?,
        [b'0', b'x', ..] => parse_digits(&body[2..], 16)?,
        [b'0'] => 0,
        [b'0', ..] => parse_digits(&body[1..], 8)?,
        [b'1'..=b'9', ..] if body.contains(':') => sexagesimal(body)?,
        [b'1'..=b'9', ..] => parse_digits(body, 10)?,
        _ => return None,
    };
    Number::from_i128(if negative { -magnitude } else { magnitude })
}

fn parse_digits(digits: &str, radix: u32) -> Option<i128> {
    let well_formed = !digits.is_empty() && digits.chars().all(|c| c == '_' || c.is_digit(radix));
    let digits = digits.replace('_', "");
    if !well_formed {
        return None;
    }
    // `0_` is 0, as in PyYAML.
    if digits.is_empty() { Some(0) } else { i128::from_str_radix(&digits, radix).ok() }
}

/// `1:30` is 90, since YAML 1.1 has sexagesimal numbers.
fn sexagesimal(text: &str) -> Option<i128> {
    let (first, rest) = text.split_once(':')?;
    let mut total = parse_digits(first, 10)?;
    for part in rest.split(':') {
        let short = (1..=2).contains(&part.len()) && part.bytes().all(|b| b.is_ascii_digit());
        let part: i128 = part.parse().ok().filter(|part| short && *part < 60)?;
        total = total.checked_mul(60)?.checked_add(part)?;
    }
    Some(total)
}

/// Parses a float. A float must contain a dot, and its exponent must have a sign. `.5` is a float,
/// but `-.5` is a string. Infinities remain strings, since JSON cannot represent them.
fn float(text: &str) -> Option<Value> {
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
        return Number::from_f64(if negative { -magnitude } else { magnitude }).map(Value::Number);
    }
    let is_exponent_valid = exponent.is_none_or(|e| {
        e.strip_prefix(['+', '-']).is_some_and(|e| !e.is_empty() && digits(e) && !e.contains('_'))
    });
    if !digits(before) || !digits(after) || !is_exponent_valid {
        return None;
    }
    let magnitude: f64 = body.replace('_', "").parse().ok()?;
    Number::from_f64(if negative { -magnitude } else { magnitude }).map(Value::Number)
}
