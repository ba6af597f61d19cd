//! The encodings that templates, filters and lookups can name.

/// The characters of Windows-1252 from 0x80 to 0x9f. All other bytes mean the same as in Latin-1.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

/// Encodes a string. `encoding` is the name of a Python codec, such as `utf-8`.
///
/// # Errors
/// The encoding is unknown, or lacks a character of the text.
pub fn encoded(text: &str, encoding: &str) -> Result<Vec<u8>, String> {
    let name = encoding.to_lowercase().replace(['_', ' '], "-");
    let single_bytes = |byte: &dyn Fn(char) -> Option<u8>| -> Result<Vec<u8>, String> {
        let encode = |c| byte(c).ok_or_else(|| format!("{encoding} has no character '{c}'"));
        text.chars().map(encode).collect()
    };
    let latin_1 = |c: char| u8::try_from(u32::from(c)).ok();
    match name.as_str() {
        "utf-8" | "utf8" => Ok(text.as_bytes().to_vec()),
        "utf-8-sig" => Ok(format!("\u{feff}{text}").into_bytes()),
        "utf-16" => {
            Ok(format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect())
        }
        "utf-16-le" | "utf-16le" => Ok(text.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        "utf-16-be" | "utf-16be" => Ok(text.encode_utf16().flat_map(u16::to_be_bytes).collect()),
        "ascii" | "us-ascii" => single_bytes(&|c| latin_1(c).filter(u8::is_ascii)),
        "iso-8859-1" | "iso8859-1" | "latin-1" | "latin1" => single_bytes(&latin_1),
        "cp1252" | "windows-1252" => single_bytes(&|c| {
            let at = WINDOWS_1252.chars().position(|known| known == c);
            at.and_then(|at| u8::try_from(0x80 + at).ok()).or_else(|| latin_1(c))
        }),
        _ => Err(format!(
            "the encoding {encoding} is not supported; use UTF-8, UTF-16, Latin-1, Windows-1252 or ASCII"
        )),
    }
}

/// The opposite of [`encoded`].
///
/// # Errors
/// The encoding is unknown, or the bytes are not valid in it.
pub fn decoded(bytes: Vec<u8>, encoding: &str) -> Result<String, String> {
    let name = encoding.to_lowercase().replace(['_', ' ', '-'], "");
    let text = match name.as_str() {
        "utf8" => String::from_utf8(bytes).ok(),
        "utf8sig" => String::from_utf8(bytes).ok().map(without_mark),
        "utf16" | "utf16le" | "utf16be" => {
            let is_big = name == "utf16be" || (name == "utf16" && bytes.starts_with(b"\xfe\xff"));
            let unit = if is_big { u16::from_be_bytes } else { u16::from_le_bytes };
            let (pairs, rest) = bytes.as_chunks::<2>();
            let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
            let text = String::from_utf16(&units).ok().filter(|_| rest.is_empty());
            if name == "utf16" { text.map(without_mark) } else { text }
        }
        // The other encodings have one byte for each character.
        _ => {
            encoded("", encoding)?;
            let is_windows = name.ends_with("1252");
            let character = |byte: &u8| match byte {
                0x80.. if name.ends_with("ascii") => None,
                0x80..0xa0 if is_windows => WINDOWS_1252.chars().nth(usize::from(byte - 0x80)),
                _ => Some(char::from(*byte)),
            };
            bytes.iter().map(character).collect()
        }
    };
    text.ok_or_else(|| format!("the bytes are not {} text", encoding.to_uppercase()))
}

fn without_mark(text: String) -> String {
    text.trim_start_matches('\u{feff}').to_owned()
}

#[cfg(test)]
mod tests {
    use super::{decoded, encoded};

    #[test]
    fn texts_are_encoded_as_in_python() {
        for (encoding, bytes) in [
            ("UTF-8", &b"\xc3\xa4\xe2\x82\xac"[..]),
            ("utf_8_sig", b"\xef\xbb\xbf\xc3\xa4\xe2\x82\xac"),
            ("utf-16", b"\xff\xfe\xe4\x00\xac\x20"),
            ("utf-16-be", b"\x00\xe4\x20\xac"),
            ("windows-1252", b"\xe4\x80"),
        ] {
            assert_eq!(encoded("ä€", encoding).unwrap(), bytes, "{encoding}");
            assert_eq!(decoded(bytes.to_vec(), encoding).unwrap(), "ä€", "{encoding}");
        }
        assert_eq!(encoded("ä", "latin-1").unwrap(), b"\xe4");
        for encoding in ["latin-1", "ascii", "nosuch"] {
            assert!(encoded("ä€", encoding).is_err(), "{encoding}");
        }
    }
}
