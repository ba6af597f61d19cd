//! YAML as Ansible reads it, with the location of each node.

mod node;

pub use node::{Entry, Node, Yaml};

use crate::{PlaybookError, SourceLocation};
use mesoform_inventory::yaml_document;
use mesoform_yaml::{Duplicate, Position};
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
    let accepts_bytes = true;
    match yaml_document(text, accepts_bytes) {
        Ok(found) => Ok(found.map(|found| Document {
            warnings: found.duplicates.into_iter().map(warning).collect(),
            top: Node::of_file(found.top, file),
        })),
        Err(error) => Err(PlaybookError::Yaml { location: location(error.at), cause: error.cause }),
    }
}
