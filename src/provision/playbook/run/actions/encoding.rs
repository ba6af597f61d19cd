//! The encodings that `output_encoding` of `template` can name.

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

#[cfg(test)]
mod tests {
    use super::encoded;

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
        }
        assert_eq!(encoded("ä", "latin-1").unwrap(), b"\xe4");
        for encoding in ["latin-1", "ascii", "nosuch"] {
            assert!(encoded("ä€", encoding).is_err(), "{encoding}");
        }
    }
}
