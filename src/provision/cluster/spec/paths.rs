//! Paths in inventories.

use super::SpecErrors;
use mesoform_identity::{IdentityError, Secret, read_secret};
use mesoform_inventory::{Inventory, Origin};
use std::path::{Path, PathBuf};

/// The folder of the inventory, against which relative paths are resolved.
pub fn inventory_folder(inventory: &Inventory) -> PathBuf {
    inventory.source().folder().map_or_else(|| PathBuf::from("."), PathBuf::from)
}

/// Resolves a path in an inventory: `~/` is the operator's home folder; other paths are relative
/// to the inventory's `folder`.
pub fn resolve_path(text: &str, folder: &Path) -> PathBuf {
    match (text.strip_prefix("~/"), std::env::home_dir()) {
        (Some(rest), Some(home)) => home.join(rest),
        _ => folder.join(text),
    }
}

/// A file, and the position of the variable that names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedFile {
    pub path: PathBuf,
    pub origin: Origin,
}

impl NamedFile {
    /// Resolves the path with [`resolve_path`].
    pub(super) fn new(text: &str, folder: &Path, origin: &Origin) -> Self {
        Self { path: resolve_path(text, folder), origin: origin.clone() }
    }

    pub(super) fn read_text(&self, spec_errors: &mut SpecErrors) -> Option<String> {
        let read = std::fs::read_to_string(&self.path);
        let read = read.map_err(|source| IdentityError::Read { path: self.path.clone(), source });
        self.or_add_error(read, spec_errors)
    }

    pub(super) fn read_key(&self, spec_errors: &mut SpecErrors) -> Option<Secret> {
        self.or_add_error(read_secret(&self.path), spec_errors)
    }

    /// Adds an error at the position of the variable if the file could not be read.
    fn or_add_error<T>(
        &self,
        read: Result<T, IdentityError>,
        spec_errors: &mut SpecErrors,
    ) -> Option<T> {
        read.map_err(|error| spec_errors.add(&self.origin, error.to_string(), "")).ok()
    }
}
