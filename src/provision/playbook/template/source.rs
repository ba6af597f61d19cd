//! Finds the templates in conditions.

use crate::words::quote_after;

/// The expression in a string that consists of a single `{{ … }}`. `None` for other strings.
pub fn single_expression(text: &str) -> Option<&str> {
    let inner = text.strip_prefix("{{")?;
    let end = end_of_expression(inner)?;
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
        let end = end_of_expression(inner)?;
        let expression = strip_whitespace_control(&inner[..end]);
        parts.push(Part::Code(code));
        parts.push(Part::Template { expression, is_in_quotes: quote.is_some() });
        rest = &inner[end + 2..];
    }
    parts.push(Part::Code(rest));
    Some(parts)
}

/// The position of the `}}` that closes an expression. Strings and mappings before it can contain
/// the same characters.
fn end_of_expression(text: &str) -> Option<usize> {
    let (mut depth, mut quote, mut is_escaped) = (0usize, None, false);
    for (at, c) in text.char_indices() {
        match (c, quote) {
            _ if is_escaped => is_escaped = false,
            ('\\', Some(_)) => is_escaped = true,
            (c, Some(open)) if c == open => quote = None,
            (_, Some(_)) => {}
            ('"' | '\'', None) => quote = Some(c),
            (_, None) if depth == 0 && text[at..].starts_with("}}") => return Some(at),
            ('{' | '(' | '[', None) => depth += 1,
            ('}' | ')' | ']', None) => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::{Part, single_expression, split_at_templates};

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
