//! The values of literals, which minijinja reads with other escapes and limits than Python.

use mesoform_value::{BigInt, Error, Result, Value, stored, text};
use std::iter::Peekable;
use std::str::Chars;

/// Whether a stored string contains templates.
pub fn is_template(text: &str) -> bool {
    let has_tag =
        || text.split('{').skip(1).any(|rest| rest.starts_with(['%', '#'])) || text.contains("{{");
    !stored::is_tagged(text) && ((text.contains('{') && has_tag()) || text.starts_with("#jinja2:"))
}

/// A number, boolean or none.
pub fn scalar(source: &str) -> Result<Value> {
    let text = source.to_ascii_lowercase().replace('_', "");
    let integer =
        |digits: &str, radix| BigInt::parse_bytes(digits.as_bytes(), radix).map(Value::Int);
    let value = match text.split_at_checked(2) {
        _ if text == "none" => Some(Value::None),
        _ if text == "true" || text == "false" => Some(Value::Bool(text == "true")),
        Some(("0x", digits)) => integer(digits, 16),
        Some(("0o", digits)) => integer(digits, 8),
        Some(("0b", digits)) => integer(digits, 2),
        _ if text.ends_with('.') || source.contains("__") => None,
        _ => integer(&text, 10).or_else(|| text.parse().ok().map(Value::Float)),
    };
    value.ok_or_else(|| Error::failed(format!("syntax error: {source} is no number")))
}

/// One or more adjacent strings with their quotes.
pub fn string(source: &str, keeps_backslashes: bool) -> Result<String> {
    let (mut text, mut quote, mut chars) = (String::new(), None, source.chars().peekable());
    while let Some(c) = chars.next() {
        match (c, quote) {
            ('"' | '\'', None) => quote = Some(c),
            (_, None) => {}
            ('\\', _) if keeps_backslashes => text.extend([c].into_iter().chain(chars.next())),
            ('\\', _) => unescape(&mut chars, &mut text).ok_or_else(|| {
                Error::failed(
                    "syntax error: a string has an invalid escape; write a backslash as \\\\",
                )
            })?,
            _ if quote == Some(c) => quote = None,
            _ => text.push(c),
        }
    }
    Ok(text)
}

/// Appends the meaning of the characters after a backslash.
fn unescape(chars: &mut Peekable<Chars<'_>>, text: &mut String) -> Option<()> {
    let first = chars.next()?;
    let mut digit = |radix| chars.next_if(|c| c.is_digit(radix))?.to_digit(radix);
    let mut hexadecimal = |count| (0..count).try_fold(0, |code, _| Some(code * 16 + digit(16)?));
    let code = match first {
        '\n' => return Some(()),
        '\\' | '\'' | '"' => first.into(),
        'x' => hexadecimal(2)?,
        'u' => hexadecimal(4)?,
        'U' => hexadecimal(8)?,
        '0'..='7' => {
            (0..2).map_while(|_| digit(8)).fold(first.to_digit(8)?, |code, digit| code * 8 + digit)
        }
        // Names of characters are not built in. Before other letters, Jinja2 prints the letter's own escape.
        'N' | '\u{80}'.. => return None,
        _ => match "abtnvfr".find(first) {
            Some(at) => 7 + at as u32,
            None => {
                text.push('\\');
                first.into()
            }
        },
    };
    text.push(match code {
        0xdc80..=0xdcff => text::escape(code as u8),
        _ => char::from_u32(code)?,
    });
    Some(())
}
