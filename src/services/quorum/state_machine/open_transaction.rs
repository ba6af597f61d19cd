use super::State;
use super::apply::{ApplyResult, apply_all};
use super::entries::DecodedEntries;
use crate::mvcc::{self, MvccError};
use redb::{Durability, WriteTransaction};
use std::sync::{MutexGuard, PoisonError};

/// A transaction with applied entries that stays open until the next read.
///
/// A commit takes as long as several puts, and after a commit redb must copy each page again before
/// changing it. So entries are applied in one transaction until a reader, or another kind of write,
/// needs the commit. After a crash the entries are replayed from the log, like all other entries
/// that were not flushed.
#[derive(Default)]
pub struct OpenTransaction {
    transaction: Option<WriteTransaction>,
    /// Whether a write or commit has failed, so that the database lacks entries that were applied.
    failed: bool,
}

impl OpenTransaction {
    fn check(&self) -> mvcc::Result<()> {
        if self.failed {
            return Err(MvccError::Storage("applied changes could not be committed".to_owned()));
        }
        Ok(())
    }

    /// Simulates a failed commit.
    #[cfg(test)]
    pub fn mark_failed(&mut self) {
        *self = Self { transaction: None, failed: true };
    }
}

impl State {
    fn lock_open_transaction(&self) -> MutexGuard<'_, OpenTransaction> {
        self.open_transaction.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies entries in the open transaction.
    ///
    /// # Errors
    /// The storage failed. This voter must then stop.
    pub(super) fn apply_uncommitted(&self, decoded: &DecodedEntries) -> mvcc::Result<ApplyResult> {
        self.check_not_failed()?;
        let mut open = self.lock_open_transaction();
        open.check()?;
        let transaction = match open.transaction.take() {
            Some(transaction) => transaction,
            None => self.begin_unflushed()?,
        };
        // The flag stays set if the next line returns an error.
        open.failed = true;
        let result = apply_all(&transaction, std::slice::from_ref(decoded))?;
        *open = OpenTransaction { transaction: Some(transaction), failed: false };
        Ok(result)
    }

    /// Commits the open transaction, so that readers see it. Must be called before another write
    /// transaction is started, which would otherwise wait forever.
    ///
    /// # Errors
    /// The storage failed. This voter must then stop.
    pub(super) fn commit_open(&self) -> mvcc::Result<()> {
        let mut open = self.lock_open_transaction();
        open.check()?;
        let Some(transaction) = open.transaction.take() else { return Ok(()) };
        open.failed = true;
        self.commits.time(|| transaction.commit())?;
        open.failed = false;
        Ok(())
    }

    /// Whether a reader would have to wait for entries that are being applied.
    pub fn is_busy(&self) -> bool {
        self.open_transaction.try_lock().is_err()
    }

    fn begin_unflushed(&self) -> mvcc::Result<WriteTransaction> {
        let mut transaction = self.database().begin_write()?;
        transaction.set_durability(Durability::None)?;
        Ok(transaction)
    }
}
