//! Shows the changed fields of an app or a job.

use crate::render::{Style, one_line};
use mesoform_api::deploy::{Difference, HIDDEN};
use serde_json::Value;

pub fn diff(differences: &[Difference], style: Style) -> String {
    style.diff(&differences.iter().map(lines).collect::<String>())
}

fn lines(Difference { field, before, after }: &Difference) -> String {
    let line = |sign: char, value: &Value| {
        let value = match value {
            Value::Number(number) => number.as_f64().unwrap_or_default().to_string(),
            Value::String(text) if text == HIDDEN => text.clone(),
            _ => value.to_string(),
        };
        one_line(&format!("{sign} {field}: {value}")) + "\n"
    };
    let before = before.iter().map(|value| line('-', value));
    before.chain(after.iter().map(|value| line('+', value))).collect()
}
