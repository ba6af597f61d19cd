//! Builds nodes from the events of a YAML parser.

use crate::pyyaml::{parser, standardized};
use crate::scalar::beyond_json;
use crate::tag::{tagged, tagged_beyond_json};
use crate::{Data, Entry, Node, Position, ReadTag, plain_scalar};
use indexmap::IndexMap;
use mesoform_value::Value as Typed;
use serde_json::Value;
use serde_saphyr::granit_parser::{
    Event, Marker, Parser, ScalarStyle, ScanError, Span, StrInput, Tag,
};
use std::collections::{HashMap, HashSet};

/// Limits on the number of nodes and bytes of text that are copied for anchors and aliases. Nested
/// aliases can make a document grow exponentially.
const MAX_COPIED_NODES: usize = 2_000_000;
const MAX_COPIED_BYTES: usize = 64 << 20;
/// Maximum nesting depth, including the levels that aliases add. The depth is limited because the
/// code that processes values is recursive. `serde_json` reads up to 127 levels.
const MAX_DEPTH: usize = 100;
const TOO_DEEP: &str = "the values are nested too deeply";

/// Up to this number of keys, comparing all pairs is faster than hashing them.
const MAX_COMPARED_KEYS: usize = 8;

/// A document that is not empty.
#[derive(Clone, Debug, PartialEq)]
pub struct Document {
    pub top: Node,
    pub duplicates: Vec<Duplicate>,
}

/// A duplicate key in a mapping. The last one wins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Duplicate {
    pub key: String,
    pub first: Position,
    pub second: Position,
}

/// A parse error and its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct YamlError {
    pub at: Position,
    pub cause: String,
}

/// Reads the only document in `text`. Returns `None` if it is empty.
///
/// # Errors
/// The text is not valid YAML, has several documents, unknown tags or values that do not fit their tags, or is too
/// large because of its aliases.
pub fn document(text: &str, read_tag: ReadTag) -> Result<Option<Document>, YamlError> {
    compose(text, read_tag).or_else(|error| match standardized(text) {
        Some(text) => compose(&text, read_tag),
        None => Err(error),
    })
}

fn compose(text: &str, read_tag: ReadTag) -> Result<Option<Document>, YamlError> {
    let last_line = text.rsplit('\n').next().unwrap_or_default();
    let mut composer = Composer {
        parser: parser(text),
        read_tag,
        unterminated_end: (!last_line.trim().is_empty()).then_some(text.len()),
        anchors: HashMap::new(),
        duplicates: Vec::new(),
        copied_nodes: 0,
        copied_bytes: 0,
        depth: 0,
    };
    let Some((event, span)) = composer.next()? else { return Ok(None) };
    let top = composer.node(event, &span)?;
    match composer.next()? {
        None if top.is_null() => Ok(None),
        None => Ok(Some(Document { top, duplicates: composer.duplicates })),
        Some((_, span)) => Err(error(&span, "the file has a second document; keep only one")),
    }
}

struct Composer<'a> {
    parser: Parser<'a, StrInput<'a>>,
    read_tag: ReadTag,
    /// The byte offset of the text's end, if its last line is not blank and has no line break.
    unterminated_end: Option<usize>,
    anchors: HashMap<usize, Node>,
    duplicates: Vec<Duplicate>,
    copied_nodes: usize,
    copied_bytes: usize,
    depth: usize,
}

impl<'a> Composer<'a> {
    /// The next event that is a node or ends a collection. `None` at the end of the text.
    fn next(&mut self) -> Result<Option<(Event<'a>, Span)>, YamlError> {
        loop {
            match self.parser.next_event().transpose().map_err(|e| syntax_error(&e))? {
                None => return Ok(None),
                Some((event, span)) if event.is_node() => return Ok(Some((event, span))),
                Some(end @ (Event::SequenceEnd { .. } | Event::MappingEnd { .. }, _)) => {
                    return Ok(Some(end));
                }
                Some(_) => {}
            }
        }
    }

    /// Like [`Self::next`], but the end of the document is an error.
    fn next_or_error(&mut self) -> Result<(Event<'a>, Span), YamlError> {
        let at = Position { line: 1, column: 1 };
        let incomplete = || YamlError { at, cause: "the document is incomplete".to_owned() };
        self.next()?.ok_or_else(incomplete)
    }

    /// Builds the node that begins with `event`, and checks the depth.
    fn node(&mut self, event: Event<'a>, span: &Span) -> Result<Node, YamlError> {
        if self.depth == MAX_DEPTH {
            return Err(error(span, TOO_DEEP));
        }
        self.depth += 1;
        let node = self.node_without_check(event, span);
        self.depth -= 1;
        node
    }

    /// Same as [`Self::node`], without checking the depth.
    fn node_without_check(&mut self, event: Event<'a>, span: &Span) -> Result<Node, YamlError> {
        let at = position(&span.start);
        let (node, anchor) = match event {
            Event::Alias { anchor_id: id, .. } => {
                let node = self.anchors.get(&id).cloned();
                let node = node.ok_or_else(|| error(span, "an alias refers to itself"))?;
                self.count_copy(&node, self.depth, span)?;
                return Ok(node);
            }
            Event::Scalar { value: text, style, anchor_id: anchor, tag, .. } => {
                let text = self.without_added_break(&text, style, span);
                let is_plain = matches!(style, ScalarStyle::Plain { .. });
                let is_typed = is_plain && tag.is_none();
                let value = if is_typed { plain_scalar(text) } else { text.into() };
                let data = self.with_tag(Data::Plain(value), tag.as_deref(), span)?;
                let typed = match (&data, tag.as_deref()) {
                    (Data::Plain(Value::Number(_)), _) => None,
                    (_, Some(tag)) => tagged_beyond_json(tag, text),
                    (_, None) if is_plain => beyond_json(text),
                    (_, None) => None,
                };
                let stored = typed.as_ref().and_then(stored_key);
                (Node { data, source_text: is_plain.then(|| Box::from(text)), stored, at }, anchor)
            }
            Event::SequenceStart { anchor_id: anchor, tag, .. } => {
                let data = Data::List(self.sequence()?);
                (Node::new(self.with_tag(data, tag.as_deref(), span)?, at), anchor)
            }
            Event::MappingStart { anchor_id: anchor, tag, .. } => {
                let data = Data::Map(self.entries()?);
                (Node::new(self.with_tag(data, tag.as_deref(), span)?, at), anchor)
            }
            _ => return Err(error(span, "a value is missing")),
        };
        if anchor != 0 {
            self.count_copy(&node, self.depth, span)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    /// If the document ends with a block scalar such as `|` and has no final line break, the parser
    /// adds a line break to the value. This function removes it, since PyYAML adds none.
    fn without_added_break<'t>(&self, text: &'t str, style: ScalarStyle, span: &Span) -> &'t str {
        let is_block = matches!(style, ScalarStyle::Literal { .. } | ScalarStyle::Folded { .. });
        match is_block
            && self.unterminated_end.is_some()
            && span.end.byte_offset() == self.unterminated_end
        {
            true => text.strip_suffix('\n').unwrap_or(text),
            false => text,
        }
    }

    /// Adds a copy of `node` at nesting level `depth` to the totals, and checks all limits.
    fn count_copy(&mut self, node: &Node, depth: usize, span: &Span) -> Result<(), YamlError> {
        if depth > MAX_DEPTH {
            return Err(error(span, TOO_DEEP));
        }
        self.copied_nodes += 1;
        match &node.data {
            Data::Plain(Value::String(text)) => self.copied_bytes += text.len(),
            // The value of a tag such as `!vault`.
            Data::Plain(Value::Object(map)) => {
                self.copied_bytes +=
                    map.values().filter_map(Value::as_str).map(str::len).sum::<usize>();
            }
            Data::Plain(_) => {}
            Data::List(items) => {
                items.iter().try_for_each(|item| self.count_copy(item, depth + 1, span))?;
            }
            Data::Map(entries) => {
                for entry in entries {
                    self.copied_bytes += entry.key.len();
                    self.count_copy(&entry.node, depth + 1, span)?;
                }
            }
        }
        if self.copied_nodes > MAX_COPIED_NODES || self.copied_bytes > MAX_COPIED_BYTES {
            return Err(error(span, "the document is too large because of its aliases"));
        }
        Ok(())
    }

    fn sequence(&mut self) -> Result<Vec<Node>, YamlError> {
        let mut items = Vec::new();
        loop {
            match self.next_or_error()? {
                (Event::SequenceEnd { .. }, _) => return Ok(items),
                (event, span) => items.push(self.node(event, &span)?),
            }
        }
    }

    fn entries(&mut self) -> Result<Vec<Entry>, YamlError> {
        let (mut explicit, mut merged) = (Vec::new(), Vec::new());
        loop {
            let (event, span) = self.next_or_error()?;
            if matches!(event, Event::MappingEnd { .. }) {
                if merged.is_empty() {
                    return Ok(self.distinct(explicit, 0));
                }
                let merged_count = merged.len();
                merged.append(&mut explicit);
                return Ok(self.distinct(merged, merged_count));
            }
            let is_merge = matches!(
                &event,
                Event::Scalar { value, style: ScalarStyle::Plain { .. }, .. } if value == "<<"
            );
            let entry = self.key(event, &span)?;
            let (event, value_span) = self.next_or_error()?;
            let node = self.node(event, &value_span)?;
            if is_merge {
                merged.extend(merged_entries(node, &value_span)?);
            } else {
                explicit.push(Entry { node, ..entry });
            }
        }
    }

    /// Reads a key. The value of the entry is null.
    fn key(&mut self, event: Event<'a>, span: &Span) -> Result<Entry, YamlError> {
        let at = position(&span.start);
        let node = Node::new(Data::Plain(Value::Null), at);
        // Fast path that avoids a copy: nearly all keys are plain strings without an anchor (0) or a tag.
        if let Event::Scalar {
            value: text,
            style: ScalarStyle::Plain { .. },
            anchor_id: 0,
            tag: None,
            ..
        } = &event
            && let Value::String(key) = plain_scalar(text)
            && beyond_json(text).is_none()
        {
            return Ok(Entry::new(key, at, node));
        }
        let key = self.node(event, span)?;
        let (non_text_source, typed_key) = match &key.data {
            Data::Plain(value) if !value.is_string() => {
                (key.source_text.clone(), stored_key(&Typed::from_stored(value)))
            }
            _ => (None, key.stored.clone()),
        };
        Ok(Entry { key: key_text(key, span)?, non_text_source, typed_key, at, node })
    }

    /// Keeps the last entry of each key, in the place of the first, as in Python. The first
    /// `merged_count` entries come from merge keys (`<<`), so overriding them is not reported as a
    /// duplicate.
    fn distinct(&mut self, entries: Vec<Entry>, merged_count: usize) -> Vec<Entry> {
        let is_distinct = if entries.len() <= MAX_COMPARED_KEYS {
            let is_new = |at: usize| {
                entries[..at].iter().all(|earlier| earlier.stored_key() != entries[at].stored_key())
            };
            (1..entries.len()).all(is_new)
        } else {
            let mut keys = HashSet::with_capacity(entries.len());
            entries.iter().all(|entry| keys.insert(entry.stored_key()))
        };
        if is_distinct {
            return entries;
        }
        let mut last_entries: IndexMap<String, (usize, Entry)> =
            IndexMap::with_capacity(entries.len());
        for (number, entry) in entries.into_iter().enumerate() {
            let second = entry.at;
            let earlier = last_entries.insert(entry.stored_key().to_owned(), (number, entry));
            if let Some((_, Entry { key, at: first, .. })) =
                earlier.filter(|(number, _)| *number >= merged_count)
            {
                self.duplicates.push(Duplicate { key, first, second });
            }
        }
        last_entries.into_values().map(|(_, entry)| entry).collect()
    }

    /// Applies the tag of a string, a list or a mapping, if it has one.
    fn with_tag(&self, data: Data, tag: Option<&Tag>, span: &Span) -> Result<Data, YamlError> {
        let Some(tag) = tag else { return Ok(data) };
        // Report the position of the tag, since the value may begin on a later line.
        let at = position(&span.tag_start().unwrap_or(span.start));
        tagged(tag, data, self.read_tag).map_err(|cause| YamlError { at, cause })
    }
}

/// The entries of a merge key. The first mapping has the highest priority, so it comes last.
fn merged_entries(node: Node, span: &Span) -> Result<Vec<Entry>, YamlError> {
    let parts = match node.data {
        Data::List(parts) => parts,
        _ => vec![node],
    };
    let mut entries = Vec::new();
    for part in parts.into_iter().rev() {
        match part.data {
            Data::Map(map) => entries.extend(map),
            _ => return Err(error(span, "<< needs a mapping or a list of mappings")),
        }
    }
    Ok(entries)
}

fn stored_key(scalar: &Typed) -> Option<Box<str>> {
    scalar.to_stored_key().ok().map(String::into_boxed_str)
}

fn key_text(key: Node, span: &Span) -> Result<String, YamlError> {
    match key.data {
        Data::Plain(Value::String(text)) => Ok(text),
        Data::Plain(Value::Array(_) | Value::Object(_)) | Data::List(_) | Data::Map(_) => {
            Err(error(
                span,
                "a key must be a simple value; put quotes around a value that begins with {",
            ))
        }
        Data::Plain(other) => Ok(other.to_string()),
    }
}

fn position(marker: &Marker) -> Position {
    Position { line: marker.line(), column: marker.col() + 1 }
}

fn error(span: &Span, cause: &str) -> YamlError {
    YamlError { at: position(&span.start), cause: cause.to_owned() }
}

fn syntax_error(error: &ScanError) -> YamlError {
    let mut cause = error.info();
    // This error is usually caused by a colon in an unquoted string.
    if cause.contains("mapping values") {
        cause.push_str("; put quotes around the whole value");
    }
    YamlError { at: position(error.marker()), cause }
}
