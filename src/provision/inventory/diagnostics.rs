use crate::notice::NoticeKind;
use crate::{InventoryError, InventoryErrorKind, InventoryErrors, Notice, Origin};

/// Collects errors and notices while an inventory is read, so that all are reported together.
#[derive(Default)]
pub(crate) struct Diagnostics {
    errors: Vec<InventoryError>,
    notices: Vec<Notice>,
    /// Whether `!!binary` may have bytes that are not UTF-8. Only playbooks can use them.
    pub accepts_bytes: bool,
}

impl Diagnostics {
    pub fn for_playbooks() -> Self {
        Self { accepts_bytes: true, ..Self::default() }
    }

    pub fn error(&mut self, origin: Origin, error_kind: InventoryErrorKind) {
        self.errors.push(InventoryError { origin, kind: error_kind });
    }

    pub fn notice(&mut self, origin: Origin, notice: NoticeKind) {
        self.notices.push(Notice { origin, kind: notice });
    }

    /// Returns the errors sorted by position, or the notices if there are no errors.
    pub fn into_result(self) -> Result<Vec<Notice>, InventoryErrors> {
        match self.into_parts() {
            (notices, None) => Ok(notices),
            (_, Some(errors)) => Err(errors),
        }
    }

    /// Returns the notices, and the errors sorted by position, if there are any.
    pub fn into_parts(mut self) -> (Vec<Notice>, Option<InventoryErrors>) {
        self.errors.sort_by(|a, b| a.origin.cmp(&b.origin));
        let errors = Some(self.errors).filter(|errors| !errors.is_empty());
        (self.notices, errors.map(InventoryErrors))
    }
}
