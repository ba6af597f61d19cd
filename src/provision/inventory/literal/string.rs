//! Parses string literals of Python.

use serde_json::Value;

/// Parses one or several adjacent strings at the start. Consumes nothing if there is none.
pub(super) fn parse(rest: &mut &str) -> Option<Value> {
    let before = *rest;
    let mut text = String::new();
    // Whether the strings are bytes literals. Python refuses to concatenate bytes and text.
    let mut all_are_bytes = None;
    while let Some((piece, is_bytes, after)) = parse_one_string(rest) {
        if *all_are_bytes.get_or_insert(is_bytes) != is_bytes {
            *rest = before;
            return None;
        }
        text.push_str(&piece);
        *rest = after.trim_start_matches([' ', '\t', '\x0c']);
    }
    all_are_bytes.map(|_| Value::String(text))
}

/// Parses one string. Returns its text, whether it has the prefix `b`, and the remaining input.
fn parse_one_string(text: &str) -> Option<(String, bool, &str)> {
    // At most two letters are before the quote.
    let quote_at = text.bytes().take(3).position(|byte| matches!(byte, b'\'' | b'"'))?;
    let (prefix, quoted) = text.split_at(quote_at);
    let (is_raw, is_bytes) = match prefix.to_ascii_lowercase().as_str() {
        "" | "u" => (false, false),
        "r" => (true, false),
        "b" => (false, true),
        "br" | "rb" => (true, true),
        _ => return None,
    };
    let quote = quoted.get(..3).filter(|q| matches!(*q, "'''" | "\"\"\"")).or(quoted.get(..1))?;
    let body = &quoted[quote.len()..];
    let end = closing_quote(body, quote)?;
    let inner = &body[..end];
    let text = if is_raw { inner.to_owned() } else { unescape(inner, is_bytes)? };
    if is_bytes && !inner.is_ascii() {
        return None;
    }
    Some((text, is_bytes, &body[end + quote.len()..]))
}

/// Position of the closing quote. A backslash escapes the next character.
fn closing_quote(body: &str, quote: &str) -> Option<usize> {
    let mut escaped = false;
    for (at, c) in body.char_indices() {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            _ if body[at..].starts_with(quote) => return Some(at),
            _ => {}
        }
    }
    None
}

/// Replaces escape sequences. Unknown ones stay as they are.
fn unescape(text: &str, is_bytes: bool) -> Option<String> {
    if !text.contains('\\') {
        return Some(text.to_owned());
    }
    let mut out = Vec::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('\\') {
        out.extend_from_slice(&rest.as_bytes()[..at]);
        rest = &rest[at + 1..];
        let c = rest.chars().next()?;
        rest = escape(c, &rest[c.len_utf8()..], is_bytes, &mut out)?;
    }
    out.extend_from_slice(rest.as_bytes());
    String::from_utf8(out).ok()
}

/// Decodes the escape sequence that starts with `c`, and returns the rest.
fn escape<'a>(c: char, rest: &'a str, is_bytes: bool, out: &mut Vec<u8>) -> Option<&'a str> {
    let simple = match c {
        '\\' | '\'' | '"' => c as u8,
        'a' => 7,
        'b' => 8,
        'f' => 12,
        'n' => b'\n',
        'r' => b'\r',
        't' => b'\t',
        'v' => 11,
        '0'..='7' => return octal(c, rest, is_bytes, out),
        'x' => return hexadecimal(rest, 2, is_bytes, out),
        'u' if !is_bytes => return hexadecimal(rest, 4, false, out),
        'U' if !is_bytes => return hexadecimal(rest, 8, false, out),
        // Names of characters, such as `\N{EM DASH}`, are not supported. The value remains as it is written.
        'N' if !is_bytes => return None,
        other => {
            out.push(b'\\');
            push(other, out);
            return Some(rest);
        }
    };
    out.push(simple);
    Some(rest)
}

fn octal<'a>(first: char, rest: &'a str, is_bytes: bool, out: &mut Vec<u8>) -> Option<&'a str> {
    let more = rest.bytes().take(2).take_while(|b| (b'0'..=b'7').contains(b)).count();
    let number = u32::from_str_radix(&format!("{first}{}", &rest[..more]), 8).ok()?;
    push_code(number, is_bytes, out)?;
    Some(&rest[more..])
}

fn hexadecimal<'a>(
    rest: &'a str,
    digits: usize,
    is_bytes: bool,
    out: &mut Vec<u8>,
) -> Option<&'a str> {
    let hex = rest.get(..digits).filter(|hex| hex.bytes().all(|b| b.is_ascii_hexdigit()))?;
    push_code(u32::from_str_radix(hex, 16).ok()?, is_bytes, out)?;
    Some(&rest[digits..])
}

/// Appends `number` as a byte or as a Unicode code point.
fn push_code(number: u32, is_bytes: bool, out: &mut Vec<u8>) -> Option<()> {
    match is_bytes {
        true => out.push((number & 0xff) as u8),
        false => push(char::from_u32(number)?, out),
    }
    Some(())
}

fn push(c: char, out: &mut Vec<u8>) {
    out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
}
