//! Reads TOML files, with the position of each value.

use crate::node::{Data, Entry, Node, Position};
use serde_json::{Number, Value};
use std::ops::Range;
use toml_edit::{Document, InlineTable, Item, Key, Table, Value as Toml};

/// The entries of a TOML text.
///
/// # Errors
/// The position and cause of a syntax error.
pub(crate) fn document(text: &str) -> Result<Vec<Entry>, (Position, String)> {
    let converter = Converter::of(text);
    match Document::parse(text) {
        Ok(document) => Ok(converter.table(document.as_table())),
        Err(error) => Err((converter.position(error.span()), error.message().to_owned())),
    }
}

/// Converts the parts of a document to entries and nodes with positions.
struct Converter<'a> {
    text: &'a str,
    /// Offset of each line.
    line_offsets: Vec<usize>,
}

impl<'a> Converter<'a> {
    fn of(text: &'a str) -> Self {
        let ends = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n');
        Self { text, line_offsets: std::iter::once(0).chain(ends.map(|(at, _)| at + 1)).collect() }
    }

    fn position(&self, span: Option<Range<usize>>) -> Position {
        let Some(offset) = span.map(|span| span.start) else { return Position::default() };
        let line = self.line_offsets.partition_point(|begin| *begin <= offset);
        let begin = self.line_offsets.get(line.saturating_sub(1)).copied().unwrap_or(0);
        let before = self.text.get(begin..offset).unwrap_or_default();
        Position { line, column: before.chars().count() + 1 }
    }

    fn table(&self, table: &Table) -> Vec<Entry> {
        let entry = |(name, item): (&str, &Item)| self.entry(name, table.key(name), item);
        table.iter().map(entry).collect()
    }

    fn inline_table(&self, table: &InlineTable) -> Vec<Entry> {
        let entry = |(name, value): (&str, &Toml)| {
            let at = self.position(table.key(name).and_then(Key::span));
            Entry::new(name, at, self.value(value, at))
        };
        table.iter().map(entry).collect()
    }

    fn entry(&self, name: &str, key: Option<&Key>, item: &Item) -> Entry {
        let at = self.position(key.and_then(Key::span));
        let data = match item {
            Item::None => Data::Plain(Value::Null),
            Item::Value(value) => {
                return Entry::new(name, at, self.value(value, at));
            }
            Item::Table(table) => Data::Map(self.table(table)),
            Item::ArrayOfTables(tables) => {
                let node = |table| Node::new(Data::Map(self.table(table)), at);
                Data::List(tables.iter().map(node).collect())
            }
        };
        Entry::new(name, at, Node::new(data, at))
    }

    fn value(&self, value: &Toml, at: Position) -> Node {
        let data = match value {
            Toml::String(text) => Data::Plain(text.value().clone().into()),
            Toml::Integer(number) => Data::Plain((*number.value()).into()),
            Toml::Float(number) => Data::Plain(match Number::from_f64(*number.value()) {
                Some(number) => Value::Number(number),
                None => number.value().to_string().into(),
            }),
            Toml::Boolean(truth) => Data::Plain((*truth.value()).into()),
            Toml::Datetime(time) => Data::Plain(time.value().to_string().into()),
            Toml::Array(items) => Data::List(items.iter().map(|v| self.value(v, at)).collect()),
            Toml::InlineTable(table) => Data::Map(self.inline_table(table)),
        };
        let is_quoted = matches!(value, Toml::String(_));
        let source_text = value.span().filter(|_| !is_quoted).and_then(|span| self.text.get(span));
        let typed = match value {
            Toml::Float(number) if !number.value().is_finite() => Some((*number.value()).into()),
            Toml::Datetime(time) => mesoform_yaml::timestamp(&time.value().to_string()),
            _ => None,
        };
        let stored = typed.and_then(|typed| typed.to_stored_key().ok()).map(Into::into);
        Node { data, source_text: source_text.map(Into::into), stored, at }
    }
}
