use serde_json::{Number, Value};

/// Writes JSON like Python's `json.dumps(…, sort_keys=True, indent=4)`, directly from the inventory, since
/// the output can be large.
///
/// [`Self::value`] sorts keys. A caller of [`Self::key`] must write the keys in sorted order.
#[derive(Default)]
pub(super) struct JsonWriter {
    text: String,
    depth: usize,
    /// The innermost list or dictionary has items.
    has_items: bool,
}

/// Bytes to preallocate per host. Unused pages take no memory, whereas each reallocation copies the text.
const RESERVED_PER_HOST: usize = 1 << 10;
const MAX_RESERVED: usize = 64 << 20;
/// Indentation for up to ten nesting levels.
const SPACES: &str = "                                        ";

impl JsonWriter {
    pub fn for_hosts(count: usize) -> Self {
        let size = count.saturating_mul(RESERVED_PER_HOST).min(MAX_RESERVED);
        Self { text: String::with_capacity(size), ..Self::default() }
    }

    pub fn into_text(self) -> String {
        self.text
    }

    /// Serializes a dictionary entry at nesting level `depth`, for later use with [`Self::entry`].
    pub fn entry_text(name: &str, value: &Value, depth: usize) -> String {
        let mut json = Self { depth, ..Self::default() };
        json.string(name);
        json.text.push_str(": ");
        json.value(value);
        json.text
    }

    /// The number of open lists and dictionaries.
    pub fn depth(&self) -> usize {
        self.depth
    }

    /// Appends an entry that [`Self::entry_text`] has serialized.
    pub fn entry(&mut self, text: &str) {
        self.begin_item();
        self.text.push_str(text);
    }

    /// Opens a list or a dictionary with its bracket.
    pub fn open(&mut self, bracket: char) {
        self.text.push(bracket);
        self.depth += 1;
        self.has_items = false;
    }

    pub fn close(&mut self, bracket: char) {
        self.depth -= 1;
        if self.has_items {
            self.begin_line();
        }
        self.text.push(bracket);
        self.has_items = true;
    }

    /// Begins an entry of a dictionary. Its value must follow.
    pub fn key(&mut self, name: &str) {
        self.begin_item();
        self.string(name);
        self.text.push_str(": ");
    }

    pub fn strings(&mut self, items: &[&str]) {
        self.open('[');
        for item in items {
            self.begin_item();
            self.string(item);
        }
        self.close(']');
    }

    pub fn value(&mut self, value: &Value) {
        match value {
            Value::Null => self.text.push_str("null"),
            Value::Bool(truth) => self.text.push_str(if *truth { "true" } else { "false" }),
            Value::Number(number) => self.text.push_str(&number_text(number)),
            Value::String(text) => self.string(text),
            Value::Array(items) => {
                self.open('[');
                for item in items {
                    self.begin_item();
                    self.value(item);
                }
                self.close(']');
            }
            Value::Object(map) => {
                let mut entries: Vec<(&String, &Value)> = map.iter().collect();
                entries.sort_unstable_by_key(|(key, _)| *key);
                self.open('{');
                for (key, value) in entries {
                    self.key(key);
                    self.value(value);
                }
                self.close('}');
            }
        }
    }

    pub fn string(&mut self, text: &str) {
        let is_plain = text.bytes().all(|byte| byte >= b' ' && byte != b'"' && byte != b'\\');
        if is_plain {
            self.text.push('"');
            self.text.push_str(text);
            self.text.push('"');
        } else {
            self.text.push_str(&Value::from(text).to_string());
        }
    }

    fn begin_item(&mut self) {
        if self.has_items {
            self.text.push(',');
        }
        self.begin_line();
        self.has_items = true;
    }

    fn begin_line(&mut self) {
        self.text.push('\n');
        match SPACES.get(..4 * self.depth) {
            Some(spaces) => self.text.push_str(spaces),
            None => self.text.push_str(&"    ".repeat(self.depth)),
        }
    }
}

/// Formats a number like Python, whose exponents have a sign and two digits: `1e+16`, `1e-05`.
fn number_text(number: &Number) -> String {
    let Some(float) = number.as_f64().filter(|_| number.is_f64()) else {
        return number.to_string();
    };
    let text = format!("{float:e}");
    match text.split_once('e').and_then(|(digits, end)| Some((digits, end.parse::<i32>().ok()?))) {
        Some((digits, exponent)) if !(-4..16).contains(&exponent) => {
            let sign = if exponent < 0 { '-' } else { '+' };
            format!("{digits}e{sign}{:02}", exponent.unsigned_abs())
        }
        _ => format!("{float:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::JsonWriter;
    use serde_json::{Value, json};

    fn to_json(value: &Value) -> String {
        let mut json = JsonWriter::default();
        json.value(value);
        json.into_text()
    }

    #[test]
    fn preserialized_entries_give_the_same_output() {
        let value = json!({"b": [1]});
        let mut json = JsonWriter::default();
        json.open('{');
        json.key("a");
        json.open('{');
        let depth = json.depth();
        json.entry(&JsonWriter::entry_text("x", &value, depth));
        json.entry(&JsonWriter::entry_text("y", &value, depth));
        json.close('}');
        json.close('}');
        assert_eq!(json.into_text(), to_json(&json!({"a": {"x": value, "y": value}})));
    }

    #[test]
    fn output_matches_python_json_dumps() {
        let value = json!({
            "b": [1, [], {}, "a\"\n\u{e4}"], "a": {"d": null, "c": true}, "e": [[0], {"x": 1.5}],
        });
        insta::assert_snapshot!(to_json(&value), @r#"
        {
            "a": {
                "c": true,
                "d": null
            },
            "b": [
                1,
                [],
                {},
                "a\"\nä"
            ],
            "e": [
                [
                    0
                ],
                {
                    "x": 1.5
                }
            ]
        }
        "#);
        for (float, text) in [
            (1e16, "1e+16"),
            (1.5e-7, "1.5e-07"),
            (1e15, "1000000000000000.0"),
            (0.0001, "0.0001"),
            (0.00001, "1e-05"),
            (-2.0, "-2.0"),
            (0.0, "0.0"),
        ] {
            assert_eq!(to_json(&float.into()), text);
        }
    }
}
