use super::VAULT;
use crate::SourceLocation;
use mesoform_inventory::decrypted_value;
use mesoform_value::stored::plain_text;
use mesoform_yaml::Data;
use serde_json::Value;
use std::path::Path;
use std::sync::Arc;

/// A value and its position.
#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    pub location: SourceLocation,
    pub yaml: Yaml,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Yaml {
    /// A scalar in the stored form; also a string with a tag such as `!unsafe`.
    Scalar(Value),
    List(Vec<Node>),
    Map(Vec<Entry>),
}

/// A key of a mapping with its value. `location`: the position of the key.
#[derive(Debug, Clone, PartialEq)]
pub struct Entry {
    pub key: String,
    /// The stored form of a key that is no string.
    pub typed_key: Option<Box<str>>,
    pub location: SourceLocation,
    pub node: Node,
}

impl Node {
    /// Converts a parsed node, and adds `file` to all its positions.
    pub(super) fn of_file(node: mesoform_yaml::Node, file: &Arc<Path>) -> Self {
        let entry = |entry: mesoform_yaml::Entry| Entry {
            key: entry.key,
            typed_key: entry.typed_key,
            location: SourceLocation::new(file, entry.at.line, entry.at.column),
            node: Self::of_file(entry.node, file),
        };
        let location = SourceLocation::new(file, node.at.line, node.at.column);
        let yaml = match node.data {
            Data::Plain(_) => Yaml::Scalar(node.into_stored()),
            Data::List(items) => {
                Yaml::List(items.into_iter().map(|item| Self::of_file(item, file)).collect())
            }
            Data::Map(entries) => Yaml::Map(entries.into_iter().map(entry).collect()),
        };
        Self { location, yaml }
    }

    /// Converts a value that no file contains. All its parts get the same location.
    pub fn of_value(value: Value, location: &SourceLocation) -> Self {
        let node = |value| Self::of_value(value, location);
        let entry = |(key, value)| Entry {
            key,
            typed_key: None,
            location: location.clone(),
            node: node(value),
        };
        let yaml = match value {
            Value::Array(items) => Yaml::List(items.into_iter().map(node).collect()),
            Value::Object(map) => Yaml::Map(map.into_iter().map(entry).collect()),
            scalar => Yaml::Scalar(scalar),
        };
        Self { location: location.clone(), yaml }
    }

    /// Decrypts the encrypted strings. A string stays encrypted if `decrypt` returns `None`.
    pub fn decrypt(&mut self, decrypt: &dyn Fn(&str) -> Option<String>) {
        match &mut self.yaml {
            Yaml::Scalar(value) => {
                let text = value.get(VAULT).and_then(Value::as_str);
                if let Some(plaintext) = text.and_then(decrypt) {
                    *value = decrypted_value(plaintext);
                }
            }
            Yaml::List(items) => items.iter_mut().for_each(|item| item.decrypt(decrypt)),
            Yaml::Map(entries) => {
                // JSON has no tags, so `ansible-inventory` writes an encrypted text as a mapping.
                let text = match &entries[..] {
                    [entry] if entry.key == VAULT => entry.node.text(),
                    _ => None,
                };
                match text.and_then(decrypt) {
                    Some(plaintext) => self.yaml = Yaml::Scalar(decrypted_value(plaintext)),
                    None => entries.iter_mut().for_each(|entry| entry.node.decrypt(decrypt)),
                }
            }
        }
    }

    /// The node in the stored form. The last duplicate key wins.
    pub fn value(&self) -> Value {
        match &self.yaml {
            Yaml::Scalar(value) => value.clone(),
            Yaml::List(items) => items.iter().map(Self::value).collect(),
            Yaml::Map(entries) => {
                let key =
                    |entry: &Entry| entry.typed_key.as_deref().unwrap_or(&entry.key).to_owned();
                let entries = entries.iter().map(|entry| (key(entry), entry.node.value()));
                Value::Object(entries.collect())
            }
        }
    }

    pub fn is_null(&self) -> bool {
        self.yaml == Yaml::Scalar(Value::Null)
    }

    pub fn text(&self) -> Option<&str> {
        match &self.yaml {
            Yaml::Scalar(Value::String(text)) => Some(plain_text(text)),
            _ => None,
        }
    }

    pub fn entries(&self) -> Option<&[Entry]> {
        match &self.yaml {
            Yaml::Map(entries) => Some(entries),
            _ => None,
        }
    }

    pub fn items(&self) -> Option<&[Self]> {
        match &self.yaml {
            Yaml::List(items) => Some(items),
            _ => None,
        }
    }

    pub fn get(&self, key: &str) -> Option<&Self> {
        self.entries()?.iter().rev().find(|entry| entry.key == key).map(|entry| &entry.node)
    }

    /// The type, for messages.
    pub fn kind(&self) -> &'static str {
        match &self.yaml {
            Yaml::Scalar(Value::Null) => "null",
            Yaml::Scalar(Value::String(_)) => "a text",
            Yaml::Scalar(Value::Bool(_)) => "a boolean",
            Yaml::Scalar(Value::Number(_)) => "a number",
            Yaml::Scalar(_) => "a text with a tag",
            Yaml::List(_) => "a list",
            Yaml::Map(_) => "a mapping",
        }
    }
}
