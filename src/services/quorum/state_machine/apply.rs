use super::State;
use super::entries::{DecodedEntries, EntryContent};
use crate::commands::{Batch, Replies};
use crate::mvcc::{self, Change, Tables, Writer, meta};
use crate::raft::Progress;
use redb::WriteTransaction;

impl State {
    /// Applies log entries, all or none of them. Returns the replies of each entry.
    ///
    /// # Errors
    /// The storage failed. This voter must then stop.
    pub(super) fn apply(&self, decoded: DecodedEntries) -> mvcc::Result<Vec<Replies>> {
        let Some((last, _)) = decoded.entries.last() else { return Ok(Vec::new()) };
        let last = *last;
        let raised_level = decoded.raised_level();
        if let Some(level) = raised_level {
            // Store the new level (version of the data format) before any change, so that versions
            // that do not support it refuse the data.
            self.cluster_level.prepare_for(level)?;
        }
        let flush = self.must_flush();
        // `apply_uncommitted` blocks readers while it runs, so use it only for entries that do not
        // take long to apply.
        let result = if decoded.takes_bounded_time() && !flush {
            self.apply_uncommitted(&decoded)?
        } else {
            self.apply_and_commit(&decoded, flush)?
        };
        self.count_unflushed(decoded.bytes, flush);
        self.usage.add_written(decoded.bytes);
        self.record_for_defragmentation(decoded);
        if let Some(level) = raised_level {
            self.raise_level(level);
        }
        // Notify the listener before the client gets its response, so that watches are never behind
        // what a client has seen.
        self.listener.changes_applied(result.changes);
        self.set_progress(Progress { applied: Some(last), revision: result.revision });
        Ok(result.replies)
    }

    fn apply_and_commit(&self, decoded: &DecodedEntries, flush: bool) -> mvcc::Result<ApplyResult> {
        let transaction = self.begin_apply(flush)?;
        let result = apply_all(&transaction, std::slice::from_ref(decoded))?;
        self.commits.time(|| transaction.commit())?;
        Ok(result)
    }
}

/// The result of applied log entries.
pub(super) struct ApplyResult {
    pub replies: Vec<Replies>,
    pub changes: Vec<Change>,
    pub revision: i64,
}

/// Applies log entries within a transaction.
///
/// # Errors
/// The storage failed.
pub(super) fn apply_all(
    transaction: &WriteTransaction,
    batches: &[DecodedEntries],
) -> mvcc::Result<ApplyResult> {
    let mut changes = Vec::new();
    let mut writer = Writer::open(transaction)?;
    let mut replies = Vec::new();
    let mut last = None;
    for (log_id, content) in batches.iter().flat_map(|decoded| &decoded.entries) {
        replies.push(apply_content(&mut writer, content, &mut changes)?);
        last = Some(log_id);
    }
    if let Some(last) = last {
        meta::set(&mut writer.tables.meta, meta::APPLIED, last)?;
    }
    let revision = writer.tables.revision();
    writer.finish()?;
    Ok(ApplyResult { replies, changes, revision })
}

fn apply_content(
    writer: &mut Writer<'_>,
    content: &EntryContent,
    changes: &mut Vec<Change>,
) -> mvcc::Result<Replies> {
    match content {
        EntryContent::Blank => Ok(Replies::default()),
        EntryContent::Commands(batch) => apply_batch(writer, batch, changes),
        EntryContent::Membership(membership) => {
            meta::set(&mut writer.tables.meta, meta::MEMBERSHIP, membership)?;
            Ok(Replies::default())
        }
    }
}

fn apply_batch(
    writer: &mut Writer<'_>,
    batch: &Batch,
    changes: &mut Vec<Change>,
) -> mvcc::Result<Replies> {
    let mut replies = Vec::with_capacity(batch.commands.len());
    for command in &batch.commands {
        let applied = writer.apply(command)?;
        changes.extend(applied.changes);
        replies.push(applied.reply);
    }
    Ok(Replies { replies })
}
