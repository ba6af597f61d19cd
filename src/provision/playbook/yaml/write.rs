//! YAML as PyYAML writes it for `to_yaml` and `to_nice_yaml`. Ansible uses PyYAML with libyaml, which breaks lines and
//! escapes characters differently from PyYAML alone.

use super::quotes::{Quotes, is_printable};
use serde_json::{Map, Number, Value};

/// The options of PyYAML.
#[derive(Debug, Clone, Copy)]
pub struct YamlStyle {
    pub indent: usize,
    /// Strings and flow-style collections are wrapped after this column.
    pub width: usize,
    pub is_sorted: bool,
    /// Whether collections use flow style (`default_flow_style`). `None`: only those without nested collections.
    pub is_flow: Option<bool>,
}

impl Default for YamlStyle {
    fn default() -> Self {
        Self { indent: 2, width: 80, is_sorted: true, is_flow: None }
    }
}

impl YamlStyle {
    pub fn write(self, value: &Value) -> String {
        let mut writer = Writer {
            style: self,
            out: String::new(),
            column: 0,
            flow_depth: 0,
            is_after_blank: true,
            is_indentation: true,
        };
        writer.item(value, None);
        writer.start_line(0);
        writer.out
    }
}

struct Writer {
    style: YamlStyle,
    out: String,
    column: usize,
    /// The number of flow-style collections around the current value.
    flow_depth: usize,
    /// The next word needs no blank before it.
    is_after_blank: bool,
    /// The line has only blanks and dashes so far.
    is_indentation: bool,
}

impl Writer {
    /// Writes an item of a list, or the outermost value. `indent` is the list's indentation.
    fn item(&mut self, value: &Value, indent: Option<usize>) {
        let is_below_key = false;
        self.node(value, indent, is_below_key);
    }

    /// Writes the value of a mapping entry. `indent` is the mapping's indentation.
    fn value_of_key(&mut self, value: &Value, indent: usize) {
        let is_below_key = true;
        self.node(value, Some(indent), is_below_key);
    }

    fn key(&mut self, key: &str) {
        // A key is never wrapped, so its indentation is unused.
        let (indent, is_key) = (0, true);
        self.text(key, indent, is_key);
        self.punctuation(":");
    }

    /// Writes a value. `indent` is the indentation of the enclosing list or mapping, or `None` for
    /// the outermost value. `is_below_key` is true for the value of a mapping entry.
    fn node(&mut self, value: &Value, indent: Option<usize>, is_below_key: bool) {
        let step = self.style.indent;
        // Indentation for the continuation lines of a string or a flow-style collection.
        let continued = indent.map_or(step, |indent| indent + step);
        // Indentation for the items and keys of a block-style collection.
        let items_at = indent.map_or(0, |indent| indent + step);
        match value {
            Value::Array(items) if self.is_flow(value) => {
                self.opening_bracket("[");
                self.flow_depth += 1;
                for (at, item) in items.iter().enumerate() {
                    self.next_in_flow(at, continued);
                    self.item(item, Some(continued));
                }
                self.flow_depth -= 1;
                self.punctuation("]");
            }
            Value::Object(map) if self.is_flow(value) => {
                self.opening_bracket("{");
                self.flow_depth += 1;
                for (at, (key, value)) in self.entries(map).into_iter().enumerate() {
                    self.next_in_flow(at, continued);
                    self.key(key);
                    self.value_of_key(value, continued);
                }
                self.flow_depth -= 1;
                self.punctuation("}");
            }
            Value::Array(items) => {
                // A list below a key is not indented: its dashes start in the key's column.
                let items_at = indent.filter(|_| is_below_key).unwrap_or(items_at);
                for item in items {
                    self.start_line(items_at);
                    let is_indentation = self.is_indentation;
                    self.word("-");
                    self.is_indentation = is_indentation;
                    self.item(item, Some(items_at));
                }
            }
            Value::Object(map) => {
                for (key, value) in self.entries(map) {
                    self.start_line(items_at);
                    self.key(key);
                    self.value_of_key(value, items_at);
                }
            }
            Value::String(text) => {
                let is_key = false;
                self.text(text, continued, is_key);
            }
            Value::Number(number) if number.is_f64() => self.word(&float(number)),
            other => self.word(&other.to_string()),
        }
    }

    fn is_flow(&self, value: &Value) -> bool {
        let is_collection = |value: &Value| matches!(value, Value::Array(_) | Value::Object(_));
        let (is_empty, has_collections) = match value {
            Value::Array(items) => (items.is_empty(), items.iter().any(is_collection)),
            Value::Object(map) => (map.is_empty(), map.values().any(is_collection)),
            _ => (true, false),
        };
        self.flow_depth > 0 || is_empty || self.style.is_flow.unwrap_or(!has_collections)
    }

    fn entries<'v>(&self, map: &'v Map<String, Value>) -> Vec<(&'v String, &'v Value)> {
        let mut entries: Vec<_> = map.iter().collect();
        if self.style.is_sorted {
            entries.sort_by_key(|(key, _)| *key);
        }
        entries
    }

    /// Starts item number `at` of a flow-style collection: writes the comma, and wraps a long line.
    fn next_in_flow(&mut self, at: usize, indent: usize) {
        if at > 0 {
            self.punctuation(",");
        }
        if self.column > self.style.width {
            self.start_line(indent);
        }
    }

    /// Writes a string, which may be wrapped unless it is a key.
    fn text(&mut self, text: &str, indent: usize, is_key: bool) {
        // PyYAML writes the keys true and false without quotes, since they are booleans. In JSON, all keys are strings.
        let quotes = match is_key && matches!(text, "true" | "false") {
            true => Quotes::None,
            false => Quotes::of(text, self.flow_depth > 0, is_key),
        };
        let quote = match quotes {
            Quotes::None => "",
            Quotes::Single => "'",
            Quotes::Double => "\"",
        };
        self.word(quote);
        let chars: Vec<char> = text.chars().collect();
        let mut before = None;
        for (at, c) in chars.iter().copied().enumerate() {
            let next = chars.get(at + 1).copied();
            let is_inside = quotes == Quotes::None || (at > 0 && next.is_some());
            // Wrap at single spaces, and within double quotes also at the first of several spaces.
            let can_end_line =
                before != Some(' ') && (quotes == Quotes::Double || next != Some(' '));
            let can_fold = c == ' ' && !is_key && is_inside && can_end_line;
            match (quotes, c) {
                _ if can_fold && self.column > self.style.width => {
                    self.start_line(indent);
                    if next == Some(' ') {
                        // Otherwise the blanks would count as indentation.
                        self.put("\\");
                    }
                }
                // An empty line stands for a line break.
                (Quotes::Single, '\n') => {
                    if before != Some('\n') {
                        self.break_line();
                    }
                    self.break_line();
                }
                (Quotes::Double, c) if matches!(c, '"' | '\\') || !is_printable(c) => {
                    self.put(&escaped(c));
                }
                (_, c) => {
                    let is_single_quoted = quotes == Quotes::Single;
                    if is_single_quoted && before == Some('\n') {
                        self.start_line(indent);
                    }
                    if is_single_quoted && c == '\'' {
                        self.put("'");
                    }
                    self.put(c.encode_utf8(&mut [0; 4]));
                }
            }
            before = Some(c);
        }
        if quotes == Quotes::Single && before == Some('\n') {
            self.start_line(indent);
        }
        self.punctuation(quote);
    }

    /// Writes an opening bracket. No blank follows it.
    fn opening_bracket(&mut self, bracket: &str) {
        self.word(bracket);
        self.is_after_blank = true;
    }

    /// Writes a number, an opening quote or a dash, with a blank between it and the word before.
    fn word(&mut self, word: &str) {
        if !self.is_after_blank {
            self.put(" ");
        }
        self.punctuation(word);
    }

    /// Writes a closing bracket or quote, a colon or a comma, without a blank before it.
    fn punctuation(&mut self, punctuation: &str) {
        self.put(punctuation);
        self.is_after_blank = false;
        self.is_indentation = false;
    }

    /// Moves to the column `indent`, on the next line if the current one has a value.
    fn start_line(&mut self, indent: usize) {
        let is_past_indent =
            self.column > indent || (self.column == indent && !self.is_after_blank);
        if !self.is_indentation || is_past_indent {
            self.break_line();
        }
        self.put(&" ".repeat(indent.saturating_sub(self.column)));
        self.is_after_blank = true;
        self.is_indentation = true;
    }

    fn break_line(&mut self) {
        self.out.push('\n');
        self.column = 0;
        self.is_after_blank = true;
        self.is_indentation = true;
    }

    fn put(&mut self, text: &str) {
        self.out.push_str(text);
        self.column += text.chars().count();
    }
}

/// A number as Python writes it. YAML 1.1 reads an exponent without a dot before it, or without a sign, as text.
fn float(number: &Number) -> String {
    let text = format!("{:e}", number.as_f64().unwrap_or_default());
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    match exponent.parse::<i32>() {
        Ok(exponent) if !(-4..16).contains(&exponent) => {
            let fraction = if digits.contains('.') { "" } else { ".0" };
            format!("{digits}{fraction}e{exponent:+03}")
        }
        _ => number.to_string(),
    }
}

fn escaped(c: char) -> String {
    let letter = match c {
        '\0' => '0',
        '\u{7}' => 'a',
        '\u{8}' => 'b',
        '\t' => 't',
        '\n' => 'n',
        '\u{b}' => 'v',
        '\u{c}' => 'f',
        '\r' => 'r',
        '\u{1b}' => 'e',
        '"' | '\\' => c,
        '\u{85}' => 'N',
        '\u{2028}' => 'L',
        '\u{2029}' => 'P',
        _ => {
            return match u32::from(c) {
                code @ ..=0xff => format!("\\x{code:02X}"),
                code @ ..=0xffff => format!("\\u{code:04X}"),
                code => format!("\\U{code:08X}"),
            };
        }
    };
    format!("\\{letter}")
}

#[cfg(test)]
mod tests {
    use super::YamlStyle;
    use serde_json::json;

    /// Expected values are from PyYAML.
    #[test]
    fn yaml_is_written_as_pyyaml_writes_it() {
        let nice = YamlStyle { indent: 4, is_flow: Some(false), ..YamlStyle::default() };
        let value = json!({"b": [1, {"x": "yes", "y": null}], "a": {"k": "v: w"}, "e": []});
        let expected = "a:\n    k: 'v: w'\nb:\n- 1\n-   x: 'yes'\n    y: null\ne: []\n";
        assert_eq!(nice.write(&value), expected);
        let long = "word ".repeat(20);
        let (long, rest) = (long.trim_end(), "word word word word");
        let first = &long[..79];
        for (value, expected) in [
            (json!("x"), "x\n".to_owned()),
            (json!({"a": [1, 2]}), "a: [1, 2]\n".to_owned()),
            (json!([1, "a"]), "[1, a]\n".to_owned()),
            (
                json!([1e16, 0.00001, -1.5e300, 0.0001, 2.0]),
                "[1.0e+16, 1.0e-05, -1.5e+300, 0.0001, 2.0]\n".to_owned(),
            ),
            (json!({"b": {"c": 1}, "a": 2}), "a: 2\nb: {c: 1}\n".to_owned()),
            (
                json!({"a": "2020-01-01", "b": "a\tb", "c": "it's", "d": "#x", "e": "a#b", "f": "*"}),
                "{a: '2020-01-01', b: \"a\\tb\", c: it's, d: '#x', e: a#b, f: '*'}\n".to_owned(),
            ),
            (
                json!({"l": ["l1\nl2\n", "b"], "m": "l1\nl2\n"}),
                "l: ['l1\n\n    l2\n\n    ', b]\nm: 'l1\n\n  l2\n\n  '\n".to_owned(),
            ),
            (json!([{"a": long}]), format!("- {{a: {first}\n    {rest}}}\n")),
        ] {
            assert_eq!(YamlStyle::default().write(&value), expected);
        }
        let numbers = json!((0..30).collect::<Vec<_>>());
        let text = YamlStyle { width: 20, ..YamlStyle::default() }.write(&numbers);
        assert!(text.starts_with("[0, 1, 2, 3, 4, 5, 6,\n  7, 8,"), "{text}");
    }
}
