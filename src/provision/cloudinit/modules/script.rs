//! Parses the command lists of `bootcmd` and `runcmd`.

use crate::document_error::ErrorCollector;
use crate::fields::{Fields, items, wrong_type};
use crate::yaml::{Node, Value};

/// Converts a list of commands to a shell script. Strings are used as they are; lists are quoted word
/// by word.
pub fn read(fields: &mut Fields<'_>, key: &'static str) -> Option<String> {
    let node = fields.node(key)?;
    let mut script = "#!/bin/sh\n".to_owned();
    for (number, item) in items(node, key, fields.errors).iter().enumerate() {
        if let Some(line) = line(item, &format!("{key}[{number}]"), fields.errors) {
            script.push_str(&line);
            script.push('\n');
        }
    }
    Some(script)
}

fn line(item: &Node, location: &str, errors: &ErrorCollector) -> Option<String> {
    match &item.value {
        // An item that contains only a comment.
        Value::Null => None,
        Value::Text(text) => Some(text.clone()),
        Value::List(args) => {
            let quoted = args.iter().map(|word| match word.scalar_text() {
                Some(word) => format!("'{}'", word.replace('\'', r"'\''")),
                None => {
                    wrong_type(errors, word, location, "a list of words");
                    String::new()
                }
            });
            Some(quoted.collect::<Vec<_>>().join(" "))
        }
        Value::Map(_) => {
            let cause =
                format!("{location} has a colon and a space, so YAML reads it as a mapping");
            errors.add(item.line, cause, "put the whole command in quotes");
            None
        }
        _ => {
            wrong_type(errors, item, location, "a text, or a list of words");
            None
        }
    }
}

/// The value of `INSTANCE_ID` for a script.
pub fn instance_id(script: &str) -> String {
    mesoform_plan::sha256_hex(script)[..16].to_owned()
}

/// The length of a script without its first line, for messages: `2 lines`.
pub fn describe_length(script: &str) -> String {
    match script.lines().skip(1).filter(|line| !line.trim().is_empty()).count() {
        1 => "1 line".to_owned(),
        lines => format!("{lines} lines"),
    }
}
