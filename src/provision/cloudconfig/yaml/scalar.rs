//! Decides which strings need quotes, and which can be block scalars.

/// Formats a string on one line, with double quotes if any parser could misread it.
pub(super) fn scalar(text: &str) -> String {
    if is_plain(text) { text.to_owned() } else { quoted(text) }
}

/// Whether the text has only letters, digits and some punctuation, does not begin like a number or date, and is no
/// special word.
fn is_plain(text: &str) -> bool {
    let has_safe_start = text
        .starts_with(|c: char| c.is_ascii_alphabetic() || matches!(c, '/' | '_'))
        || is_option(text);
    let is_safe_char = |c: char| c.is_ascii_alphanumeric() || "/._-+=@".contains(c);
    has_safe_start && text.chars().all(is_safe_char) && !is_special_word(text)
}

/// `-d` or `--no-block`: a dash before a letter does not start a list.
fn is_option(text: &str) -> bool {
    let name = text.trim_start_matches('-');
    let dashes = text.len() - name.len();
    (1..=2).contains(&dashes) && name.starts_with(|c: char| c.is_ascii_alphabetic())
}

/// Words for booleans, null or special numbers in YAML 1.1 or 1.2.
fn is_special_word(text: &str) -> bool {
    const WORDS: [&str; 10] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null", "nan"];
    let lower = text.to_ascii_lowercase();
    // The suffix check covers `inf` and `-inf`. Quoting other words with this suffix is harmless.
    WORDS.contains(&lower.as_str()) || lower.ends_with("inf")
}

/// Quotes like JSON, and escapes all characters that YAML does not allow.
fn quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\t' => out.push_str("\\t"),
            c if !is_printable(c) => escape(c, &mut out),
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

fn escape(c: char, out: &mut String) {
    let code = u32::from(c);
    out.push_str(&match code {
        0..=0xff => format!("\\x{code:02x}"),
        0x100..=0xffff => format!("\\u{code:04x}"),
        _ => format!("\\U{code:08x}"),
    });
}

/// Printable characters in YAML, except those that some parsers treat as line breaks.
fn is_printable(c: char) -> bool {
    matches!(c, ' '..='~' | '\u{a0}'..='\u{2027}' | '\u{202a}'..='\u{d7ff}' | '\u{e000}'..='\u{fefe}'
        | '\u{ff00}'..='\u{fffd}' | '\u{10000}'..)
}

/// Formats a multi-line string as a block scalar below its key at nesting level `depth`. Returns
/// `None` if a block cannot represent it.
pub(super) fn block(text: &str, depth: usize) -> Option<String> {
    let body = text.trim_end_matches('\n');
    let fits = |c: char| matches!(c, '\n' | '\t') || is_printable(c);
    // Leading spaces in the first line would change the indentation of the block.
    let has_safe_start = |c: char| !matches!(c, ' ' | '\t' | '\n');
    if !text.contains('\n') || !body.starts_with(has_safe_start) || !text.chars().all(fits) {
        return None;
    }
    let indicator = match text.len() - body.len() {
        0 => "|-",
        1 => "|",
        _ => "|+",
    };
    let mut out = format!("{indicator}\n");
    for line in text.strip_suffix('\n').unwrap_or(text).split('\n') {
        if !line.is_empty() {
            out.extend(std::iter::repeat_n("  ", depth));
        }
        out.push_str(line);
        out.push('\n');
    }
    Some(out)
}
