//! Chooses the quoting style of a YAML string, as PyYAML does.

use mesoform_yaml::is_plain_string;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quotes {
    None,
    Single,
    /// The only style that allows escape sequences.
    Double,
}

impl Quotes {
    /// `is_in_flow`: the text is in a flow-style collection.
    pub fn of(text: &str, is_in_flow: bool) -> Self {
        let chars: Vec<char> = text.chars().collect();
        let has_breaks = chars.contains(&'\n');
        let is_pair = |a: char, b: char| chars.windows(2).any(|pair| pair == [a, b]);
        let is_escaped = |c: &char| *c != '\n' && !is_printable(*c);
        // Without escapes, blanks beside a line break would be lost.
        let has_blanks_at_breaks = is_pair(' ', '\n') || is_pair('\n', ' ');
        if chars.iter().any(is_escaped) || has_blanks_at_breaks {
            return Self::Double;
        }
        let has_outer_blanks = text.starts_with([' ', '\n']) || text.ends_with([' ', '\n']);
        match has_breaks
            || has_outer_blanks
            || has_indicators(&chars, is_in_flow)
            || !is_read_as_text(text)
        {
            true => Self::Single,
            false => Self::None,
        }
    }
}

/// Whether a double-quoted text can have the character without an escape.
pub fn is_printable(c: char) -> bool {
    matches!(c, ' '..='~' | '\u{a0}'..='\u{d7ff}' | '\u{e000}'..='\u{fffd}')
        && !matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}')
}

/// Whether a string has YAML indicator characters. Without quotes, a parser would end the string
/// early, or read it as a list, a comment and so on.
fn has_indicators(chars: &[char], is_in_flow: bool) -> bool {
    let is_blank = |c: Option<&char>| c.is_none_or(|c| matches!(c, ' ' | '\n'));
    let is_indicator = |(at, c): (usize, &char)| {
        let is_before_blank = is_blank(chars.get(at + 1));
        match c {
            '?' if at == 0 => is_in_flow || is_before_blank,
            '-' if at == 0 => is_before_blank,
            '#' | ',' | '[' | ']' | '{' | '}' | '&' | '*' | '!' | '|' | '>' | '\'' | '"' | '%'
            | '@' | '`'
                if at == 0 =>
            {
                true
            }
            ',' | '?' | '[' | ']' | '{' | '}' => is_in_flow,
            ':' => is_in_flow || is_before_blank,
            '#' => is_blank(chars.get(at - 1)),
            _ => false,
        }
    };
    chars.starts_with(&['-'; 3])
        || chars.starts_with(&['.'; 3])
        || chars.iter().enumerate().any(is_indicator)
}

/// Whether the unquoted text is parsed as a string, and not as a number, boolean or timestamp.
fn is_read_as_text(text: &str) -> bool {
    is_plain_string(text) && !matches!(text, "" | "=" | "<<") && !is_time(text)
}

/// Whether the text is a date, or a date with a time.
fn is_time(text: &str) -> bool {
    let shape: String = text.chars().map(|c| if c.is_ascii_digit() { '0' } else { c }).collect();
    if shape == "0000-00-00" {
        return true;
    }
    let Some((date, time)) = shape.split_once(['T', 't', ' ']) else { return false };
    let time = time.trim_start();
    let zone = time.strip_prefix("00:00:00").or_else(|| time.strip_prefix("0:00:00"));
    matches!(date, "0000-00-00" | "0000-0-00" | "0000-00-0" | "0000-0-0")
        && zone.is_some_and(|zone| zone.chars().all(|c| " .+-0:Z".contains(c)))
}
