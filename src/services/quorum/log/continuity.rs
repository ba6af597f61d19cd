//! Checks at startup that no entry is missing between the last applied one and the log's end.

use super::LogStore;
use super::store::{LOG, Shared, open};
use crate::error::{QuorumError, Result};
use crate::raft::LogId;
use redb::{Database, ReadableTable};
use std::ops::RangeInclusive;
use std::path::Path;

impl LogStore {
    /// Checks that the log contains all entries after `applied`, the last applied entry.
    ///
    /// Earlier entries may be missing if the power failed after a snapshot was installed and before
    /// the log was purged; this function then finishes the purge. Later entries can be missing only
    /// if the log's file or the state machine's file was replaced or damaged (see
    /// [`LogStore::await_snapshot`]). In that case the voter must not start, since it may have
    /// acknowledged the missing entries.
    ///
    /// # Errors
    /// Later entries are missing, or the storage failed.
    pub async fn ensure_continuity(&self, path: &Path, applied: Option<LogId>) -> Result<()> {
        let fail = |cause: String| QuorumError::Database { path: path.to_owned(), cause };
        let purged = self.shared().purged;
        let (first_needed, first_stored) = (next_index(applied), next_index(purged));
        let gap_error = |first: u64, last: u64| {
            let (path, applied) = (path.to_owned(), applied.map_or(0, |id| id.index));
            Err(QuorumError::Gap { path, applied, first, last })
        };
        if first_stored > first_needed {
            return gap_error(first_needed, first_stored - 1);
        }
        let gap = last_gap(first_stored, self.indices().map_err(fail)?);
        match (gap, applied) {
            (None, _) => Ok(()),
            (Some(gap), Some(applied)) if *gap.end() <= applied.index => {
                let (first, last) = gap.into_inner();
                tracing::info!(first, last, "finishing an interrupted purge of the log");
                self.remove_up_to(applied).await.map_err(fail)?;
                *self.shared() = Shared::load(&self.database).map_err(fail)?;
                Ok(())
            }
            (Some(gap), _) => gap_error(first_needed.max(*gap.start()), *gap.end()),
        }
    }

    fn indices(&self) -> std::result::Result<Vec<u64>, String> {
        indices(&self.database).map_err(|e| e.to_string())
    }
}

fn next_index(id: Option<LogId>) -> u64 {
    id.map_or(0, |id| id.index + 1)
}

fn indices(database: &Database) -> std::result::Result<Vec<u64>, redb::Error> {
    let Some(log) = open(database, LOG)? else { return Ok(Vec::new()) };
    log.iter()?.map(|row| Ok(row?.0.value())).collect()
}

/// The last range of missing numbers in `indices`, which are sorted and should start at `first`.
fn last_gap(first: u64, indices: impl IntoIterator<Item = u64>) -> Option<RangeInclusive<u64>> {
    let (mut expected, mut gap) = (first, None);
    for index in indices {
        if index > expected {
            gap = Some(expected..=index - 1);
        }
        expected = expected.max(index + 1);
    }
    gap
}

#[cfg(test)]
mod tests {
    use super::last_gap;

    #[test]
    fn last_gap_is_found() {
        assert_eq!(last_gap(0, []), None);
        assert_eq!(last_gap(5, [5, 6, 7]), None);
        assert_eq!(last_gap(5, [3, 4, 5, 6]), None);
        assert_eq!(last_gap(0, [4, 5]), Some(0..=3));
        assert_eq!(last_gap(2, [2, 3, 7, 8, 10]), Some(9..=9));
    }
}
