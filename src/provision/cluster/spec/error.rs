use mesoform_inventory::{InventoryError, InventoryErrors, Origin};
use std::fmt;

/// An error in the inventory, with its position, cause and suggested fix.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SpecError {
    /// The position of the error: a line, or the whole inventory.
    pub origin: Origin,
    pub cause: String,
    /// The suggested fix. Empty if `cause` already includes it.
    pub remedy: String,
}

impl fmt::Display for SpecError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.origin, self.cause)?;
        if !self.remedy.is_empty() {
            write!(f, "\n    {}", self.remedy)?;
        }
        Ok(())
    }
}

/// All errors in an inventory, sorted by position.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SpecErrors {
    pub errors: Vec<SpecError>,
    /// Notes about settings that have no effect; see [`super::ignored_settings`]. Such a setting
    /// can be the cause of an error.
    pub notes: Vec<String>,
}

impl From<Vec<SpecError>> for SpecErrors {
    fn from(errors: Vec<SpecError>) -> Self {
        Self { errors, notes: Vec::new() }
    }
}

impl SpecErrors {
    pub(super) fn add(
        &mut self,
        origin: &Origin,
        cause: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        let (origin, cause, remedy) = (origin.clone(), cause.into(), remedy.into());
        self.errors.push(SpecError { origin, cause, remedy });
    }

    /// Adds errors about the variables of a host.
    pub(super) fn extend(&mut self, errors: impl IntoIterator<Item = InventoryError>) {
        for error in errors {
            self.add(&error.origin, error.kind.to_string(), "");
        }
    }

    /// Adds errors and sorts all by position.
    pub fn with(mut self, errors: InventoryErrors) -> Self {
        self.extend(errors);
        self.sorted()
    }

    /// Sorts by position and removes duplicates: an error in a group variable occurs once per host.
    pub(super) fn sorted(mut self) -> Self {
        self.errors.sort();
        self.errors.dedup();
        self
    }

    /// Returns `value` if there are no errors, else the sorted errors.
    pub(super) fn into_result<T>(self, value: T) -> Result<T, Self> {
        let all = self.sorted();
        if all.errors.is_empty() { Ok(value) } else { Err(all) }
    }
}

impl std::error::Error for SpecErrors {}

impl fmt::Display for SpecErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, error) in self.errors.iter().enumerate() {
            if i > 0 {
                writeln!(f)?;
            }
            write!(f, "{error}")?;
        }
        self.notes.iter().try_for_each(|note| write!(f, "\nnote: {note}"))
    }
}
