//! Filters for numbers and booleans.

use super::Filter;
use crate::template::values::is_truthy;
use mesoform_modules::text_of;
use serde_json::{Value as Json, json};

pub const FILTERS: &[(&str, Filter)] = &[
    ("bool", |value, _| Ok(to_bool(&value).into())),
    ("filesizeformat", |value, call_args| {
        let size = value.as_f64().or_else(|| value.as_str()?.trim().parse().ok());
        let size = size.ok_or("filesizeformat takes a number")?;
        let is_binary = call_args.flag(0, "binary");
        Ok(minijinja_contrib::filters::filesizeformat(size, Some(is_binary)).into())
    }),
    ("float", |value, call_args| {
        let number = value.as_f64().or_else(|| value.as_str()?.trim().parse().ok());
        Ok(number.map_or_else(
            || call_args.get(0, "default").cloned().unwrap_or(json!(0.0)),
            |n| json!(n),
        ))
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
        Ok(json!((number * 1024f64.powi(i32::try_from(power).unwrap_or(0))) as i64))
    }),
    ("int", |value, call_args| {
        let default = call_args.get(0, "default").cloned().unwrap_or(json!(0));
        let base =
            call_args.number(1, "base").and_then(|base| u32::try_from(base).ok()).unwrap_or(10);
        let number = match &value {
            Json::Bool(truth) => Some(i64::from(*truth)),
            Json::Number(number) => number.as_i64().or_else(|| number.as_f64().map(|n| n as i64)),
            Json::String(text) => {
                let text = text.trim();
                let digits =
                    text.trim_start_matches("0x").trim_start_matches("0o").trim_start_matches("0b");
                let digits = if base == 10 { text } else { digits };
                let integer = (2..=36)
                    .contains(&base)
                    .then(|| i64::from_str_radix(digits, base).ok())
                    .flatten();
                integer.or_else(|| text.parse::<f64>().ok().map(|n| n as i64))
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
    ("ternary", |value, call_args| {
        if value.is_null()
            && let Some(none) = call_args.get(2, "none_val")
        {
            return Ok(none.clone());
        }
        let (at, name) = if is_truthy(&value) { (0, "true_val") } else { (1, "false_val") };
        call_args.get(at, name).cloned().ok_or_else(|| "ternary takes two values".to_owned())
    }),
];

/// True only for `yes`, `on`, `true` and `1`, ignoring case.
fn to_bool(value: &Json) -> bool {
    match value {
        Json::Bool(truth) => *truth,
        Json::Number(number) => number.as_f64() == Some(1.0),
        Json::String(text) => matches!(text.to_lowercase().as_str(), "yes" | "on" | "true" | "1"),
        _ => false,
    }
}
