//! Blocks of templates: `{% … %}`.

use minijinja::value::ValueKind;
use minijinja::{Environment, Error, Value};
use std::ops::Range;

/// The function that returns the items of a string or an iterator as a list.
const ITEMS: &str = "__mesoform_items";

/// The opening and closing delimiters of blocks, variables and comments.
#[derive(Debug, Clone, Copy)]
pub struct Delimiters<'a> {
    pub block: [&'a str; 2],
    pub variable: [&'a str; 2],
    pub comment: [&'a str; 2],
}

impl Default for Delimiters<'_> {
    fn default() -> Self {
        Self { block: ["{%", "%}"], variable: ["{{", "}}"], comment: ["{#", "#}"] }
    }
}

/// Replaces the code of each block by the result of `change`. `None`: the block stays as it is.
pub fn map_blocks(
    text: &str,
    delimiters: Delimiters<'_>,
    change: impl Fn(&str) -> Option<String>,
) -> String {
    let [open, close] = delimiters.block;
    let (mut out, mut rest) = (String::with_capacity(text.len() + 32), text);
    while let Some((before, inner)) = rest.split_once(open) {
        let Some((block, after)) = inner.split_once(close) else { break };
        let (raw, after) = after.split_at(raw_length(block, after, delimiters));
        let changed = change(block);
        out.extend([before, open, changed.as_deref().unwrap_or(block), close, raw]);
        rest = after;
    }
    out.push_str(rest);
    out
}

/// The length of the text between `{% raw %}` and `{% endraw %}`, in which nothing is code. `block` is the code of a
/// block, and `rest` the text after it. Returns 0 unless the block is `raw`.
pub fn raw_length(block: &str, rest: &str, delimiters: Delimiters<'_>) -> usize {
    let [open, close] = delimiters.block;
    let is = |code: &str, name: &str| code.trim_matches(['-', '+']).trim() == name;
    if !is(block, "raw") {
        return 0;
    }
    let is_end = |at: &usize| {
        rest[at + open.len()..].split_once(close).is_some_and(|(code, _)| is(code, "endraw"))
    };
    rest.match_indices(open).map(|(at, _)| at).find(is_end).unwrap_or(0)
}

pub fn add(environment: &mut Environment<'static>) {
    environment.add_function(ITEMS, |value: Value| -> Result<Value, Error> {
        match value.kind() {
            ValueKind::String | ValueKind::Iterable => value.try_iter()?.checked().collect(),
            _ => Ok(value),
        }
    });
}

/// Removes the colon in `for a in b:`, which Jinja2 allows as Python does.
pub fn without_colon(block: &str) -> Option<String> {
    let is_header = ["for", "if", "elif", "else", "macro"].contains(&statement(block));
    let code = block[..end_of_code(block)].strip_suffix(':').filter(|_| is_header)?;
    Some(format!("{code} {}", &block[code.len() + 1..]))
}

/// Adds the parentheses that minijinja requires around a bare tuple, as in `for name in 'a', 'b'`.
pub fn with_tuple_parentheses(block: &str) -> Option<String> {
    let value = match statement(block) {
        "for" => items_of_loop(block)?,
        "set" => block.find('=')? + 1..end_of_code(block),
        _ => return None,
    };
    let is_list = top_level_chars(block.get(value.clone())?).iter().any(|(_, c)| *c == ',');
    is_list.then(|| with_call(block, "", value))
}

/// Converts the items of a `for` loop to a list. minijinja does not know the length of strings and
/// of some iterators, so their loops would have no `loop.last`, `loop.length` and `loop.revindex`.
pub fn with_known_length(block: &str) -> Option<String> {
    let items = items_of_loop(block).filter(|_| statement(block) == "for")?;
    Some(with_call(block, &format!(" {ITEMS}"), items))
}

/// Wraps a part of the block in a call of `function`.
fn with_call(block: &str, function: &str, Range { start, end }: Range<usize>) -> String {
    format!("{}{function}({}){}", &block[..start], &block[start..end], &block[end..])
}

/// The first word of a block.
pub fn statement(block: &str) -> &str {
    let code = block.trim_start_matches(['-', '+']).trim_start();
    code.split(|c| !is_word(c)).next().unwrap_or_default()
}

/// The offset at which a block's code ends, before trailing whitespace and a `-` or `+`.
fn end_of_code(block: &str) -> usize {
    block.trim_end_matches(['-', '+']).trim_end().len()
}

/// The position of `b` in `for a in b if c`.
fn items_of_loop(block: &str) -> Option<Range<usize>> {
    let top_level_chars = top_level_chars(block);
    let find = |words: &[&str], from: usize| {
        let mut positions = top_level_chars.iter().map(|(at, _)| *at).filter(|at| *at >= from);
        positions.find(|at| {
            let (before, rest) = block.split_at(*at);
            let word = rest.split(|c| !is_word(c)).next().unwrap_or_default();
            // Attributes, filters and variables can have these names, too.
            let follows_value = block[from..*at]
                .trim_end()
                .ends_with(|c| is_word(c) || matches!(c, ')' | ']' | '}' | '"' | '\'' | ','));
            words.contains(&word) && !before.ends_with(is_word) && follows_value
        })
    };
    let begin = find(&["in"], 0)? + "in".len();
    let end = find(&["if", "recursive"], begin).unwrap_or_else(|| end_of_code(block));
    let items = block.get(begin..end)?;
    let begin = end - items.trim_start().len();
    Some(begin..begin + items.trim().len())
}

pub fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// The characters that are neither in strings nor in brackets, with their positions.
fn top_level_chars(code: &str) -> Vec<(usize, char)> {
    let (mut depth, mut quote, mut is_escaped) = (0usize, None, false);
    let mut found = Vec::new();
    for (at, c) in code.char_indices() {
        match (c, quote) {
            _ if is_escaped => is_escaped = false,
            ('\\', Some(_)) => is_escaped = true,
            (c, Some(open)) if c == open => quote = None,
            (_, Some(_)) => {}
            ('"' | '\'', None) => quote = Some(c),
            ('{' | '(' | '[', None) => depth += 1,
            ('}' | ')' | ']', None) => depth = depth.saturating_sub(1),
            _ if depth == 0 => found.push((at, c)),
            _ => {}
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::{Delimiters, map_blocks, with_tuple_parentheses};

    #[test]
    fn bare_tuples_get_parentheses() {
        for (text, expected) in [
            ("{% for a in 'x', \"y,\" if a -%}", "{% for a in ('x', \"y,\") if a -%}"),
            ("{%- set a, b = 1, 2 -%}", "{%- set a, b =( 1, 2) -%}"),
            (
                "{% for k, v in d.items() %}{% set x = f(a, b) %}",
                "{% for k, v in d.items() %}{% set x = f(a, b) %}",
            ),
            (
                "{% for a in [1, 2] if a in (1, 2) %}{% set x %}",
                "{% for a in [1, 2] if a in (1, 2) %}{% set x %}",
            ),
            (
                "{%- raw %}{% set a = 1, 2 %}{% endraw -%}{% set a = 1, 2 %}",
                "{%- raw %}{% set a = 1, 2 %}{% endraw -%}{% set a =( 1, 2) %}",
            ),
        ] {
            assert_eq!(map_blocks(text, Delimiters::default(), with_tuple_parentheses), expected);
        }
    }
}
