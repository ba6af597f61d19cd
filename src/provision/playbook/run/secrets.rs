//! Masks the secrets that modules report, in all later output. As in ansible-core 2.22, variables keep the real values.

use super::Report;
use mesoform_modules::{JsonStyle, SECRETS, text_of};
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

const MASK: &str = "$REDACTED$";
/// Shorter lines of a secret, such as `}`, are not masked by themselves.
const MIN_LINE_LENGTH: usize = 8;
/// The keys by which results are printed. A short secret can be a part of them.
const KNOWN_KEYS: &[&str] =
    &["after", "before", "changed", "diff", "failed", "msg", "rc", "results", "stderr", "stdout"];

/// The secrets of all hosts. They belong to the process, as its output does.
static KNOWN: RwLock<BTreeSet<String>> = RwLock::new(BTreeSet::new());

/// Removes the list of secrets from the result of a module, and remembers them.
pub(crate) fn take(result: &mut Map<String, Value>) {
    let Some(Value::Array(secrets)) = result.shift_remove(SECRETS) else { return };
    let mut known = KNOWN.write().unwrap_or_else(PoisonError::into_inner);
    for secret in secrets.iter().map(text_of).filter(|secret| !secret.trim().is_empty()) {
        let secret = secret.trim();
        // Also the forms that a secret has in command lines, in JSON and in `stdout_lines`.
        known.extend([secret.to_owned(), secret.replace('\'', r#"'"'"'"#)]);
        for keeps_unicode in [false, true] {
            let json = JsonStyle { keeps_unicode, ..JsonStyle::default() }.write(&secret.into());
            known.extend(
                json.strip_prefix('"').and_then(|it| it.strip_suffix('"')).map(str::to_owned),
            );
        }
        let lines = secret.lines().map(str::trim).filter(|line| line.len() >= MIN_LINE_LENGTH);
        known.extend(lines.map(str::to_owned));
    }
}

fn known() -> RwLockReadGuard<'static, BTreeSet<String>> {
    KNOWN.read().unwrap_or_else(PoisonError::into_inner)
}

/// Secrets that overlap or touch get one mask, so that no part of either remains.
pub(super) fn masked(text: &str) -> String {
    let mut spans = Vec::new();
    for secret in known().iter() {
        spans.extend(text.match_indices(secret.as_str()).map(|(at, _)| (at, at + secret.len())));
    }
    spans.sort_unstable();
    let (mut out, mut done) = (String::new(), 0);
    for (start, end) in spans {
        if start > done || out.is_empty() {
            out.extend([&text[done..start], MASK]);
        }
        done = done.max(end);
    }
    out + &text[done..]
}

pub(super) fn masked_report(report: &Report) -> Cow<'_, Report> {
    if known().is_empty() {
        return Cow::Borrowed(report);
    }
    let mut report = report.clone();
    match &mut report {
        Report::Begin { title: text, .. }
        | Report::Retry { title: text, .. }
        | Report::Warning { text, .. } => *text = masked(text),
        Report::Item { label, result, .. } => {
            mask(label);
            mask_fields(result);
        }
        Report::End { result, .. } => mask_fields(result),
        Report::Included { path, label, .. } => {
            *path = masked(path);
            label.iter_mut().for_each(mask);
        }
    }
    Cow::Owned(report)
}

fn mask(value: &mut Value) {
    match value {
        Value::Null | Value::Bool(_) => {}
        Value::Array(items) => items.iter_mut().for_each(mask),
        Value::Object(fields) => mask_fields(fields),
        Value::Number(_) | Value::String(_) => {
            let text = masked(&text_of(value));
            if text.contains(MASK) {
                *value = text.into();
            }
        }
    }
}

fn mask_fields(fields: &mut Map<String, Value>) {
    for (key, mut item) in std::mem::take(fields) {
        mask(&mut item);
        let is_known = key.starts_with("_ansible_") || KNOWN_KEYS.contains(&key.as_str());
        fields.insert(if is_known { key } else { masked(&key) }, item);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn all_forms_of_secrets_are_masked() {
        let secrets =
            json!(["qq-left-zz", "zz-right\n", "jj\"ä'jj", "730915468", " ", "first-qq-line\n}"]);
        let mut result = Map::from_iter([(SECRETS.to_owned(), secrets)]);
        take(&mut result);
        assert!(result.is_empty());
        let mut value = json!({ "zz-right": ["a qq-left-zz-right b", r#"jj\"\u00e4'jj"#, 730_915_468, "first-qq-line", "}", 7] });
        mask(&mut value);
        assert_eq!(value, json!({ MASK: ["a $REDACTED$ b", MASK, MASK, MASK, "}", 7] }));
    }
}
