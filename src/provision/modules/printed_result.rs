//! Reads the result that a Python module or a custom module prints. It arrives whole, or the task fails.

use crate::error::Result;
use crate::json_reader::read_first;
use crate::{ModuleError, Outcome, Output, read_json, text_of};
use serde_json::{Map, Value};

/// The field of a result that lists texts to mask in all output. From ansible-core 2.22 on, modules return the values of
/// their `no_log` arguments unmasked.
pub const SECRETS: &str = "mesoform_secrets";
const NEW_SECRETS: &str = "_ansible_new_secrets";
/// From ansible-core 2.19 on, this key marks an object that stands for a value of another type.
const TYPE: &str = "__ansible_type";

type Fields = Map<String, Value>;

/// The module's result, as Ansible registers it.
pub fn parse(output: &Output) -> Result<Outcome> {
    let (stdout, stderr) = (output.text(), output.error_text());
    let fields = match find_json(&stdout) {
        Some((json, rest)) => {
            read_fields(json, rest).map_err(|cause| format!("its result cannot be read: {cause}"))
        }
        None => {
            // The last line of a traceback names the exception.
            let cause = stderr.lines().rfind(|line| !line.trim().is_empty());
            Err(cause.unwrap_or("it printed no result").to_owned())
        }
    };
    let mut fields = fields.map_err(|cause| {
        ModuleError::new(format!("the module failed: {cause}"))
            .with("module_stdout", stdout.as_str())
            .with("module_stderr", stderr.as_str())
            .with("rc", output.code)
            .with_all(secrets_in(&stdout))
    })?;
    fields.extend(secrets_in(&stdout));
    if fields.get("rc").is_some_and(|code| code.is_null() || (is_true(code) && code != "0")) {
        fields.entry("failed").or_insert(true.into());
    }
    match (fields.get("failed"), fields.get("msg")) {
        (Some(Value::Bool(true)), Some(Value::String(message))) => {
            Err(ModuleError::new(message.clone()).with_all(fields))
        }
        _ => Ok(Outcome::new(fields.get("changed").is_some_and(is_true)).with_all(fields)),
    }
}

/// As in Ansible, the result reaches from the first line that begins with `{` to the last one that ends with `}`. Also
/// returns the text after it.
fn find_json(stdout: &str) -> Option<(&str, &str)> {
    let lines = || stdout.split_inclusive(['\n', '\r']);
    let before = lines().take_while(|line| !line.trim_start().starts_with('{'));
    let after = lines().rev().take_while(|line| !line.trim_end().ends_with('}'));
    let start: usize = before.map(str::len).sum();
    let end = stdout.len() - after.map(str::len).sum::<usize>();
    (start < end).then(|| (&stdout[start..end], &stdout[end..]))
}

fn read_fields(json: &str, rest: &str) -> std::result::Result<Fields, String> {
    let Value::Object(mut fields) = untagged(read_json(json)?) else {
        return Err("it is no mapping".to_owned());
    };
    // `invocation` repeats the arguments.
    fields.retain(|name, _| name != "invocation" && !name.starts_with("_ansible_"));
    if let Some(message) =
        fields.get("exception").filter(|it| it.get(TYPE).is_some()).map(message_of)
    {
        fields.entry("msg").or_insert(message.into());
        fields.insert("exception".to_owned(), "(traceback unavailable)".into());
    }
    let mut warnings = Vec::new();
    for name in ["warnings", "deprecations"] {
        match fields.shift_remove(name) {
            Some(Value::Array(notices)) => warnings.extend(notices.iter().map(message_of)),
            notice => warnings.extend(notice.filter(is_true).as_ref().map(message_of)),
        }
    }
    if !rest.trim().is_empty() {
        warnings.push("the module printed text after its result".to_owned());
    }
    if !warnings.is_empty() {
        fields.insert("warnings".to_owned(), warnings.into());
    }
    match fields.get(TYPE).or_else(|| fields.values().find_map(unknown_type)) {
        Some(name) => Err(format!("it has a value of the unknown type {name}")),
        None => Ok(fields),
    }
}

/// Removes Ansible's tags, such as "deprecated", from all values.
fn untagged(value: Value) -> Value {
    let is_tagged = value[TYPE].as_str().is_some_and(|name| name.starts_with("_AnsibleTagged"));
    match value {
        Value::Object(mut map) if is_tagged => untagged(map.remove("value").unwrap_or_default()),
        Value::Object(map) => map.into_iter().map(|(key, item)| (key, untagged(item))).collect(),
        Value::Array(items) => items.into_iter().map(untagged).collect(),
        scalar => scalar,
    }
}

fn unknown_type(value: &Value) -> Option<&Value> {
    match value {
        Value::Object(map) => map.get(TYPE).or_else(|| map.values().find_map(unknown_type)),
        Value::Array(items) => items.iter().find_map(unknown_type),
        _ => None,
    }
}

/// The field [`SECRETS`]. It comes from the text, since the error about an unreadable result shows that text.
fn secrets_in(stdout: &str) -> Fields {
    let (key, mut secrets) = (format!("\"{NEW_SECRETS}\":"), Vec::new());
    for rest in stdout.split(&key).skip(1) {
        if let Ok(Value::Array(listed)) = read_first(rest).map(|(list, _)| untagged(list)) {
            secrets.extend(listed);
        }
    }
    (!secrets.is_empty()).then(|| (SECRETS.to_owned(), Value::Array(secrets))).into_iter().collect()
}

/// The text of a warning, deprecation or exception, which is an object in some versions of ansible-core.
fn message_of(notice: &Value) -> String {
    text_of(notice.pointer("/event/msg").or_else(|| notice.get("msg")).unwrap_or(notice))
}

fn is_true(value: &Value) -> bool {
    mesoform_value::Value::from_stored(value).is_true().unwrap_or(true)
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
    fn the_whole_result_arrives() {
        let stdout = r#"progress: {"done": 1}
{"changed": 1, "text": "\udcff", "invocation": {}, "warnings": ["a", {"event": {"msg": "b"}}],
 "old": {"value": [1e999], "tags": [], "__ansible_type": "_AnsibleTaggedList"}}
bye
"#;
        let warnings = ["a", "b", "the module printed text after its result"];
        let expected = json!({ "changed": true, "text": "\u{10ffff}", "old": ["\u{10ff00}finf"], "warnings": warnings });
        assert_eq!(result(stdout, ""), expected);
    }

    #[test]
    fn a_part_of_a_result_is_no_success() {
        for stdout in [
            "{\"inner\":\n{\"a\": 1}\n",
            "{\"failed\": true}\n{}",
            r#"{"a": oops, "inner": {}}"#,
            r#"{"a": [{"__ansible_type": "Novelty"}]}"#,
            r#"{"rc": "1"}"#,
            "}\n{",
        ] {
            assert_eq!(result(stdout, "")["failed"], true, "{stdout}");
        }
        assert_eq!(result(r#"{oops, "_ansible_new_secrets": ["a"]}"#, "")[SECRETS], json!(["a"]));
    }

    #[test]
    fn a_crash_names_its_exception() {
        let result = result("", "Traceback:\n  File x\nKeyError: 'a'\n");
        assert_eq!(result["msg"], "the module failed: KeyError: 'a'");
        assert_eq!(result["failed"], true);
    }
}
