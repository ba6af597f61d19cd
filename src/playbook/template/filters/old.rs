//! Tests that could also be used as filters before Ansible 2.9: `result|failed`.

use crate::template::blocks::Delimiters;
use crate::template::is_template;
use crate::template::rewrite::{map_code, string_end};
use minijinja::value::Rest;
use minijinja::{Environment, State, Value};
use std::cell::Cell;

const NAMES: &[&str] = &[
    "change",
    "changed",
    "exists",
    "failed",
    "failure",
    "finished",
    "is_dir",
    "is_file",
    "is_link",
    "issubset",
    "issuperset",
    "link_exists",
    "match",
    "reachable",
    "regex",
    "search",
    "skip",
    "skipped",
    "started",
    "succeeded",
    "success",
    "successful",
    "unreachable",
    "version_compare",
];

pub fn add(environment: &mut Environment<'static>) {
    for name in NAMES.iter().copied() {
        environment.add_filter(
            name,
            move |state: &mut State<'_, '_>, value: Value, args: Rest<Value>| {
                let args: Vec<Value> = std::iter::once(value).chain(args.iter().cloned()).collect();
                state.perform_test(name, &args)
            },
        );
    }
}

/// Finds the first test that is used as a filter. `is_code`: the text is an expression, and not a string with templates.
pub fn old_filter(text: &str, is_code: bool) -> Option<&'static str> {
    if !text.contains('|') {
        return None;
    }
    let found = Cell::new(if is_code { in_code(text) } else { None });
    if is_template(text) {
        // Only visits the code, and does not use the changed text.
        map_code(text, Delimiters::default(), |code| {
            found.set(found.get().or_else(|| in_code(code)));
            String::new()
        });
    }
    found.get()
}

fn in_code(code: &str) -> Option<&'static str> {
    let mut rest = code;
    while let Some(at) = rest.find(['|', '"', '\'']) {
        rest = &rest[at..];
        let Some(filter) = rest.strip_prefix('|') else {
            rest = &rest[string_end(rest)..];
            continue;
        };
        rest = filter.trim_start();
        let is_word = |c: char| c.is_alphanumeric() || c == '_';
        let name = &rest[..rest.find(|c| !is_word(c)).unwrap_or(rest.len())];
        let found = NAMES.iter().copied().find(|known| *known == name);
        if found.is_some() {
            return found;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::old_filter;

    #[test]
    fn old_filters_are_found_in_code() {
        for (text, is_code, expected) in [
            ("result|changed", true, Some("changed")),
            ("x | default('a|failed') is failed", true, None),
            ("not '{{ v | version_compare('2', '<') }}'", true, Some("version_compare")),
            ("grep x | search", false, None),
            ("{% if r | success %}a{% endif %}", false, Some("success")),
            ("{{ x | matches }} | match", false, None),
        ] {
            assert_eq!(old_filter(text, is_code), expected, "{text}");
        }
    }
}
