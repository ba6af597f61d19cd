//! Rewrites code that minijinja reads differently from Jinja2 with Ansible and Python.

use super::blocks::{Delimiters, is_word, raw_length};
use super::plugins::is_built_in;
use super::source::end_of_expression;
use crate::python::PluginKind;

/// Collections whose filters and tests mesoform provides under their short names.
const COLLECTIONS: &[&str] = &[
    "ansible.builtin.",
    "ansible.legacy.",
    "ansible.netcommon.",
    "ansible.utils.",
    "community.general.",
];

/// Jinja2 keywords, which are not variable names.
pub const KEYWORDS: &[&str] = &["and", "elif", "else", "if", "in", "is", "not", "or"];

/// The name of a filter, test or lookup without its collection.
pub fn short_name(name: &str) -> &str {
    COLLECTIONS.iter().find_map(|collection| name.strip_prefix(collection)).unwrap_or(name)
}

/// Rewrites an expression without braces.
pub fn expression(source: &str) -> String {
    if needs_changes(source) { rewrite_code(source) } else { source.to_owned() }
}

/// Rewrites the code in a string with templates.
pub fn template(source: &str, delimiters: Delimiters<'_>) -> String {
    if needs_changes(source) {
        // A `+` at the start controls whitespace.
        map_code(source, delimiters, |code| match code.strip_prefix('+') {
            Some(code) => format!("+{}", rewrite_code(code)),
            None => rewrite_code(code),
        })
    } else {
        source.to_owned()
    }
}

/// Replaces the code in a string with templates by the result of `change`.
pub fn map_code(
    source: &str,
    delimiters: Delimiters<'_>,
    change: impl Fn(&str) -> String,
) -> String {
    let Delimiters { block, variable, comment } = delimiters;
    let mut out = String::with_capacity(source.len());
    let mut rest = source;
    while let Some(at) = [variable[0], block[0]].iter().filter_map(|open| rest.find(open)).min() {
        // Copy template comments unchanged.
        if let Some(begin) = rest.find(comment[0]).filter(|begin| *begin < at) {
            let end = rest[begin..].find(comment[1]);
            let end = end.map_or(rest.len(), |end| begin + end + comment[1].len());
            out.push_str(&rest[..end]);
            rest = &rest[end..];
            continue;
        }
        let is_variable = rest[at..].starts_with(variable[0]);
        let [open, close] = if is_variable { variable } else { block };
        let (before, inner) = rest.split_at(at + open.len());
        // `}}` can also be in strings, and at the end of mappings.
        let end = match is_variable {
            true => end_of_expression(inner, close),
            false => inner.find(close),
        };
        let Some(end) = end else { break };
        let (code, after) = (&inner[..end], &inner[end + close.len()..]);
        let raw = if is_variable { 0 } else { raw_length(code, after, delimiters) };
        let (raw, after) = after.split_at(raw);
        out.extend([before, &change(code), close, raw]);
        rest = after;
    }
    out.push_str(rest);
    out
}

fn needs_changes(source: &str) -> bool {
    let has = |names: &[&str]| names.iter().any(|name| source.contains(name));
    has(&["default", "defined"])
        || has_short_default(source)
        || has(COLLECTIONS)
        || has_format(source)
        || source.contains('+')
}

/// Whether the code uses `d`, the alias of the filter `default`.
fn has_short_default(source: &str) -> bool {
    let filters = source.split('|').skip(1).map(str::trim_start);
    filters.filter_map(|filter| filter.strip_prefix('d')).any(|rest| !rest.starts_with(is_word))
}

/// Removes collection prefixes from filters and tests, and replaces Python's `'…' % …`. In
/// expressions such as `a.b | default(1)` and `a.b is defined`, also allows `a` to be undefined.
fn rewrite_code(source: &str) -> String {
    let mut out = String::with_capacity(source.len());
    let mut rest = source;
    let mut before = ' ';
    while let Some(c) = rest.chars().next() {
        if matches!(c, '"' | '\'') {
            let (string, after) = rest.split_at(string_end(rest));
            (rest, before) = (after, c);
            match format_arguments(rest) {
                Some((arguments, end)) => {
                    out.push_str(&format!("({string}|format({}))", rewrite_code(arguments)));
                    rest = &rest[end..];
                }
                None => out.push_str(string),
            }
            continue;
        }
        if c == '+' && is_operand_next(&out) && !rest[1..].is_empty() {
            // minijinja has no unary plus.
            rest = &rest[1..];
            continue;
        }
        let starts_name = (c.is_alphabetic() || c == '_') && !is_word(before) && before != '.';
        let collection = COLLECTIONS.iter().find(|name| starts_name && rest.starts_with(**name));
        // Python needs the collection to find a plugin.
        let is_known = |collection: &&&str| {
            let kind =
                if out.trim_end().ends_with('|') { PluginKind::Filter } else { PluginKind::Test };
            let name = rest[collection.len()..].split(|c| !is_word(c)).next().unwrap_or_default();
            **collection == "ansible.builtin." || is_built_in(kind, name)
        };
        if let Some(name) = collection.filter(|_| is_filter_or_test_next(&out)).filter(is_known) {
            rest = &rest[name.len()..];
            continue;
        }
        // Only a grouping parenthesis starts an access chain. Other brackets belong to a call, or
        // to a value that is not rewritten.
        let is_group = c == '(' && !is_word(before) && !matches!(before, ')' | ']');
        if starts_name || is_group {
            let chain_parts = chain_parts(rest);
            let end: usize = chain_parts.iter().map(|part| part.len()).sum();
            if chain_parts.len() > 1
                && !KEYWORDS.contains(&chain_parts[0])
                && next_accepts_undefined(&rest[end..])
            {
                out.push_str(&with_optional_parents(&chain_parts));
                before = rest[..end].chars().last().unwrap_or(' ');
                rest = &rest[end..];
                continue;
            }
        }
        out.push(c);
        before = c;
        rest = &rest[c.len_utf8()..];
    }
    out
}

/// Whether a string is followed by Python's operator `%`, and not by the end of a block.
fn has_format(source: &str) -> bool {
    source.match_indices('%').any(|(at, _)| {
        source[..at].trim_end().ends_with(['"', '\'']) && !source[at + 1..].starts_with('}')
    })
}

/// Given the code after the string in `'%s-%s' % (a, b)`, returns the arguments and their end offset.
fn format_arguments(rest: &str) -> Option<(&str, usize)> {
    let operand = rest.trim_start().strip_prefix('%').filter(|rest| !rest.starts_with('}'))?;
    let operand = operand.trim_start();
    let begin = rest.len() - operand.len();
    let chain_length = |text| chain_parts(text).iter().map(|part| part.len()).sum::<usize>();
    let mut length = chain_length(operand);
    // Filters bind more tightly than `%`.
    while let Some(filter) = operand[length..].trim_start().strip_prefix('|').map(str::trim_start) {
        length = operand.len() - filter.len() + chain_length(filter);
    }
    let operand = &operand[..length];
    let end = begin + operand.len();
    let is_tuple = operand.starts_with('(') && group_end(operand) == operand.len();
    let arguments = if is_tuple { &operand[1..operand.len() - 1] } else { operand };
    (!operand.is_empty()).then_some((arguments, end))
}

/// Splits the access chain at the start of the text. `a.b['c'](d)` has the parts `a`, `.b`, `['c']` and `(d)`.
fn chain_parts(text: &str) -> Vec<&str> {
    let word = |text: &str| text.find(|c| !is_word(c)).unwrap_or(text.len());
    let mut end = match text.chars().next() {
        Some('"' | '\'') => string_end(text),
        Some('(' | '[' | '{') => group_end(text),
        _ => word(text),
    };
    let mut chain_parts = vec![&text[..end]];
    loop {
        let rest = &text[end..];
        let length = match rest.strip_prefix(['(', '[']) {
            Some(_) => group_end(rest),
            None => {
                // An attribute can be on the next line.
                let attribute = rest.trim_start().strip_prefix('.');
                match attribute.map(|name| (name, word(name))) {
                    Some((name, length)) if length > 0 => rest.len() - name.len() + length,
                    _ => return chain_parts,
                }
            }
        };
        chain_parts.push(&rest[..length]);
        end += length;
    }
}

/// Rewrites an access chain so that undefined parents default to `{}`, except for the receivers of method calls.
fn with_optional_parents(chain_parts: &[&str]) -> String {
    let mut value = String::new();
    for (at, part) in chain_parts.iter().enumerate() {
        let is_method = chain_parts.get(at + 1).is_some_and(|next| next.starts_with('('));
        if at > 0 && !is_method && !part.starts_with('(') {
            value = format!("({value}|default({{}}))");
        }
        let is_closed = part.len() > 1 && part.ends_with([')', ']', '}']);
        match part.starts_with(['(', '[', '{']) && is_closed {
            true => {
                let last = part.len() - 1;
                value.extend([&part[..1], &rewrite_code(&part[1..last]), &part[last..]]);
            }
            false => value.push_str(part),
        }
    }
    value
}

/// The end offset of the bracketed group at the start of the text.
pub fn group_end(text: &str) -> usize {
    let (mut depth, mut at) = (0usize, 0);
    while let Some(c) = text[at..].chars().next() {
        match c {
            '"' | '\'' => {
                at += string_end(&text[at..]);
                continue;
            }
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' if depth == 1 => return at + 1,
            ')' | ']' | '}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        at += c.len_utf8();
    }
    text.len()
}

/// Whether a value follows this code, and not an operator.
fn is_operand_next(before: &str) -> bool {
    let before = before.trim_end();
    let (start, word) = before.split_at(before.trim_end_matches(is_word).len());
    // An attribute can have the name of a keyword.
    (KEYWORDS.contains(&word) && !start.ends_with('.'))
        || before.chars().last().is_none_or(|c| "([{,:=<>+-*/%~".contains(c))
}

/// Whether the name of a filter or test follows this code.
fn is_filter_or_test_next(before: &str) -> bool {
    let is_test = |before: &str| {
        before.trim_end().strip_suffix("is").is_some_and(|before| !before.ends_with(is_word))
    };
    let before = before.trim_end();
    before.ends_with('|') || is_test(before) || before.strip_suffix("not").is_some_and(is_test)
}

/// The end offset of the string literal at the start of the text.
pub fn string_end(text: &str) -> usize {
    let open = text.chars().next().unwrap_or('"');
    let mut is_escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        match c {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            c if c == open => return at + 1,
            _ => {}
        }
    }
    text.len()
}

/// Whether a filter or test follows that accepts undefined values.
fn next_accepts_undefined(rest: &str) -> bool {
    let rest = rest.trim_start();
    let is_word_end = |text: &str| !text.starts_with(is_word);
    if let Some(filter) = rest.strip_prefix('|') {
        let filter = filter.trim_start();
        return ["default", "d"]
            .iter()
            .filter_map(|name| filter.strip_prefix(name))
            .any(is_word_end);
    }
    let Some(test) = rest.strip_prefix("is").filter(|test| test.starts_with(char::is_whitespace))
    else {
        return false;
    };
    let test = test.trim_start();
    let test =
        test.strip_prefix("not").filter(|t| t.starts_with(char::is_whitespace)).unwrap_or(test);
    let test = test.trim_start();
    ["defined", "undefined"].iter().filter_map(|name| test.strip_prefix(name)).any(is_word_end)
}

#[cfg(test)]
mod tests {
    use super::{Delimiters, expression};

    fn template(text: &str) -> String {
        super::template(text, Delimiters::default())
    }

    #[test]
    fn filters_may_have_their_collection() {
        let text = "{{ a | ansible.builtin.to_json | f('x | ansible.utils.y') }} {{ ansible.builtin.z is not ansible.builtin.match('a') }}";
        let expected = "{{ a | to_json | f('x | ansible.utils.y') }} {{ ansible.builtin.z is not match('a') }}";
        assert_eq!(template(text), expected);
    }

    #[test]
    fn parents_of_optional_values_may_be_missing() {
        assert_eq!(expression("a.b | default(1)"), "(a|default({})).b | default(1)");
        assert_eq!(
            expression("a.b['c'].0 is not defined"),
            "(((a|default({})).b|default({}))['c']|default({})).0 is not defined"
        );
        for same in [
            "a | default(b.c)",
            "a.b",
            "a.b == 1 and c is defined",
            "'a.b | default' | default",
            "a.b() | d(1)",
            "a | first(b.c) | d(1)",
            "a.b in(c) | default(1)",
        ] {
            assert_eq!(expression(same), same);
        }
        let text = "a.b is defined {{ a.b is defined }} {# {{ a.b is defined }} #}";
        assert_eq!(
            template(text),
            "a.b is defined {{ (a|default({})).b is defined }} {# {{ a.b is defined }} #}"
        );
    }

    /// In Ansible, `d` and `is defined` accept an undefined parent in each of these spellings.
    #[test]
    fn parents_of_optional_values_may_be_any_code() {
        for (code, expected) in [
            ("a.b | d", "(a|default({})).b | d"),
            ("a.b |  d('x')", "(a|default({})).b |  d('x')"),
            ("a.b\n|\n\td", "(a|default({})).b\n|\n\td"),
            ("a.b\nis\tnot  defined", "(a|default({})).b\nis\tnot  defined"),
            ("a\n  .b | d", "(a|default({}))\n  .b | d"),
            ("a[ 'b' ] | d", "(a|default({}))[ 'b' ] | d"),
            ("a[b ~ 'c'].d | d", "((a|default({}))[b ~ 'c']|default({})).d | d"),
            ("a[b.c | d].e | d", "((a|default({}))[(b|default({})).c | d]|default({})).e | d"),
            ("(a | first).b | d", "((a | first)|default({})).b | d"),
            ("a.get('b').c | d", "(a.get('b')|default({})).c | d"),
        ] {
            assert_eq!(expression(code), expected);
        }
        let text = "{{ a | ansible.builtin.b }}{% if c\nis  not\tansible.builtin.d %}";
        assert_eq!(template(text), "{{ a | b }}{% if c\nis  not\td %}");
    }

    #[test]
    fn only_code_changes() {
        let raw = "{% raw %}{{ a.b is defined }} {{ '{% endraw %}";
        let text = format!("{raw}{{{{ a.b is defined }}}}");
        let expected = format!("{raw}{{{{ (a|default({{}})).b is defined }}}}");
        assert_eq!(template(&text), expected);
        let delimiters = Delimiters { variable: ["[[", "]]"], ..Delimiters::default() };
        let text = "{{ a.b is defined }} [[ a['b'] is defined ]]";
        let expected = "{{ a.b is defined }} [[ (a|default({}))['b'] is defined ]]";
        assert_eq!(super::template(text, delimiters), expected);
    }

    #[test]
    fn strings_are_formatted_as_in_python() {
        for (code, expected) in [
            ("'a%s' % b.c", "('a%s'|format(b.c))"),
            ("'%s-%02d' % (a, b[1]) ~ 'x'", "('%s-%02d'|format(a, b[1])) ~ 'x'"),
            ("\"%s\" % f('x)', 1) | lower", "(\"%s\"|format(f('x)', 1) | lower))"),
            ("n % 2 == 0", "n % 2 == 0"),
        ] {
            assert_eq!(expression(code), expected);
        }
        let text = "{% if a == 'b' %}{{ '%d%%' % c }}{% endif %}";
        assert_eq!(template(text), "{% if a == 'b' %}{{ ('%d%%'|format(c)) }}{% endif %}");
    }
}
