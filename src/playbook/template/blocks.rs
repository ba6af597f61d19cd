//! Blocks of templates: `{% … %}`.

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

/// Adds the parentheses that minijinja requires around a bare tuple, as in `for name in 'a', 'b'`.
pub fn with_brackets(block: &str) -> Option<String> {
    let statement = block.trim_start_matches(['-', '+']).trim_start();
    let is_loop = statement.starts_with("for ");
    if !is_loop && !statement.starts_with("set ") {
        return None;
    }
    let word = if is_loop { " in " } else { "=" };
    let begin = block.find(word)? + word.len();
    let value = &block[begin..];
    let top_level_chars = top_level_chars(value);
    let ends = |at: usize| [" if ", " recursive"].iter().any(|word| value[at..].starts_with(word));
    let end = top_level_chars.iter().map(|(at, _)| *at).find(|at| is_loop && ends(*at));
    let end = end.unwrap_or(value.trim_end_matches(['-', '+']).trim_end().len());
    let is_list = top_level_chars.iter().any(|(at, c)| *c == ',' && *at < end);
    is_list.then(|| format!("{}({}){}", &block[..begin], &value[..end], &value[end..]))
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
    use super::{Delimiters, map_blocks, with_brackets};

    #[test]
    fn lists_have_brackets() {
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
            assert_eq!(map_blocks(text, Delimiters::default(), with_brackets), expected);
        }
    }
}
