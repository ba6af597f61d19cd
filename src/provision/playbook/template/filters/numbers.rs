//! Filters for numbers and booleans.

use super::Filter;
use mesoform_modules::text_of;
use minijinja::Value;
use minijinja::value::{Kwargs, ValueKind};
use serde_json::{Value as Json, json};

pub const FILTERS: &[(&str, Filter)] = &[
    ("bool", |value, _| Ok(to_bool(&value).into())),
    ("filesizeformat", |value, call_args| {
        let size = value.as_f64().or_else(|| value.as_str()?.trim().parse().ok());
        let size = size.ok_or("filesizeformat takes a number")?;
        let is_binary = call_args.flag(0, "binary");
        Ok(minijinja_contrib::filters::filesizeformat(size, Some(is_binary)).into())
    }),
    ("human_readable", |value, call_args| {
        let mut size = value
            .as_f64()
            .or_else(|| value.as_str()?.parse().ok())
            .ok_or("human_readable takes a number")?;
        let unit = if call_args.flag(0, "isbits") { "bits" } else { "Bytes" };
        let short = if call_args.flag(0, "isbits") { "b" } else { "B" };
        let letters = ["K", "M", "G", "T", "P", "E", "Z", "Y"];
        let wanted = call_args.text(1, "unit").filter(|unit| !unit.is_empty());
        let wanted = wanted.map(|unit| unit.to_uppercase());
        let mut letter = "";
        for next in letters {
            let is_reached = match wanted.as_deref() {
                // A unit without one of these letters, such as `B`, leaves the size as it is.
                Some(wanted) => wanted == letter || !letters.contains(&wanted),
                None => size < 1024.0,
            };
            if is_reached {
                break;
            }
            size /= 1024.0;
            letter = next;
        }
        let unit = if letter.is_empty() { unit } else { short };
        Ok(format!("{size:.2} {letter}{unit}").into())
    }),
    ("human_to_bytes", |value, call_args| {
        let text = text_of(&value).trim().to_owned();
        let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
        let number: f64 =
            text[..end].parse().map_err(|_| format!("human_to_bytes: {text} is not a size"))?;
        let unit = Some(text[end..].trim().to_owned()).filter(|unit| !unit.is_empty());
        let unit =
            unit.or_else(|| call_args.text(0, "default_unit")).unwrap_or_default().to_uppercase();
        let power = "BKMGTPE"
            .find(unit.chars().next().unwrap_or('B'))
            .ok_or("human_to_bytes: the unit is not known")?;
        Ok(json!(
            (number * 1024f64.powi(i32::try_from(power).unwrap_or(0))).round_ties_even() as i64
        ))
    }),
    ("int", |value, call_args| {
        let default = call_args.get(0, "default").cloned().unwrap_or(json!(0));
        let base =
            call_args.number(1, "base").and_then(|base| u32::try_from(base).ok()).unwrap_or(10);
        let number = match &value {
            Json::Bool(truth) => Some(i64::from(*truth)),
            Json::Number(number) => number.as_i64().or_else(|| number.as_f64().map(|n| n as i64)),
            Json::String(text) => {
                let text = without_separators(text);
                let float = || text.parse::<f64>().ok().filter(|number| number.is_finite());
                parse_integer(&text, base).or_else(|| float().map(|number| number as i64))
            }
            _ => None,
        };
        Ok(number.map_or(default, |number| json!(number)))
    }),
    ("log", |value, call_args| {
        let number = value.as_f64().ok_or("log takes a number")?;
        Ok(json!(
            call_args
                .get(0, "base")
                .and_then(Json::as_f64)
                .map_or_else(|| number.ln(), |b| number.log(b))
        ))
    }),
    ("pow", |value, call_args| {
        let power = call_args.get(0, "y").and_then(Json::as_f64).ok_or("pow takes a number")?;
        Ok(json!(value.as_f64().ok_or("pow takes a number")?.powf(power)))
    }),
    ("root", |value, call_args| {
        let base = call_args.get(0, "base").and_then(Json::as_f64).unwrap_or(2.0);
        Ok(json!(value.as_f64().ok_or("root takes a number")?.powf(1.0 / base)))
    }),
];

/// The filter `float`. It does not use JSON, which has neither infinity nor NaN.
pub fn float(value: &Value, default: Option<Value>, kwargs: Kwargs) -> Value {
    let number = match value.kind() {
        ValueKind::Bool => Some(f64::from(value.is_true())),
        ValueKind::Number | ValueKind::String => {
            without_separators(&value.to_string()).parse().ok()
        }
        _ => None,
    };
    let default = || default.or_else(|| kwargs.get::<Option<Value>>("default").ok()?);
    number.map(Value::from).or_else(default).unwrap_or_else(|| Value::from(0.0))
}

/// Removes the blanks around a number, and the underscores that Python allows between its digits.
fn without_separators(text: &str) -> String {
    let text = text.trim();
    let has_digits = |part: &str| {
        let is_digit = |c: char| c.is_ascii_alphanumeric();
        part.starts_with(|c| is_digit(c) || "+-".contains(c)) && part.ends_with(is_digit)
    };
    if text.split('_').all(has_digits) { text.replace('_', "") } else { text.to_owned() }
}

/// Python's `int(text, base)`. With the base 0, a prefix such as `0x` selects the base.
fn parse_integer(text: &str, base: u32) -> Option<i64> {
    let text = text.to_lowercase();
    let (sign, digits) = text.split_at(usize::from(text.starts_with(['-', '+'])));
    let prefixed = [("0b", 2), ("0o", 8), ("0x", 16)].into_iter().find_map(|(prefix, own)| {
        Some((digits.strip_prefix(prefix).filter(|_| base == 0 || base == own)?, own))
    });
    let (digits, base) = prefixed.unwrap_or((digits, if base == 0 { 10 } else { base }));
    (2..=36).contains(&base).then(|| i64::from_str_radix(&format!("{sign}{digits}"), base).ok())?
}

/// True only for `yes`, `on`, `true` and `1`, ignoring case.
fn to_bool(value: &Json) -> bool {
    match value {
        Json::Bool(truth) => *truth,
        Json::Number(number) => number.as_f64() == Some(1.0),
        Json::String(text) => matches!(text.to_lowercase().as_str(), "yes" | "on" | "true" | "1"),
        _ => false,
    }
}
