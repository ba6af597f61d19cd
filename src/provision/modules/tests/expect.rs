//! `expect` with a script that reads answers from its terminal.

use super::run;
use serde_json::{Map, Value, json};

/// Asks for a value for each of its arguments, and prints them.
const SCRIPT: &str = "#!/bin/sh
for name; do
    printf '%s? ' \"$name\" >/dev/tty
    read -r answer </dev/tty
    echo \"$name=$answer\"
done
";

/// Runs `SCRIPT` through the module `expect`. `names` are the script's arguments, and `options` are
/// further arguments of the module.
fn ask(names: &str, responses: Value, options: Value) -> Map<String, Value> {
    let folder = tempfile::tempdir().unwrap();
    let script = folder.path().join("ask");
    std::fs::write(&script, SCRIPT).unwrap();
    let command = format!("sh {} {names}", script.display());
    let mut arguments = json!({ "command": command, "responses": responses });
    for (name, value) in options.as_object().unwrap() {
        arguments[name] = value.clone();
    }
    run("expect", arguments)
}

#[test]
fn questions_in_a_terminal_are_answered() {
    let responses = json!({ "(?i)NAME\\?": "joe", "colour\\?": ["red", 7] });
    let result = ask("name colour colour name", responses, json!({}));
    let lines =
        json!(["name? name=joe", "colour? colour=red", "colour? colour=7", "name? name=joe"]);
    assert_eq!((&result["stdout_lines"], &result["rc"]), (&lines, &json!(0)), "{result:?}");
    let result = ask("name", json!({ "name\\?": "joe" }), json!({ "echo": true, "timeout": null }));
    assert_eq!(result["stdout"], "name? joe\r\nname=joe");
}

#[test]
fn missing_answers_are_errors() {
    let result = ask("a a", json!({ "^a": ["1"], "\\na": [] }), json!({}));
    let message = "No remaining responses for '\\na', output was '? a=1\r\na'";
    assert_eq!((&result["msg"], &result["failed"]), (&json!(message), &json!(true)));
    let result = ask("a", json!({ "b": "1" }), json!({ "timeout": 0 }));
    assert_eq!(
        (&result["msg"], &result["rc"], &result["failed"]),
        (&json!("command exceeded timeout"), &Value::Null, &json!(true))
    );
}

#[test]
fn creates_skips_the_command_and_a_nonzero_exit_code_fails() {
    let result = ask("a", json!({ "a": "1" }), json!({ "creates": "/etc" }));
    assert_eq!((&result["changed"], &result["rc"]), (&json!(false), &json!(0)));
    let result = run("expect", json!({ "command": "sh -c 'exit 3'", "responses": {} }));
    assert_eq!((&result["rc"], &result["msg"]), (&json!(3), &json!("non-zero return code")));
}
