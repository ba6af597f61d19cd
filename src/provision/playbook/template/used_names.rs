//! Finds the filters, tests and lookups that a template uses, without compiling it.
//!
//! In all functions, `is_code` means that the string is an expression without braces, such as a condition.

use super::blocks::Delimiters;
use super::is_template;
use super::rewrite::{map_code, string_end};
use std::cell::RefCell;

/// The names of the filters, in order.
pub fn filter_names(text: &str, is_code: bool) -> Vec<String> {
    if !text.contains('|') {
        return Vec::new();
    }
    find_in_code(text, is_code, |code| {
        let (mut names, mut rest) = (Vec::new(), code);
        while let Some(at) = rest.find(['|', '"', '\'']) {
            rest = &rest[at..];
            match rest.strip_prefix('|') {
                Some(filter) => {
                    rest = filter.trim_start();
                    names.push(leading_name(rest).to_owned());
                }
                None => rest = &rest[string_end(rest)..],
            }
        }
        names
    })
}

/// The names of the tests, in order.
pub fn test_names(text: &str, is_code: bool) -> Vec<String> {
    find_in_code(text, is_code, |code| {
        let (mut words, mut rest) = (Vec::new(), code);
        while let Some(at) = rest.find(|c| is_name_char(c) || matches!(c, '"' | '\'')) {
            let word = leading_name(&rest[at..]);
            let length = if word.is_empty() { string_end(&rest[at..]) } else { word.len() };
            words.extend((word != "not").then_some(word));
            rest = &rest[at + length..];
        }
        let tests = words.windows(2).filter(|pair| pair[0] == "is" && !pair[1].is_empty());
        tests.map(|pair| pair[1].to_owned()).collect()
    })
}

/// The names of the lookups that are called with a literal name.
pub fn lookup_names(text: &str, is_code: bool) -> Vec<String> {
    find_in_code(text, is_code, |code| {
        let name = |(at, _): (usize, &str)| {
            let function = code[..at].trim_end().rsplit(|c| !is_name_char(c)).next()?;
            let name = code[at + 1..].trim_start().strip_prefix(['\'', '"'])?;
            let (name, rest) = name.split_at(leading_name(name).len());
            // The string can be the start of a computed name.
            let is_whole = rest.strip_prefix(['\'', '"'])?.trim_start().starts_with([',', ')']);
            (is_whole && matches!(function, "lookup" | "query" | "q")).then(|| name.to_owned())
        };
        code.match_indices('(').filter_map(name).collect()
    })
}

/// Calls `find` for each expression and statement, and joins the results.
fn find_in_code(text: &str, is_code: bool, find: impl Fn(&str) -> Vec<String>) -> Vec<String> {
    let found = RefCell::new(if is_code { find(text) } else { Vec::new() });
    if is_template(text) {
        // `map_code` is used only to visit the code. Its result is discarded.
        map_code(text, Delimiters::default(), |code| {
            found.borrow_mut().extend(find(code));
            String::new()
        });
    }
    found.into_inner()
}

/// The name at the start of the code, with its collection.
fn leading_name(code: &str) -> &str {
    code.split(|c| !is_name_char(c) && c != '.').next().unwrap_or_default()
}

fn is_name_char(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}
