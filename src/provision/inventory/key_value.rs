//! Helpers to parse `key=value` strings as Ansible does (`parse_kv` in `ansible.parsing.splitter`).

/// The position of the first `=` that is neither the first character nor escaped by a backslash.
pub fn find_equals_sign(word: &str) -> Option<usize> {
    let first = word.chars().next()?.len_utf8();
    let found = word.match_indices('=').map(|(at, _)| at);
    found.filter(|at| *at >= first).find(|at| !word[..*at].ends_with('\\'))
}

/// The text without the quotes around it.
pub fn unquote(text: &str) -> &str {
    let is_quoted = text.len() > 1
        && text.starts_with(['"', '\''])
        && text.chars().next() == text.chars().last()
        && !text[..text.len() - 1].ends_with('\\');
    if is_quoted { &text[1..text.len() - 1] } else { text }
}

/// Replaces the escapes that Ansible knows. Others, such as `\1`, `\s` and `\w`, stay as they are.
pub fn unescape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('\\') {
        out.push_str(&rest[..at]);
        rest = &rest[at..];
        let code = |digits: usize| {
            let hex =
                rest.get(2..2 + digits).filter(|hex| hex.bytes().all(|b| b.is_ascii_hexdigit()))?;
            char::from_u32(u32::from_str_radix(hex, 16).ok()?).map(|c| (c, 2 + digits))
        };
        let decoded = match rest[1..].chars().next() {
            Some('n') => Some(('\n', 2)),
            Some('t') => Some(('\t', 2)),
            Some('r') => Some(('\r', 2)),
            Some('a') => Some(('\u{7}', 2)),
            Some('b') => Some(('\u{8}', 2)),
            Some('f') => Some(('\u{c}', 2)),
            Some('v') => Some(('\u{b}', 2)),
            Some(c @ ('\\' | '\'' | '"')) => Some((c, 2)),
            Some('x') => code(2),
            Some('u') => code(4),
            Some('U') => code(8),
            _ => None,
        };
        let (c, length) = decoded.unwrap_or(('\\', 1));
        out.push(c);
        rest = &rest[length..];
    }
    out.push_str(rest);
    out
}

#[cfg(test)]
mod tests {
    use super::unescape;

    /// The expected values come from `parse_kv` of ansible-core 2.19.
    #[test]
    fn only_escapes_of_ansible_are_replaced() {
        for (text, wanted) in [
            (r"\1 \101 \0 \8", r"\1 \101 \0 \8"),
            (r"\x41\u00e4\U0001F600", "A\u{e4}\u{1f600}"),
            (r"a\nb\tc\d\w\\n", "a\nb\tc\\d\\w\\n"),
            (r"\x4 \u12 \ud800", r"\x4 \u12 \ud800"),
            (r"C:\Users\new", "C:\\Users\new"),
            (r"\'a\'", "'a'"),
            (r"\", r"\"),
            (r"\\1", r"\1"),
        ] {
            assert_eq!(unescape(text), wanted, "{text}");
        }
    }
}
