//! Reads the output of a module in Python.

use crate::error::Result;
use crate::{ModuleError, Outcome, Output, text_of};
use serde_json::{Map, Value};

/// The module's result, as Ansible registers it.
pub fn parse(output: &Output) -> Result<Outcome> {
    let stdout = output.text();
    let Some(mut fields) = last_object(&stdout) else {
        let stderr = output.error_text();
        // The last line of a traceback names the exception.
        let cause = stderr.lines().rfind(|line| !line.trim().is_empty());
        let cause = cause.unwrap_or("it printed no result");
        return Err(ModuleError::new(format!("the module failed: {cause}"))
            .with("module_stdout", stdout)
            .with("module_stderr", stderr.as_str())
            .with("rc", output.code));
    };
    // It repeats the arguments.
    fields.shift_remove("invocation");
    if fields.get("exception").is_some_and(Value::is_object) {
        fields.insert("exception".to_owned(), "(traceback unavailable)".into());
    }
    let notices = ["warnings", "deprecations"].map(|name| fields.shift_remove(name));
    let notices = notices.iter().flatten().filter_map(Value::as_array).flatten();
    let warnings: Vec<String> = notices.map(message_of).collect();
    if !warnings.is_empty() {
        fields.insert("warnings".to_owned(), warnings.into());
    }
    match (fields.get("failed"), fields.get("msg")) {
        (Some(Value::Bool(true)), Some(Value::String(message))) => {
            Err(ModuleError::new(message.clone()).with_all(fields))
        }
        _ => {
            let is_changed = fields.get("changed").and_then(crate::to_bool) == Some(true);
            Ok(Outcome::new(is_changed).with_all(fields))
        }
    }
}

/// A module prints its result last, after the output of its libraries and commands.
fn last_object(stdout: &str) -> Option<Map<String, Value>> {
    let stdout = without_surrogates(stdout);
    let mut lines = stdout.lines().rev().filter(|line| line.starts_with('{'));
    let on_one_line = lines.find_map(|line| serde_json::from_str(line).ok());
    on_one_line.or_else(|| crate::json::first_object(&stdout))
}

/// Python writes a byte that is not UTF-8 as an unpaired surrogate from `\udc80` to `\udcff`, which no Rust string can
/// hold. Replaces each with U+FFFD.
fn without_surrogates(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    let (mut rest, mut follows_high_surrogate) = (json, false);
    while let Some(at) = rest.find('\\') {
        text.push_str(&rest[..at]);
        let length = if rest[at..].starts_with("\\u") { 6 } else { 2 };
        let Some(escape) = rest.get(at..at + length) else { return text + &rest[at..] };
        let is_unpaired = escape.starts_with("\\udc") && !(follows_high_surrogate && at == 0);
        text.push_str(if is_unpaired { "\\ufffd" } else { escape });
        follows_high_surrogate = ("\\ud800".."\\udc00").contains(&escape);
        rest = &rest[at + length..];
    }
    text + rest
}

/// The text of a warning or deprecation, which is an object in some versions of ansible-core.
fn message_of(notice: &Value) -> String {
    text_of(notice.pointer("/event/msg").or_else(|| notice.get("msg")).unwrap_or(notice))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn result(stdout: &str, stderr: &str) -> Value {
        let output = Output { code: 1, stdout: stdout.into(), stderr: stderr.into() };
        parse(&output).map_or_else(ModuleError::result, Outcome::result).into()
    }

    #[test]
    fn the_last_object_is_the_result() {
        let stdout = r#"{"progress": 1}
{"changed": true, "text": "\udcff \ud83d\udc80 \\udc80", "invocation": {}, "warnings": ["a", {"event": {"msg": "b"}}]}
"#;
        let text = "\u{fffd} \u{1f480} \\udc80";
        let expected = json!({ "changed": true, "text": text, "warnings": ["a", "b"] });
        assert_eq!(result(stdout, ""), expected);
    }

    #[test]
    fn a_crash_names_its_exception() {
        let result = result("", "Traceback:\n  File x\nKeyError: 'a'\n");
        assert_eq!(result["msg"], "the module failed: KeyError: 'a'");
        assert_eq!(result["failed"], true);
    }
}
