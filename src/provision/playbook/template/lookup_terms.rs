//! Templates in the strings that a lookup is called with: `lookup('file', '{{ folder }}/key')`. Ansible renders them.
//! Apply this only to text of the playbook, and never to code that has text of a host in its strings.

use super::blocks::is_word;
use super::rewrite::{group_end, string_end};
use super::source::{Part, single_expression, split_at_templates};

/// Rewrites such strings to expressions: `('' ~ (folder) ~ '/key')`.
pub fn rewrite(code: &str) -> String {
    if !code.contains("{{") {
        return code.to_owned();
    }
    let (mut out, mut at, mut end_of_call) = (String::new(), 0, 0);
    while let Some(c) = code[at..].chars().next() {
        let rest = &code[at..];
        let token = &rest[..if matches!(c, '"' | '\'') { string_end(rest) } else { c.len_utf8() }];
        if c == '(' && ends_with_lookup(&code[..at]) {
            end_of_call = end_of_call.max(at + group_end(rest));
        }
        let expression = (at < end_of_call).then(|| as_expression(token, c)).flatten();
        out.push_str(expression.as_deref().unwrap_or(token));
        at += token.len();
    }
    out
}

fn ends_with_lookup(code: &str) -> bool {
    matches!(code.trim_end().rsplit(|c| !is_word(c)).next(), Some("lookup" | "query" | "q"))
}

/// `None` unless the token is a string with templates.
fn as_expression(token: &str, quote: char) -> Option<String> {
    let text = token.strip_prefix(quote)?.strip_suffix(quote).filter(|text| text.contains("{{"))?;
    if let Some(expression) = single_expression(text) {
        return Some(format!("({expression})"));
    }
    let operands = split_at_templates(text)?.into_iter().map(|part| match part {
        Part::Code(text) => format!("{quote}{text}{quote}"),
        Part::Template { expression, .. } => format!("({expression})"),
    });
    Some(format!("({})", operands.collect::<Vec<_>>().join(" ~ ")))
}

#[cfg(test)]
mod tests {
    use super::rewrite;

    #[test]
    fn only_strings_in_calls_of_lookups_change() {
        assert_eq!(
            rewrite("q('a', ['{{ b }}', \"é{{ c }}\"]) + ['{{ d }}']"),
            "q('a', [(b), (\"é\" ~ (c) ~ \"\")]) + ['{{ d }}']"
        );
        for same in
            ["seq('{{ a }}')", "'lookup(' ~ '{{ a }}'", "lookup('a', '{{')", "lookup('{{ a }}"]
        {
            assert_eq!(rewrite(same), same);
        }
    }
}
