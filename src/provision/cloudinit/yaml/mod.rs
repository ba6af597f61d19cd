//! YAML as cloud-init reads it, with the line of each value.

mod node;

pub use node::{Entry, Node, Value};

use crate::document_error::ErrorCollector;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mesoform_yaml::{Data, Duplicate};
use serde_json::{Value as Json, json};

/// The only supported tag that is not in YAML's core schema. [`read_tag`] returns its text as an object with this key.
const BINARY: &str = "!!binary";
const REMEDY: &str = "correct the YAML syntax";

/// Parses the only document in `text`, and reports errors. `offset` is added to all lines.
pub fn document(text: &str, offset: usize, errors: &ErrorCollector) -> Option<Node> {
    let document = match mesoform_yaml::document(text, read_tag) {
        Ok(document) => document?,
        Err(error) => {
            errors.add(offset + error.at.line, error.cause, REMEDY);
            return None;
        }
    };
    for Duplicate { key, second, .. } in document.duplicates {
        let remedy = "remove one of them; cloud-init would only use the last one";
        errors.add(offset + second.line, format!("{key} is defined twice"), remedy);
    }
    Some(node(document.top, offset, errors))
}

fn read_tag(tag: &str, data: Data) -> Option<Result<Data, String>> {
    (tag == BINARY).then(|| match data {
        Data::Plain(text) => Ok(Data::Plain(json!({ BINARY: text }))),
        Data::List(_) | Data::Map(_) => Err(format!("{BINARY} needs a text")),
    })
}

fn node(node: mesoform_yaml::Node, offset: usize, errors: &ErrorCollector) -> Node {
    let line = offset + node.at.line;
    let entry = |entry: mesoform_yaml::Entry| Entry {
        key: entry.key,
        line: offset + entry.at.line,
        node: self::node(entry.node, offset, errors),
    };
    let value = match node.data {
        Data::Plain(Json::Null) => Value::Null,
        Data::Plain(Json::Bool(value)) => Value::Bool(value),
        Data::Plain(Json::Number(number)) => {
            let source_text = node.source_text.map_or_else(|| number.to_string(), String::from);
            match (number.as_i64(), number.as_f64()) {
                (Some(whole), _) => Value::Int(whole, source_text),
                (None, Some(float)) => Value::Float(float),
                (None, None) => Value::Text(source_text),
            }
        }
        Data::Plain(Json::String(text)) => Value::Text(text),
        // The object from `read_tag`.
        Data::Plain(marked) => binary(marked[BINARY].as_str().unwrap_or_default(), line, errors),
        Data::List(items) => {
            Value::List(items.into_iter().map(|item| self::node(item, offset, errors)).collect())
        }
        Data::Map(entries) => Value::Map(entries.into_iter().map(entry).collect()),
    };
    Node { line, value }
}

fn binary(text: &str, line: usize, errors: &ErrorCollector) -> Value {
    let letters: String = text.split_whitespace().collect();
    let bytes = STANDARD.decode(letters).unwrap_or_else(|error| {
        errors.add(line, format!("!!binary is not valid base64: {error}"), REMEDY);
        Vec::new()
    });
    Value::Bytes(bytes)
}
