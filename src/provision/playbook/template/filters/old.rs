//! Tests that could also be used as filters before Ansible 2.9: `result|failed`.

use crate::template::used_names::filter_names;
use minijinja::value::Rest;
use minijinja::{Environment, State, Value};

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

/// Finds the first test that is used as a filter. `is_code` is true if the text is an expression
/// without `{{ }}`.
pub fn old_filter(text: &str, is_code: bool) -> Option<&'static str> {
    let names = filter_names(text, is_code);
    names.iter().find_map(|name| NAMES.iter().copied().find(|known| known == name))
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
