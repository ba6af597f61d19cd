use mesoform_value::{stored, text};
use serde_json::Value;

/// Line and column, both 1-based. Line 0 means the whole file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    pub line: usize,
    pub column: usize,
}

/// A value and its position. An alias has the position of its anchor.
#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    pub data: Data,
    /// The source text of an unquoted scalar, whose `data` may be a number or a boolean.
    pub source_text: Option<Box<str>>,
    /// The [`stored`] form of a scalar that JSON lacks, such as a date. `data` has its text.
    pub stored: Option<Box<str>>,
    pub at: Position,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Data {
    /// A string, number, boolean or null, or an object for a tag such as `!vault`.
    Plain(Value),
    List(Vec<Node>),
    /// The keys differ in text or type, and are in the same order as in PyYAML: merged entries (`<<`) come first.
    Map(Vec<Entry>),
}

/// An entry of a mapping: the key, the position of the key, and the value.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    pub key: String,
    /// The source text of the key, if YAML does not parse it as a string: `no`, `010`.
    pub non_text_source: Option<Box<str>>,
    /// The [`stored`] form of a key that is no string.
    pub typed_key: Option<Box<str>>,
    pub at: Position,
    pub node: Node,
}

impl Node {
    pub fn new(data: Data, at: Position) -> Self {
        Self { data, source_text: None, stored: None, at }
    }

    pub fn is_null(&self) -> bool {
        matches!(self.data, Data::Plain(Value::Null))
    }

    /// Whether [`Self::into_value`] loses the type of a scalar or key.
    pub fn has_more_types(&self) -> bool {
        match &self.data {
            Data::Plain(_) => self.stored.is_some(),
            Data::List(items) => items.iter().any(Self::has_more_types),
            Data::Map(entries) => {
                entries.iter().any(|entry| entry.typed_key.is_some() || entry.node.has_more_types())
            }
        }
    }

    /// The [`stored`] form, in which all scalars and keys keep their types.
    pub fn into_stored(self) -> Value {
        match (self.data, self.stored) {
            (_, Some(stored)) => Value::String(stored.into()),
            (Data::Plain(Value::String(text)), _) => Value::String(stored_text(text)),
            (Data::Plain(value), _) => value,
            (Data::List(items), _) => items.into_iter().map(Self::into_stored).collect(),
            (Data::Map(entries), _) => {
                let pair = |Entry { key, typed_key, node, .. }: Entry| {
                    (typed_key.map_or_else(|| stored_text(key), String::from), node.into_stored())
                };
                Value::Object(entries.into_iter().map(pair).collect())
            }
        }
    }

    /// Ordinary JSON. Keys, and scalars that JSON lacks, are strings.
    pub fn into_value(self) -> Value {
        match self.data {
            Data::Plain(value) => value,
            Data::List(items) => Value::Array(items.into_iter().map(Self::into_value).collect()),
            Data::Map(entries) => Value::Object(
                entries.into_iter().map(|entry| (entry.key, entry.node.into_value())).collect(),
            ),
        }
    }
}

impl Entry {
    /// An entry whose key is a string.
    pub fn new(key: impl Into<String>, at: Position, node: Node) -> Self {
        Self { key: key.into(), non_text_source: None, typed_key: None, at, node }
    }

    pub fn stored_key(&self) -> &str {
        self.typed_key.as_deref().unwrap_or(&self.key)
    }
}

/// Escapes a string that would be mistaken for a value of another type.
fn stored_text(string: String) -> String {
    if stored::is_tagged(&string) {
        text::from_bytes(string.as_bytes()).into_owned()
    } else {
        string
    }
}
