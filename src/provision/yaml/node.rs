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
    pub at: Position,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Data {
    /// A string, number, boolean or null, or an object for a tag such as `!vault`.
    Plain(Value),
    List(Vec<Node>),
    /// The keys are distinct and in the same order as in PyYAML: merged entries (`<<`) come first.
    Map(Vec<Entry>),
}

/// An entry of a mapping: the key, the position of the key, and the value.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    pub key: String,
    /// The source text of the key, if YAML does not parse it as a string: `no`, `010`.
    pub non_text_source: Option<Box<str>>,
    pub at: Position,
    pub node: Node,
}

impl Node {
    pub fn new(data: Data, at: Position) -> Self {
        Self { data, source_text: None, at }
    }

    pub fn is_null(&self) -> bool {
        matches!(self.data, Data::Plain(Value::Null))
    }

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
        Self { key: key.into(), non_text_source: None, at, node }
    }
}
