//! JSON as Python's `json.dumps` writes it, with its spaces, line breaks and escapes.

use mesoform_value::{MixedTypes, Value as Typed, float_text, stored, text};
use serde_json::{Map, Value};
use std::cmp::Ordering;
use std::fmt::Write as _;

/// Maximum number of spaces per nesting level. Playbooks can set any number, and huge ones would overflow.
const MAX_INDENT: usize = 1000;

/// The options of `json.dumps`.
#[derive(Debug, Clone, Copy, Default)]
pub struct JsonStyle {
    /// Spaces per nesting level. `None` writes everything in one line.
    pub indent: Option<usize>,
    /// Whether the keys of maps are sorted.
    pub is_sorted: bool,
    /// Whether non-ASCII characters are written unescaped.
    pub keeps_unicode: bool,
}

impl JsonStyle {
    /// Writes a value in the stored form. As in Ansible, dates and bytes become strings.
    pub fn write(self, value: &Value) -> String {
        let mut out = String::new();
        self.write_value(value, 0, &mut out);
        out
    }

    fn write_value(self, value: &Value, depth: usize, out: &mut String) {
        match value {
            Value::String(text) => match literal(text) {
                Some(literal) => out.push_str(literal),
                None => self.write_text(stored::plain_text(text), out),
            },
            Value::Number(number) if number.is_f64() => out.extend(number.as_f64().map(float_text)),
            Value::Array(items) => {
                self.write_items('[', items.iter(), ']', depth, out, |style, item, out| {
                    style.write_value(item, depth + 1, out);
                });
            }
            Value::Object(map) => {
                self.write_items(
                    '{',
                    self.entries(map).into_iter(),
                    '}',
                    depth,
                    out,
                    |style, entry, out| {
                        style.write_text(
                            literal(entry.0).unwrap_or(stored::plain_text(entry.0)),
                            out,
                        );
                        out.push_str(": ");
                        style.write_value(entry.1, depth + 1, out);
                    },
                );
            }
            other => drop(write!(out, "{other}")),
        }
    }

    fn entries(self, map: &Map<String, Value>) -> Vec<(&String, &Value)> {
        let mut entries: Vec<_> = map.iter().collect();
        if self.is_sorted {
            entries.sort_by(|(a, _), (b, _)| key_order(a, b));
        }
        entries
    }

    /// Writes the items between brackets, with `write` for each of them.
    fn write_items<T>(
        self,
        open: char,
        items: impl ExactSizeIterator<Item = T>,
        close: char,
        depth: usize,
        out: &mut String,
        write: impl Fn(Self, T, &mut String),
    ) {
        let is_empty = items.len() == 0;
        out.push(open);
        for (index, item) in items.enumerate() {
            match (index, self.indent) {
                (0, None) => {}
                (0, Some(_)) => self.start_line(depth + 1, out),
                (_, None) => out.push_str(", "),
                (_, Some(_)) => {
                    out.push(',');
                    self.start_line(depth + 1, out);
                }
            }
            write(self, item, out);
        }
        if self.indent.is_some() && !is_empty {
            self.start_line(depth, out);
        }
        out.push(close);
    }

    fn start_line(self, depth: usize, out: &mut String) {
        out.push('\n');
        let indent = self.indent.unwrap_or(0).min(MAX_INDENT);
        out.extend(std::iter::repeat_n(' ', depth * indent));
    }

    fn write_text(self, text: &str, out: &mut String) {
        out.push('"');
        for c in text.chars() {
            match c {
                '"' => out.push_str("\\\""),
                '\\' => out.push_str("\\\\"),
                '\n' => out.push_str("\\n"),
                '\r' => out.push_str("\\r"),
                '\t' => out.push_str("\\t"),
                '\u{8}' => out.push_str("\\b"),
                '\u{c}' => out.push_str("\\f"),
                c if c < ' ' || (c > '~' && !self.keeps_unicode) => {
                    if let Some(byte) = text::escaped_byte(c) {
                        out.push_str(&format!("\\udc{byte:02x}"));
                        continue;
                    }
                    let mut units = [0; 2];
                    for unit in c.encode_utf16(&mut units) {
                        out.push_str(&format!("\\u{unit:04x}"));
                    }
                }
                c => out.push(c),
            }
        }
        out.push('"');
    }
}

/// The JSON of a tagged string, unless that is a string, too.
fn literal(stored: &str) -> Option<&str> {
    match (
        stored::is_tagged(stored).then(|| Typed::from_stored_key(stored))?,
        stored::plain_text(stored),
    ) {
        (Typed::Float(_), "nan") => Some("NaN"),
        (Typed::Float(_), "inf") => Some("Infinity"),
        (Typed::Float(_), "-inf") => Some("-Infinity"),
        (Typed::None | Typed::Bool(_) | Typed::Int(_) | Typed::Float(_), text) => Some(text),
        _ => None,
    }
}

/// Numbers by their values, then all other keys by their texts.
fn key_order(a: &str, b: &str) -> Ordering {
    let number = |key: &str| {
        let is_ordered = stored::is_tagged(key) && stored::plain_text(key) != "nan";
        is_ordered.then(|| Typed::from_stored_key(key)).filter(Typed::is_number)
    };
    match (number(a), number(b)) {
        (Some(a), Some(b)) => {
            a.compare(&b, MixedTypes::Refused).ok().flatten().unwrap_or(Ordering::Equal)
        }
        (x, y) => (x.is_none(), stored::plain_text(a)).cmp(&(y.is_none(), stored::plain_text(b))),
    }
}

#[cfg(test)]
mod tests {
    use super::JsonStyle;
    use serde_json::json;

    #[test]
    fn typed_keys_are_sorted_by_their_values() {
        let value = json!({"a": "\u{10ff00}d2024-01-02", "\u{10ff00}i10": 1, "\u{10ff00}f5.5": 2});
        let text = JsonStyle { is_sorted: true, ..JsonStyle::default() }.write(&value);
        assert_eq!(text, r#"{"5.5": 2, "10": 1, "a": "2024-01-02"}"#);
    }

    #[test]
    fn json_is_written_as_python_writes_it() {
        let value = json!({"b": [1, "ä\n"], "a": {}, "c": null});
        assert_eq!(
            JsonStyle::default().write(&value),
            r#"{"b": [1, "\u00e4\n"], "a": {}, "c": null}"#
        );
        let indented = JsonStyle { indent: Some(4), is_sorted: true, keeps_unicode: true };
        let wanted = "{\n    \"a\": {},\n    \"b\": [\n        1,\n        \"ä\\n\"\n    ],\n    \"c\": null\n}";
        assert_eq!(indented.write(&value), wanted);
        let huge = JsonStyle { indent: Some(usize::MAX), ..JsonStyle::default() };
        assert_eq!(huge.write(&json!([[]])), format!("[\n{}[]\n]", " ".repeat(1000)));
    }
}
