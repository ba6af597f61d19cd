use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub file: Arc<str>,
    /// 0: the whole file.
    pub line: usize,
    /// The nearest key around it.
    pub key: Arc<str>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Remark {
    pub at: Place,
    pub message: String,
}

/// In a project's record, this prefix marks the variables that came from an `env_file`.
pub const FROM_FILE: &str = "env_file ";

/// A place that needs a variable, or an optional `env_file`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct VariableUse {
    pub name: String,
    pub found: Found,
    pub at: Place,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Found {
    Value,
    EmptyValue,
    Default,
    Nothing,
}

/// In the order of the lines, and only once for all uses of an anchor.
#[derive(Debug, Default)]
pub struct Remarks {
    errors: RefCell<BTreeSet<Remark>>,
    warnings: RefCell<BTreeSet<Remark>>,
    taken_warnings: RefCell<BTreeSet<Remark>>,
    variable_uses: RefCell<BTreeSet<VariableUse>>,
}

impl Remarks {
    pub(crate) fn error(&self, at: &Place, message: impl Into<String>) {
        self.errors.borrow_mut().insert(Remark { at: at.clone(), message: message.into() });
    }

    pub(crate) fn warn(&self, at: &Place, message: impl Into<String>) {
        self.warnings.borrow_mut().insert(Remark { at: at.clone(), message: message.into() });
    }

    /// Reports the error, if there is one.
    pub(crate) fn check<T>(&self, at: &Place, result: Result<T, impl Into<String>>) -> Option<T> {
        result.map_err(|message| self.error(at, message)).ok()
    }

    pub(crate) fn has_errors(&self) -> bool {
        !self.errors.borrow().is_empty()
    }

    pub fn take_errors(&self) -> BTreeSet<Remark> {
        self.errors.take()
    }

    /// Those that no earlier call has returned.
    pub fn take_warnings(&self) -> Vec<Remark> {
        let mut taken = self.taken_warnings.borrow_mut();
        self.warnings.take().into_iter().filter(|warning| taken.insert(warning.clone())).collect()
    }

    pub(crate) fn note_variable(
        &self,
        at: &Place,
        name: &str,
        value: Option<&str>,
        has_default: bool,
    ) {
        let found = match value {
            Some("") => Found::EmptyValue,
            Some(_) => Found::Value,
            None if has_default => Found::Default,
            None => Found::Nothing,
        };
        self.variable_uses.borrow_mut().insert(VariableUse {
            name: name.to_owned(),
            found,
            at: at.clone(),
        });
    }

    pub(crate) fn take_variable_uses(&self) -> BTreeSet<VariableUse> {
        self.variable_uses.take()
    }
}
