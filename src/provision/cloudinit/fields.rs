use crate::document_error::ErrorCollector;
use crate::yaml::{Entry, Node, Value};
use mesoform_inventory::closest_name;

/// The keys of a mapping. Keys that no module reads are reported as errors.
pub struct Fields<'a> {
    /// Where the mapping is in the document, for messages: `users[2]`, or empty for the whole document.
    pub location: String,
    pub line: usize,
    pub errors: &'a ErrorCollector,
    entries: &'a [Entry],
    known_keys: Vec<&'static str>,
}

impl<'a> Fields<'a> {
    /// Returns `None` and reports an error if `node` is not a mapping.
    pub fn of(
        node: &'a Node,
        location: impl Into<String>,
        errors: &'a ErrorCollector,
    ) -> Option<Self> {
        let location = location.into();
        match &node.value {
            Value::Map(entries) => {
                Some(Self { location, line: node.line, errors, entries, known_keys: Vec::new() })
            }
            _ => {
                wrong_type(errors, node, &location, "a mapping");
                None
            }
        }
    }

    /// The value of `key`, which may be null. Marks the key as known for [`Self::finish`].
    pub fn node_or_null(&mut self, key: &'static str) -> Option<&'a Node> {
        self.known_keys.push(key);
        self.entries.iter().find(|entry| entry.key == key).map(|entry| &entry.node)
    }

    /// The value of `key`, or `None` if it is null.
    pub fn node(&mut self, key: &'static str) -> Option<&'a Node> {
        self.node_or_null(key).filter(|node| node.value != Value::Null)
    }

    /// Where the value of a key is in the document, for messages.
    pub fn location_of(&self, key: &str) -> String {
        if self.location.is_empty() { key.to_owned() } else { format!("{}: {key}", self.location) }
    }

    pub fn text(&mut self, key: &'static str) -> Option<String> {
        let node = self.node(key)?;
        text(node, &self.location_of(key), self.errors)
    }

    /// A non-empty text.
    pub fn required(&mut self, key: &'static str) -> Option<String> {
        match self.node(key) {
            Some(node) => text(node, &self.location_of(key), self.errors).filter(|text| {
                let is_set = !text.trim().is_empty();
                if !is_set {
                    let cause = format!("{} is empty", self.location_of(key));
                    self.errors.add(node.line, cause, "enter a value");
                }
                is_set
            }),
            None => {
                self.errors.add(
                    self.line,
                    format!("{} is missing", self.location_of(key)),
                    "add it",
                );
                None
            }
        }
    }

    /// A boolean, with all words that cloud-init accepts.
    pub fn flag(&mut self, key: &'static str) -> Option<bool> {
        let node = self.node(key)?;
        let word = node.scalar_text().unwrap_or_default().to_lowercase();
        match word.trim() {
            "true" | "1" | "on" | "yes" => Some(true),
            "false" | "0" | "off" | "no" => Some(false),
            _ => {
                wrong_type(self.errors, node, &self.location_of(key), "true or false");
                None
            }
        }
    }

    /// A list of strings. A single text is a list with one item.
    pub fn texts(&mut self, key: &'static str) -> Option<Vec<String>> {
        let node = self.node(key)?;
        texts(node, &self.location_of(key), self.errors)
    }

    /// The keys of the mapping at `key`.
    pub fn mapping(&mut self, key: &'static str) -> Option<Self> {
        Self::of(self.node(key)?, self.location_of(key), self.errors)
    }

    /// The entries of the mapping at `key`, whose keys the document chooses.
    pub fn entries_of(&mut self, key: &'static str) -> Vec<&'a Entry> {
        sorted(self.mapping(key).map_or(&[], |mapping| mapping.entries))
    }

    /// Reports an error in the value of `key`. `cause` follows its location.
    pub fn invalid(&self, key: &str, cause: &str, remedy: &str) {
        let entry = self.entries.iter().find(|entry| entry.key == key);
        let line = entry.map_or(self.line, |entry| entry.line);
        self.errors.add(line, format!("{} {cause}", self.location_of(key)), remedy);
    }

    /// Reports an error if the unsupported `key` is set.
    pub fn unsupported(&mut self, key: &'static str, remedy: &str) {
        if let Some(node) = self.node(key) {
            self.errors.add(
                node.line,
                format!("{} is not supported", self.location_of(key)),
                remedy,
            );
        }
    }

    /// Reports an error if the flag `key` has another value than `supported`.
    pub fn fixed_flag(&mut self, key: &'static str, supported: bool, remedy: &str) {
        if self.flag(key) == Some(!supported) {
            self.invalid(key, &format!("must be {supported}"), remedy);
        }
    }

    /// Warns if `key`, which has no effect, is set.
    pub fn ignored(&mut self, key: &'static str, remedy: &str) {
        if let Some(node) = self.node(key) {
            self.errors.warn(node.line, format!("{} has no effect", self.location_of(key)), remedy);
        }
    }

    /// Reports the keys that were not read.
    pub fn finish(self) {
        for (line, location, remedy) in self.unknown_keys() {
            self.errors.add(line, format!("{location} is unknown"), remedy);
        }
    }

    /// Warns about the keys that were not read. Only for mappings of which all keys of cloud-init are read.
    pub fn finish_with_warnings(self) {
        for (line, location, remedy) in self.unknown_keys() {
            self.errors.warn(line, format!("{location} is unknown and has no effect"), remedy);
        }
    }

    /// The line, location and remedy of each key that was not read.
    fn unknown_keys(&self) -> impl Iterator<Item = (usize, String, String)> {
        let unknown =
            self.entries.iter().filter(|entry| !self.known_keys.contains(&entry.key.as_str()));
        unknown.map(|entry| {
            let remedy = match closest_name(&entry.key, self.known_keys.iter().copied()) {
                Some(word) => format!("did you mean {word}?"),
                None => "remove it".to_owned(),
            };
            (entry.line, self.location_of(&entry.key), remedy)
        })
    }
}

/// A string, or a number as text. Reports an error for other values.
pub fn text(node: &Node, location: &str, errors: &ErrorCollector) -> Option<String> {
    match node.value {
        Value::Text(_) | Value::Int(..) | Value::Float(_) => node.scalar_text(),
        _ => {
            wrong_type(errors, node, location, "a text");
            None
        }
    }
}

/// A list of strings, or a single string.
pub fn texts(node: &Node, location: &str, errors: &ErrorCollector) -> Option<Vec<String>> {
    match &node.value {
        Value::List(items) => {
            let numbered = items.iter().enumerate();
            let item = |(n, item)| text(item, &format!("{location}[{n}]"), errors);
            Some(numbered.filter_map(item).collect())
        }
        _ => text(node, location, errors).map(|text| vec![text]),
    }
}

/// cloud-init sorts each mapping by its keys before a module reads it.
pub fn sorted(entries: &[Entry]) -> Vec<&Entry> {
    let mut entries: Vec<_> = entries.iter().collect();
    entries.sort_by_key(|entry| &entry.key);
    entries
}

/// The items of a list.
pub fn items<'a>(node: &'a Node, location: &str, errors: &ErrorCollector) -> &'a [Node] {
    match &node.value {
        Value::List(items) => items,
        _ => {
            wrong_type(errors, node, location, "a list");
            &[]
        }
    }
}

pub fn wrong_type(errors: &ErrorCollector, node: &Node, location: &str, wanted: &str) {
    errors.add(node.line, format!("{location} is {}", node.kind()), format!("it must be {wanted}"));
}
