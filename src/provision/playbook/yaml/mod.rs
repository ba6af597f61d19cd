//! YAML as Ansible reads it, with the location of each node.

mod node;
mod quotes;
mod write;

pub use node::{Entry, Node, Yaml};
pub use write::YamlStyle;

use crate::{PlaybookError, SourceLocation};
use mesoform_inventory::read_tag;
use mesoform_yaml::{Data, Duplicate, Position};
use std::path::Path;
use std::sync::Arc;

/// The key that marks a string which is never rendered.
pub const UNSAFE: &str = mesoform_inventory::UNSAFE;
/// The key that marks a string which Ansible Vault has encrypted.
pub const VAULT: &str = mesoform_inventory::vault::VAULT;

/// A document that is not empty.
pub struct Document {
    pub top: Node,
    /// Warnings about keys.
    pub warnings: Vec<String>,
}

/// Reads the only document in `text`. `None` if it is empty.
///
/// # Errors
/// The text is not valid YAML, or has several documents.
pub fn document(text: &str, file: &Arc<Path>) -> Result<Option<Document>, PlaybookError> {
    let location = |at: Position| SourceLocation::new(file, at.line, at.column);
    let warning = |Duplicate { key, first, second }: Duplicate| {
        format!(
            "{}: the key '{key}' is in the same dictionary at {}, and only the last one counts",
            location(second),
            location(first)
        )
    };
    let about_number = |mesoform_yaml::Entry { key, at, .. }: &mesoform_yaml::Entry| {
        format!(
            "{}: keys such as {key} are read as text: [{key}] finds the value, but loops, sort and to_yaml see '{key}'",
            location(*at)
        )
    };
    match mesoform_yaml::document(text, read_tag) {
        Ok(found) => Ok(found.map(|found| Document {
            warnings: found
                .duplicates
                .into_iter()
                .map(warning)
                .chain(first_number_key(&found.top).map(about_number))
                .collect(),
            top: Node::of_file(found.top, file),
        })),
        Err(error) => Err(PlaybookError::Yaml { location: location(error.at), cause: error.cause }),
    }
}

/// Variables are held as JSON, whose keys are strings.
fn first_number_key(node: &mesoform_yaml::Node) -> Option<&mesoform_yaml::Entry> {
    match &node.data {
        Data::Plain(_) => None,
        Data::List(items) => items.iter().find_map(first_number_key),
        Data::Map(entries) => entries.iter().find_map(|entry| {
            let is_number = entry.non_text_source.is_some() && entry.key.parse::<f64>().is_ok();
            if is_number { Some(entry) } else { first_number_key(&entry.node) }
        }),
    }
}
