//! Strings with bytes that are not UTF-8, such as the content of a Latin-1 file or of a key.
//!
//! Python holds each such byte as a lone surrogate (`surrogateescape`). A Rust string cannot, so the last 128 code points of
//! Unicode take their place. Use these functions wherever bytes become a string, or a string becomes bytes.

use std::borrow::Cow;

/// The first reserved code point. The byte `b` is the code point `RESERVED + b`.
pub(crate) const RESERVED: char = '\u{10ff00}';
/// The first byte of each reserved code point in UTF-8.
const RESERVED_START: u8 = 0xf4;

/// The character that stands for a byte from 0x80 to 0xff.
pub fn escape(byte: u8) -> char {
    char::from_u32(u32::from(RESERVED) + u32::from(byte)).unwrap_or(char::REPLACEMENT_CHARACTER)
}

/// The byte that a character stands for, if any.
pub fn escaped_byte(c: char) -> Option<u8> {
    let offset = u32::from(c).checked_sub(RESERVED.into())?;
    u8::try_from(offset).ok().filter(|byte| !byte.is_ascii())
}

/// Decodes UTF-8, and escapes all other bytes. [`to_bytes`] returns the same bytes.
pub fn from_bytes(bytes: &[u8]) -> Cow<'_, str> {
    if !bytes.contains(&RESERVED_START)
        && let Ok(text) = str::from_utf8(bytes)
    {
        return text.into();
    }
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match c {
                RESERVED.. => text.extend(c.encode_utf8(&mut [0; 4]).bytes().map(escape)),
                _ => text.push(c),
            }
        }
        text.extend(chunk.invalid().iter().copied().map(escape));
    }
    text.into()
}

/// Encodes a string as UTF-8, and restores its escaped bytes.
pub fn to_bytes(text: &str) -> Cow<'_, [u8]> {
    if !text.as_bytes().contains(&RESERVED_START) {
        return text.as_bytes().into();
    }
    let mut bytes = Vec::with_capacity(text.len());
    for c in text.chars() {
        match escaped_byte(c) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend(c.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes.into()
}

/// Whether Python's `strip` and `split` take the character as white space.
pub fn is_space(c: char) -> bool {
    c.is_whitespace() || ('\x1c'..='\x1f').contains(&c)
}
