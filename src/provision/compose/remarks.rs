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

/// In the order of the lines, and only once for all uses of an anchor.
#[derive(Debug, Default)]
pub struct Remarks {
    errors: RefCell<BTreeSet<Remark>>,
    warnings: RefCell<BTreeSet<Remark>>,
    taken_warnings: RefCell<BTreeSet<Remark>>,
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
}
