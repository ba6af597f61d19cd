//! The encodings that templates, filters and lookups can name.

use super::strings::code;
use mesoform_value::{Args, Error, Result, Value, text};

/// The characters of Windows-1252 from 0x80 to 0x9f. All other bytes mean the same as in Latin-1.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

const BYTE_ORDER_MARK: char = '\u{feff}';

/// Encodes a string, and restores its escaped bytes. `encoding` is the name of a Python codec, such as `utf-8`.
///
/// # Errors
/// The encoding is unknown, or lacks a character of the text.
pub fn encoded(text: &str, encoding: &str) -> Result<Vec<u8>, String> {
    let codec = Codec::new(encoding, "surrogateescape");
    codec.and_then(|codec| codec.encode(text)).map_err(|error| error.message)
}

/// The opposite of [`encoded`].
///
/// # Errors
/// The encoding is unknown, or the bytes are not valid UTF-16.
pub fn decoded(bytes: Vec<u8>, encoding: &str) -> Result<String, String> {
    let codec = Codec::new(encoding, "surrogateescape");
    codec.and_then(|codec| codec.decode(&bytes)).map_err(|error| error.message)
}

#[derive(Clone, Copy)]
enum Encoding {
    Utf8,
    Utf16 { is_big_endian: bool },
    Ascii,
    Latin1,
    Windows1252,
}

pub struct Codec {
    name: String,
    encoding: Encoding,
    has_mark: bool,
    /// The name of Python's handler for invalid characters and bytes.
    errors: String,
}

impl Codec {
    pub fn new(name: &str, errors: &str) -> Result<Self> {
        let short = name.to_lowercase().replace(['_', ' ', '-'], "");
        let encoding = match short.as_str() {
            "utf8" | "utf8sig" => Encoding::Utf8,
            "utf16" | "utf16le" => Encoding::Utf16 { is_big_endian: false },
            "utf16be" => Encoding::Utf16 { is_big_endian: true },
            "ascii" | "usascii" => Encoding::Ascii,
            "iso88591" | "latin1" | "latin" => Encoding::Latin1,
            "cp1252" | "windows1252" => Encoding::Windows1252,
            _ => {
                return Err(Error::unsupported(format!(
                    "the encoding {name} is not supported; use UTF-8, UTF-16, Latin-1, Windows-1252 or ASCII"
                )));
            }
        };
        if !errors.is_ascii() {
            return Err(Error::failed(format!("unknown error handler '{errors}'")));
        }
        let has_mark = short == "utf8sig" || short == "utf16";
        Ok(Self { name: name.to_owned(), encoding, has_mark, errors: errors.to_owned() })
    }

    /// Reads the arguments of the methods `encode` and `decode`.
    pub fn from_args(args: Args) -> Result<Self> {
        let ([], [name, errors]) = args.bind([], ["encoding", "errors"])?;
        Self::new(
            name.as_ref().map_or(Ok("utf-8"), Value::require_str)?,
            errors.as_ref().map_or(Ok("strict"), Value::require_str)?,
        )
    }

    pub fn encode(&self, text: &str) -> Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(text.len());
        for c in self.has_mark.then_some(BYTE_ORDER_MARK).into_iter().chain(text.chars()) {
            if self.push(c, &mut bytes).is_some() {
                continue;
            }
            let replacement = match self.errors.as_str() {
                "ignore" => Some(String::new()),
                "replace" => Some("?".to_owned()),
                "backslashreplace" => Some(backslash_escape(c)),
                "xmlcharrefreplace" => Some(format!("&#{};", code(c))),
                _ => None,
            };
            let pushed = replacement
                .and_then(|text| text.chars().try_for_each(|c| self.push(c, &mut bytes)));
            pushed.ok_or_else(|| Error::failed(format!("{} has no character '{c}'", self.name)))?;
        }
        Ok(bytes)
    }

    /// `None` if the encoding lacks the character.
    fn push(&self, c: char, bytes: &mut Vec<u8>) -> Option<()> {
        match (self.encoding, text::escaped_byte(c)) {
            (Encoding::Utf16 { .. }, Some(_)) => return None,
            (_, Some(byte)) => bytes.push((self.errors == "surrogateescape").then_some(byte)?),
            (Encoding::Utf8, _) => bytes.extend(c.encode_utf8(&mut [0; 4]).bytes()),
            (Encoding::Utf16 { is_big_endian }, _) => {
                let split = if is_big_endian { u16::to_be_bytes } else { u16::to_le_bytes };
                bytes.extend(c.encode_utf16(&mut [0; 2]).iter().copied().flat_map(split));
            }
            _ => {
                let mut candidates = std::iter::once(c as u8).chain(0x80..0xa0);
                bytes.push(candidates.find(|byte| self.character(*byte) == Some(c))?);
            }
        }
        Some(())
    }

    /// The meaning of a byte in an encoding with one byte for each character.
    fn character(&self, byte: u8) -> Option<char> {
        match (self.encoding, byte) {
            (Encoding::Ascii, 0x80..) => None,
            (Encoding::Windows1252, 0x80..0xa0) => {
                WINDOWS_1252.chars().nth(usize::from(byte - 0x80)).filter(|c| !c.is_control())
            }
            _ => Some(byte.into()),
        }
    }

    pub fn decode(&self, bytes: &[u8]) -> Result<String> {
        let mut out = String::with_capacity(bytes.len());
        match self.encoding {
            Encoding::Utf8 => {
                for chunk in bytes.utf8_chunks() {
                    out += &text::from_bytes(chunk.valid().as_bytes());
                    out += &self.replacement(chunk.invalid())?;
                }
            }
            Encoding::Utf16 { is_big_endian } => {
                let is_big = is_big_endian || (self.has_mark && bytes.starts_with(b"\xfe\xff"));
                let unit = if is_big { u16::from_be_bytes } else { u16::from_le_bytes };
                let (pairs, rest) = bytes.as_chunks::<2>();
                let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
                let valid = String::from_utf16(&units).map_err(|_| self.invalid())?;
                out += &text::from_bytes(valid.as_bytes());
                out += &self.replacement(rest)?;
            }
            _ => {
                for byte in bytes {
                    match self.character(*byte) {
                        Some(c) => out.push(c),
                        None => out += &self.replacement(&[*byte])?,
                    }
                }
            }
        }
        if self.has_mark && out.starts_with(BYTE_ORDER_MARK) {
            out.remove(0);
        }
        Ok(out)
    }

    fn replacement(&self, invalid: &[u8]) -> Result<String> {
        Ok(match self.errors.as_str() {
            _ if invalid.is_empty() => String::new(),
            "ignore" => String::new(),
            "replace" => char::REPLACEMENT_CHARACTER.into(),
            "backslashreplace" => {
                invalid.iter().map(|byte| backslash_escape((*byte).into())).collect()
            }
            "surrogateescape" if !invalid.is_ascii() => {
                invalid.iter().copied().map(text::escape).collect()
            }
            _ => return Err(self.invalid()),
        })
    }

    fn invalid(&self) -> Error {
        Error::failed(format!("the bytes are not {} text", self.name.to_uppercase()))
    }
}

fn backslash_escape(c: char) -> String {
    match code(c) {
        code @ ..=0xff => format!("\\x{code:02x}"),
        code @ 0x100..=0xffff => format!("\\u{code:04x}"),
        code => format!("\\U{code:08x}"),
    }
}

/// Python's `ascii`.
pub fn ascii_repr(value: &Value) -> Result<String> {
    let escape = |c: char| if c.is_ascii() { c.to_string() } else { backslash_escape(c) };
    Ok(value.repr()?.chars().map(escape).collect())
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

    #[test]
    fn invalid_bytes_survive_decoding_and_encoding() {
        let bytes = b"a\xff\x81\xc3\xa4\xf4\x8f\xbc\x80";
        for encoding in ["utf-8", "ascii", "cp1252"] {
            let text = decoded(bytes.to_vec(), encoding).unwrap();
            assert_eq!(encoded(&text, encoding).unwrap(), bytes, "{encoding}");
        }
    }
}
