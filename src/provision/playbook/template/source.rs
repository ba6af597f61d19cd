//! Finds expressions in templates, and prepares templates for minijinja.

use super::blocks::{
    Delimiters, map_blocks, raw_length, with_known_length, with_tuple_parentheses, without_colon,
};
use super::filters::REQUIRE;
use super::{lookup_terms, macros, mutable, rewrite, subtraction};
use crate::words::quote_after;

/// Rewrites what minijinja reads differently from Jinja2 with Ansible: in-place mutation of lists
/// and dicts (`mutable`), trailing colons, tuples without parentheses and the lengths of loops
/// (`blocks`), collection-qualified names, Python's `%` and attribute access on undefined values
/// (`rewrite`), includes in macros (`macros`), templates in strings (`lookup_terms`), and datetime subtraction (`subtraction`).
pub fn prepared(text: &str, delimiters: Delimiters<'_>) -> String {
    let has_lookups = ["lookup", "query", "q("].iter().any(|name| text.contains(name));
    let with_terms =
        has_lookups.then(|| rewrite::map_code(text, delimiters, lookup_terms::rewrite));
    let text = with_terms.as_deref().unwrap_or(text);
    let text = match text.contains(delimiters.block[0]) {
        true => {
            let text = mutable::rewritten(text, delimiters);
            let text = macros::with_names_for_includes(&text, delimiters);
            let text = map_blocks(&text, delimiters, without_colon);
            let text = map_blocks(&text, delimiters, with_tuple_parentheses);
            rewrite::template(&map_blocks(&text, delimiters, with_known_length), delimiters)
        }
        false => rewrite::template(text, delimiters),
    };
    subtraction::rewrite_template(text, delimiters)
}

/// Like [`prepared`], for an expression without its braces.
pub fn prepared_code(code: &str) -> String {
    let code = subtraction::rewrite_expression(rewrite::expression(code));
    if code.contains('|') { format!("({code})|{REQUIRE}") } else { code }
}

/// The template without its last line break, which Jinja2 drops. [`with_last_newlines`] adds it again.
pub fn without_last_newline(template: &str) -> &str {
    template.strip_suffix('\n').unwrap_or(template)
}

/// A rendered text with at least as many line breaks at its end as its template, as in Ansible.
pub fn with_last_newlines(rendered: &str, template: &str) -> String {
    let count = |text: &str| text.len() - text.trim_end_matches('\n').len();
    let missing = count(template).saturating_sub(count(rendered));
    format!("{rendered}{}", "\n".repeat(missing))
}

/// The expression in a string that consists of a single `{{ … }}`. `None` for other strings.
pub fn single_expression(text: &str) -> Option<&str> {
    let inner = text.strip_prefix("{{")?;
    let end = end_of_expression(inner, "}}")?;
    if end + 2 != inner.len() {
        return None;
    }
    Some(strip_whitespace_control(&inner[..end]))
}

/// Strips the whitespace control characters, as in `{{-` and `-}}`.
fn strip_whitespace_control(code: &str) -> &str {
    let code = code.strip_prefix(['-', '+']).unwrap_or(code);
    code.strip_suffix(['-', '+']).unwrap_or(code).trim()
}

/// A part of an expression that has templates in it: `'{{ a }}' == b`.
#[derive(Debug, PartialEq, Eq)]
pub enum Part<'a> {
    Code(&'a str),
    Template { expression: &'a str, is_in_quotes: bool },
}

/// Splits an expression at its templates. `None` if it has blocks or comments.
pub fn split_at_templates(text: &str) -> Option<Vec<Part<'_>>> {
    if text.contains("{%") || text.contains("{#") {
        return None;
    }
    let (mut parts, mut quote, mut rest) = (Vec::new(), None, text);
    while let Some((code, inner)) = rest.split_once("{{") {
        quote = quote_after(code, quote);
        let end = end_of_expression(inner, "}}")?;
        let expression = strip_whitespace_control(&inner[..end]);
        parts.push(Part::Code(code));
        parts.push(Part::Template { expression, is_in_quotes: quote.is_some() });
        rest = &inner[end + 2..];
    }
    parts.push(Part::Code(rest));
    Some(parts)
}

/// The position of the delimiter that closes an expression, such as `}}`. Strings and mappings before it can contain
/// the same characters.
pub(super) fn end_of_expression(text: &str, close: &str) -> Option<usize> {
    let (mut depth, mut quote, mut is_escaped) = (0usize, None, false);
    for (at, c) in text.char_indices() {
        match (c, quote) {
            _ if is_escaped => is_escaped = false,
            ('\\', Some(_)) => is_escaped = true,
            (c, Some(open)) if c == open => quote = None,
            (_, Some(_)) => {}
            ('"' | '\'', None) => quote = Some(c),
            (_, None) if depth == 0 && text[at..].starts_with(close) => return Some(at),
            ('{' | '(' | '[', None) => depth += 1,
            ('}' | ')' | ']', None) => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    None
}

/// Doubles the backslashes of string literals in `{{ … }}`, so that playbooks can write `'\1'` for
/// a backslash and a digit. As in Ansible, `{% … %}` blocks stay as they are.
pub fn double_backslashes(source: &str) -> String {
    if !source.contains('\\') {
        return source.to_owned();
    }
    let mut out = String::with_capacity(source.len() + 8);
    let mut rest = source;
    while let Some(at) = ["{{", "{%", "{#"].iter().filter_map(|open| rest.find(open)).min() {
        let (open, inner) = rest[at..].split_at(2);
        let end = match open {
            "{{" => end_of_expression(inner, "}}"),
            "{%" => inner.find("%}"),
            _ => inner.find("#}"),
        };
        let Some(end) = end else { break };
        out.push_str(&rest[..at + 2]);
        let (code, after) = inner.split_at(end);
        let raw = match open {
            "{%" => raw_length(code, &after[2..], Delimiters::default()),
            _ => 0,
        };
        out.push_str(&if open == "{{" {
            double_backslashes_in_code(code)
        } else {
            code.to_owned()
        });
        let (unchanged, after) = after.split_at(2 + raw);
        out.push_str(unchanged);
        rest = after;
    }
    out.push_str(rest);
    out
}

/// Like [`double_backslashes`], for an expression without its braces.
pub fn double_backslashes_in_code(code: &str) -> String {
    let (mut out, mut quote) = (String::with_capacity(code.len() + 8), None);
    let mut chars = code.chars();
    while let Some(c) = chars.next() {
        out.push(c);
        match (c, quote) {
            ('\\', Some(open)) => {
                out.push('\\');
                match chars.next() {
                    // An escaped quote does not end the string.
                    Some(next) if next == open => out.extend(['\\', next]),
                    Some('\\') => out.push_str("\\\\"),
                    Some(next) => out.push(next),
                    None => {}
                }
            }
            (c, Some(open)) if c == open => quote = None,
            ('"' | '\'', None) => quote = Some(c),
            _ => {}
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::{Part, double_backslashes, single_expression, split_at_templates};

    #[test]
    fn strings_of_expressions_keep_their_backslashes() {
        let text = r"\1 {{ a | f('\1', 'it\'s') }} {% if '\1' %}{% raw %}{{ '\1' }}{% endraw %}";
        let expected =
            r"\1 {{ a | f('\\1', 'it\\\'s') }} {% if '\1' %}{% raw %}{{ '\1' }}{% endraw %}";
        assert_eq!(double_backslashes(text), expected);
    }

    #[test]
    fn texts_with_a_single_expression_are_recognised() {
        assert_eq!(single_expression("{{ a.b }}"), Some("a.b"));
        assert_eq!(single_expression("{{- {'a': {}} -}}"), Some("{'a': {}}"));
        assert_eq!(single_expression("{{ '}}' }}"), Some("'}}'"));
        for text in ["{{ a }} ", " {{ a }}", "{{ a }}{{ b }}", "a", "{{ a"] {
            assert_eq!(single_expression(text), None, "{text}");
        }
    }

    #[test]
    fn templates_in_conditions_are_found() {
        let template = |expression, is_in_quotes| Part::Template { expression, is_in_quotes };
        let parts = vec![
            Part::Code("'"),
            template("a", true),
            Part::Code("' == "),
            template("b.c", false),
            Part::Code(""),
        ];
        assert_eq!(split_at_templates("'{{ a }}' == {{ b.c }}"), Some(parts));
        assert_eq!(split_at_templates("{% if a %}b{% endif %}"), None);
        assert_eq!(split_at_templates("'{{ a"), None);
    }
}
