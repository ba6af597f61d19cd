//! JSON as Python's `json.loads` reads it. serde_json refuses `NaN` and lone surrogates, and rounds large integers.

use mesoform_value::{Value, text};
use serde_json::{Map, Value as Json};

/// Values travel inside messages, of which serde_json reads 128 levels.
const MAX_DEPTH: usize = 100;
/// Python's limit for an integer. Conversion takes quadratic time.
const MAX_DIGITS: usize = 4300;

type Result<T> = std::result::Result<T, String>;

/// Reads a document into the stored form. Decode bytes for it with [`text::from_bytes`].
///
/// # Errors
/// The text is not one JSON value. The message has the position, and nothing of the text.
pub fn read_json(text: &str) -> Result<Json> {
    let (value, rest) = read_first(text)?;
    if rest.is_empty() { Ok(value) } else { Err(Reader { text, rest }.error("Extra data")) }
}

/// Reads the value at the start of a text, and returns the rest.
pub(crate) fn read_first(text: &str) -> Result<(Json, &str)> {
    let mut reader = Reader { text, rest: text };
    let value = reader.value(0)?;
    reader.skip_spaces();
    Ok((value, reader.rest))
}

struct Reader<'a> {
    text: &'a str,
    rest: &'a str,
}

impl Reader<'_> {
    fn value(&mut self, depth: usize) -> Result<Json> {
        if depth > MAX_DEPTH {
            return Err(self.error(&format!("More than {MAX_DEPTH} levels of nesting")));
        }
        if self.take("\"") {
            self.string().map(Json::String)
        } else if self.take("[") {
            let mut items = Vec::new();
            while self.has_item("]", items.is_empty())? {
                items.push(self.value(depth + 1)?);
            }
            Ok(items.into())
        } else if self.take("{") {
            let mut map = Map::new();
            while self.has_item("}", map.is_empty())? {
                self.require("\"", "Expecting property name enclosed in double quotes")?;
                let key = self.string()?;
                self.require(":", "Expecting ':' delimiter")?;
                map.insert(key, self.value(depth + 1)?);
            }
            Ok(map.into())
        } else {
            self.scalar()?.to_stored().map_err(|error| error.message)
        }
    }

    fn has_item(&mut self, end: &str, is_first: bool) -> Result<bool> {
        let has_item = !self.take(end);
        if has_item && !is_first {
            self.require(",", "Expecting ',' delimiter")?;
        }
        Ok(has_item)
    }

    fn scalar(&mut self) -> Result<Value> {
        let is_part = |c: char| c.is_ascii_alphanumeric() || "+-.".contains(c);
        let (word, rest) =
            self.rest.split_at(self.rest.find(|c| !is_part(c)).unwrap_or(self.rest.len()));
        let value = match word {
            "null" => Some(Value::None),
            "true" | "false" => Some(Value::Bool(word == "true")),
            "NaN" | "Infinity" | "-Infinity" => word.parse().ok().map(Value::Float),
            // Checks the syntax of a number, but not its range.
            _ if serde_json::from_str::<serde::de::IgnoredAny>(word).is_err() => None,
            _ if word.contains(['.', 'e', 'E']) => word.parse().ok().map(Value::Float),
            _ if word.trim_start_matches('-').len() > MAX_DIGITS => {
                return Err(self.error(&format!("Integer with more than {MAX_DIGITS} digits")));
            }
            _ => word.parse().ok().map(Value::Int),
        };
        let value = value.ok_or_else(|| self.error("Expecting value"))?;
        self.rest = rest;
        Ok(value)
    }

    /// Reads a string after its first quote.
    fn string(&mut self) -> Result<String> {
        let mut string = String::new();
        loop {
            let c = match self.character()? {
                '"' => return Ok(string),
                '\\' => self.escaped()?,
                '\0'..' ' => return Err(self.error("Invalid control character at")),
                c => c,
            };
            if c.is_ascii() || text::escaped_byte(c).is_some() {
                string.push(c);
            } else {
                // Keeps a string from posing as a tagged value.
                string.push_str(&text::from_bytes(c.encode_utf8(&mut [0; 4]).as_bytes()));
            }
        }
    }

    fn escaped(&mut self) -> Result<char> {
        Ok(match self.character()? {
            c @ ('"' | '\\' | '/') => c,
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'u' => self.code_point()?,
            _ => return Err(self.error("Invalid \\escape")),
        })
    }

    fn code_point(&mut self) -> Result<char> {
        let first = self.code_unit()?;
        let found = match (first, self.rest.strip_prefix("\\u")) {
            (0xdc80..=0xdcff, _) => Some(text::escape(first.to_le_bytes()[0])),
            (0xd800..=0xdbff, Some(rest)) => {
                self.rest = rest;
                char::decode_utf16([first, self.code_unit()?]).next().and_then(|c| c.ok())
            }
            _ => char::from_u32(first.into()),
        };
        found.ok_or_else(|| self.error("Lone surrogate that stands for no byte"))
    }

    fn code_unit(&mut self) -> Result<u16> {
        let digits = self.rest.get(..4).filter(|digits| !digits.starts_with('+'));
        let unit = digits.and_then(|digits| u16::from_str_radix(digits, 16).ok());
        let unit = unit.ok_or_else(|| self.error("Invalid \\uXXXX escape"))?;
        self.rest = &self.rest[4..];
        Ok(unit)
    }

    fn character(&mut self) -> Result<char> {
        let c = self.rest.chars().next().ok_or_else(|| self.error("Unterminated string"))?;
        self.rest = &self.rest[c.len_utf8()..];
        Ok(c)
    }

    fn skip_spaces(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r']);
    }

    fn take(&mut self, token: &str) -> bool {
        self.skip_spaces();
        let Some(rest) = self.rest.strip_prefix(token) else { return false };
        self.rest = rest;
        true
    }

    fn require(&mut self, token: &str, cause: &str) -> Result<()> {
        if self.take(token) { Ok(()) } else { Err(self.error(cause)) }
    }

    fn error(&self, cause: &str) -> String {
        let read = &self.text[..self.text.len() - self.rest.len()];
        let line = read.matches('\n').count() + 1;
        let column = read.chars().rev().take_while(|c| *c != '\n').count() + 1;
        format!("{cause}: line {line} column {column} (char {})", read.chars().count())
    }
}

#[cfg(test)]
mod tests {
    use super::read_json;
    use crate::JsonStyle;

    #[test]
    fn what_python_writes_is_read_and_written_unchanged() {
        let large = "9".repeat(700);
        let text = format!(
            r#"{{"b": [-{large}, NaN, -Infinity, 1e+16, 1e-07, 0.1, 2.0], "\udcff": "\ud83d\udc80 \\udc80\u007f\n", "a": [{{}}, null, true]}}"#
        );
        assert_eq!(JsonStyle::default().write(&read_json(&text).unwrap()), text);
    }

    #[test]
    fn what_python_refuses_is_refused() {
        let deep = "[".repeat(100_000);
        for text in ["", "[1,]", "[,1]", "{1: 2}", "01", "1.", "+1", "nan", "\"\n\"", "1 2", &deep]
        {
            assert!(read_json(text).is_err(), "{text}");
        }
        assert_eq!(read_json("[\n x]").unwrap_err(), "Expecting value: line 2 column 2 (char 3)");
    }

    #[test]
    fn a_string_cannot_pose_as_a_tagged_value() {
        for text in [r#""\udbff\udf00o""#, "\"\u{10ff00}o\""] {
            let value = read_json(text).unwrap();
            assert!(!mesoform_value::stored::is_tagged(value.as_str().unwrap()));
        }
    }
}
