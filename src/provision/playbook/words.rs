//! `key=value` arguments, split as Ansible splits them (`ansible.parsing.splitter`).

pub use mesoform_inventory::key_value::unquote;
use mesoform_inventory::key_value::{find_equals_sign, unescape};
use serde_json::{Map, Value};

/// Options that `command`, `shell` and `script` accept within their command line.
/// Other options must be given in the task's keyword `args`.
const COMMAND_OPTIONS: &[&str] = &[
    "chdir",
    "creates",
    "executable",
    "removes",
    "stdin",
    "stdin_add_newline",
    "strip_empty_ends",
    "warn",
];

/// The name of the argument that collects all words that are not `key=value`.
pub const RAW: &str = "_raw_params";

/// Reads `key=value` words.
///
/// # Errors
/// A quote or a template is not closed.
pub fn arguments(text: &str) -> Result<Map<String, Value>, String> {
    parse(text, |_| true)
}

/// Reads a command line, in which only the module's options are arguments: `ls A=b chdir=/tmp`.
///
/// # Errors
/// A quote or a template is not closed.
pub fn command_arguments(text: &str) -> Result<Map<String, Value>, String> {
    parse(text, |key| COMMAND_OPTIONS.contains(&key))
}

/// A `key=value` word becomes an argument if `is_argument(key)` is true. All other words are joined
/// into [`RAW`].
fn parse(text: &str, is_argument: impl Fn(&str) -> bool) -> Result<Map<String, Value>, String> {
    let mut arguments = Map::new();
    let mut raw: Vec<String> = Vec::new();
    for word in split(text)? {
        let decoded = unescape(&word);
        let Some(at) = find_equals_sign(&decoded) else {
            // As in Ansible, escapes are only replaced in words that have an escaped equals sign.
            raw.push(if decoded.contains("\\=") { decoded.replace("\\=", "=") } else { word });
            continue;
        };
        let (key, value) = (&decoded[..at], &decoded[at + 1..]);
        if is_argument(key) {
            arguments.insert(key.trim().to_owned(), unquote(value.trim()).into());
        } else {
            raw.push(word);
        }
    }
    if !raw.is_empty() {
        arguments.insert(RAW.to_owned(), join(&raw).into());
    }
    Ok(arguments)
}

fn join(words: &[String]) -> String {
    let mut line = String::new();
    for word in words {
        if !line.is_empty() && !line.ends_with('\n') {
            line.push(' ');
        }
        line.push_str(word);
    }
    line
}

/// Splits at spaces and line breaks, except within quotes and templates. Extra spaces stay with the preceding word.
///
/// # Errors
/// A quote or a template is not closed.
pub fn split(text: &str) -> Result<Vec<String>, String> {
    let lines: Vec<&str> = text.split('\n').collect();
    let mut words: Vec<String> = Vec::new();
    let mut quote = None;
    // The numbers of open `{{`, `{%` and `{#`.
    let mut depths = [0usize; 3];
    for (row, line) in lines.iter().enumerate() {
        let mut continues = false;
        for (column, token) in line.split(' ').enumerate() {
            if token.is_empty() && column != 0 {
                last_word(&mut words).push(' ');
                continue;
            }
            // A backslash as a word of its own joins the line with the next one.
            if token == "\\" && quote.is_none() {
                continues = true;
                continue;
            }
            let was_quoted = quote.is_some();
            quote = quote_after(token, quote);
            let is_quoted = quote.is_some();
            let is_inside = depths.iter().any(|depth| *depth > 0);
            let mut is_added = false;
            if is_quoted && !was_quoted && !is_inside {
                words.push(token.to_owned());
                is_added = true;
            } else if is_inside || is_quoted || was_quoted {
                let word = last_word(&mut words);
                if column > 0 {
                    word.push(' ');
                }
                word.push_str(token);
                is_added = true;
            }
            for (depth, (open, close)) in
                depths.iter_mut().zip([("{{", "}}"), ("{%", "%}"), ("{#", "#}")])
            {
                let before = *depth;
                *depth = (before + token.matches(open).count())
                    .saturating_sub(token.matches(close).count());
                if *depth != before && !is_added {
                    words.push(token.to_owned());
                    is_added = true;
                }
            }
            let is_inside = depths.iter().any(|depth| *depth > 0);
            if !is_inside && !is_quoted && !is_added && !token.is_empty() {
                words.push(token.to_owned());
            }
        }
        if row + 1 < lines.len() && !continues {
            last_word(&mut words).push('\n');
        }
    }
    if quote.is_some() || depths.iter().any(|depth| *depth > 0) {
        let shown: String = text.chars().take(60).collect();
        return Err(format!("unclosed quote or template in: {shown}"));
    }
    Ok(words)
}

/// Returns the last word. Adds an empty one if there is none.
fn last_word(words: &mut Vec<String>) -> &mut String {
    if words.is_empty() {
        words.push(String::new());
    }
    let at = words.len() - 1;
    &mut words[at]
}

/// Returns the quote character that is open after `token`, given the `quote` that is open before it.
pub fn quote_after(token: &str, mut quote: Option<char>) -> Option<char> {
    let mut before = None;
    for c in token.chars() {
        if matches!(c, '"' | '\'') && before != Some('\\') {
            quote = match quote {
                Some(open) if open == c => None,
                None => Some(c),
                other => other,
            };
        }
        before = Some(c);
    }
    quote
}

#[cfg(test)]
mod tests {
    use super::{arguments, command_arguments};
    use proptest::prelude::*;
    use serde_json::json;

    /// Expected values are from `parse_kv` of ansible-core 2.19.
    #[test]
    fn words_are_split_as_in_ansible() {
        for (text, expected) in [
            ("a=1 b='x y' c=", json!({"a": "1", "b": "x y", "c": ""})),
            (r#"regexp="^\s+\w+" line=a\nb"#, json!({"regexp": r"^\s+\w+", "line": "a\nb"})),
            ("msg={{ a b }} x=#no", json!({"msg": "{{ a b }}", "x": "#no"})),
            ("k = v", json!({"_raw_params": "k = v"})),
            ("a=1\nb=2\n", json!({"a": "1", "b": "2"})),
            (r"echo a\=b", json!({"_raw_params": "echo a=b"})),
            ("", json!({})),
        ] {
            assert_eq!(json!(arguments(text).unwrap()), expected, "{text}");
        }
        for (text, expected) in [
            (
                "echo 'chdir=/x' A=b chdir=/tmp  z",
                json!({"_raw_params": "echo 'chdir=/x' A=b z", "chdir": "/tmp"}),
            ),
            ("echo a   b", json!({"_raw_params": "echo a   b"})),
            (
                "run cmd=start argv=1 expand_argument_vars=no warn=no",
                json!({"_raw_params": "run cmd=start argv=1 expand_argument_vars=no", "warn": "no"}),
            ),
        ] {
            assert_eq!(json!(command_arguments(text).unwrap()), expected, "{text}");
        }
        assert!(arguments("a='x").is_err() && arguments("a={{ x").is_err());
    }

    proptest! {
        #[test]
        fn quoted_values_are_read_unchanged(value in "[a-zäé0-9 =:,.{}#/-]{0,20}") {
            prop_assume!(!["{{", "}}", "{%", "%}", "{#", "#}"].iter().any(|mark| value.contains(mark)));
            let read = arguments(&format!("k=\"{value}\" other=1")).unwrap();
            prop_assert_eq!(read["k"].as_str().unwrap(), value);
        }

        #[test]
        fn any_text_is_parsed_without_a_panic(text in "\\PC{0,40}") {
            drop(arguments(&text));
            drop(command_arguments(&text));
        }
    }
}
