/// A value and its line.
#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    /// 1-based.
    pub line: usize,
    pub value: Value,
}

/// A key of a mapping.
#[derive(Debug, Clone, PartialEq)]
pub struct Entry {
    pub key: String,
    pub line: usize,
    pub node: Node,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    Null,
    Bool(bool),
    /// The number and its original text: `0644` is 420.
    Int(i64, String),
    Float(f64),
    Text(String),
    /// `!!binary`
    Bytes(Vec<u8>),
    List(Vec<Node>),
    Map(Vec<Entry>),
}

impl Node {
    pub fn mapping(line: usize) -> Self {
        Self { line, value: Value::Map(Vec::new()) }
    }

    pub fn text(line: usize, text: &str) -> Self {
        Self { line, value: Value::Text(text.to_owned()) }
    }

    /// The value of a key, if this is a mapping.
    pub fn get(&self, key: &str) -> Option<&Self> {
        let Value::Map(entries) = &self.value else { return None };
        entries.iter().find(|entry| entry.key == key).map(|entry| &entry.node)
    }

    /// Removes a key from a mapping, and returns its value unless that is null.
    pub fn take(&mut self, key: &str) -> Option<Self> {
        let Value::Map(entries) = &mut self.value else { return None };
        let index = entries.iter().position(|entry| entry.key == key)?;
        Some(entries.remove(index).node).filter(|node| node.value != Value::Null)
    }

    /// Adds a key to a mapping that lacks it.
    pub fn set_default(&mut self, key: &str, node: Self) {
        if self.get(key).is_none()
            && let Value::Map(entries) = &mut self.value
        {
            entries.push(Entry { key: key.to_owned(), line: node.line, node });
        }
    }

    /// Name of the type for error messages.
    pub fn kind(&self) -> &'static str {
        match self.value {
            Value::Null => "null",
            Value::Bool(_) => "a boolean",
            Value::Int(..) | Value::Float(_) => "a number",
            Value::Text(_) => "a text",
            Value::Bytes(_) => "binary",
            Value::List(_) => "a list",
            Value::Map(_) => "a mapping",
        }
    }

    /// A scalar as Python's `str` formats it.
    pub fn scalar_text(&self) -> Option<String> {
        Some(match &self.value {
            Value::Null => "None".to_owned(),
            Value::Bool(true) => "True".to_owned(),
            Value::Bool(false) => "False".to_owned(),
            Value::Int(number, _) => number.to_string(),
            Value::Float(number) => format!("{number:?}"),
            Value::Text(text) => text.clone(),
            Value::Bytes(_) | Value::List(_) | Value::Map(_) => return None,
        })
    }
}
