use crate::commands::command::Kind;
use crate::commands::{Batch, Command, decode_batch};
use crate::levels::{LevelError, LevelRange};
use crate::mvcc::{self, MvccError};
use crate::raft::{Entry, LogId, Membership};
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::{RequestOp, TxnRequest};
use openraft::EntryPayload;

/// Largest number of operations in a transaction that is applied inline, not on a blocking thread.
const MAX_QUICK_OPS: usize = 16;
/// Largest number of commands that are applied inline, not on a blocking thread.
const MAX_QUICK_COMMANDS: usize = 64;
/// Approximate memory that a decoded command needs in addition to its encoded size.
const COMMAND_OVERHEAD: usize = 256;

/// Decoded log entries.
pub struct DecodedEntries {
    pub entries: Vec<(LogId, EntryContent)>,
    /// The encoded size of all commands.
    pub bytes: usize,
}

pub enum EntryContent {
    Blank,
    Commands(Batch),
    Membership(Membership),
}

impl DecodedEntries {
    /// Decodes entries. `known` are the levels (versions of the data format) that this version of
    /// mesoform supports.
    ///
    /// # Errors
    /// An entry is damaged, or has a level above `known`. This voter must then stop.
    pub fn decode(
        entries: impl IntoIterator<Item = Entry>,
        known: LevelRange,
    ) -> mvcc::Result<Self> {
        let mut bytes = 0;
        let entries = entries.into_iter().map(|entry| {
            bytes += encoded_size(&entry);
            Ok((entry.log_id, decode(entry, known)?))
        });
        let entries = entries.collect::<mvcc::Result<_>>()?;
        let decoded = Self { entries, bytes };
        match decoded.raised_level() {
            Some(level) if level > known.newest() => {
                Err(LevelError::VersionTooOld { level, known }.into())
            }
            _ => Ok(decoded),
        }
    }

    /// The level to which the entries raise the cluster's level, if they do.
    pub fn raised_level(&self) -> Option<u32> {
        let level = |command: &Command| match &command.kind {
            Some(Kind::RaiseLevel(raise)) => Some(raise.level),
            _ => None,
        };
        self.commands().filter_map(level).max()
    }

    /// The approximate memory usage of the entries.
    pub fn memory_size(&self) -> usize {
        self.bytes + (self.entries.len() + self.commands().count()) * COMMAND_OVERHEAD
    }

    /// Whether applying the entries takes less time than passing them to another thread.
    pub fn is_quick(&self) -> bool {
        let mut commands = self.commands();
        commands.by_ref().take(MAX_QUICK_COMMANDS).all(takes_bounded_time)
            && commands.next().is_none()
    }

    /// Whether the time to apply each command is limited, whatever the number of keys in the state
    /// machine.
    pub fn takes_bounded_time(&self) -> bool {
        self.commands().all(takes_bounded_time)
    }

    pub fn changes_leases(&self) -> bool {
        self.commands()
            .any(|it| matches!(it.kind, Some(Kind::LeaseGrant(_) | Kind::LeaseRevoke(_))))
    }

    fn commands(&self) -> impl Iterator<Item = &Command> {
        let batches = self.entries.iter().filter_map(|(_, content)| match content {
            EntryContent::Commands(batch) => Some(&batch.commands),
            EntryContent::Blank | EntryContent::Membership(_) => None,
        });
        batches.flatten()
    }
}

fn encoded_size(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

fn decode(entry: Entry, known: LevelRange) -> mvcc::Result<EntryContent> {
    Ok(match entry.payload {
        EntryPayload::Blank => EntryContent::Blank,
        EntryPayload::Normal(proposal) => {
            let batch = decode_batch(proposal.0, known);
            EntryContent::Commands(batch.map_err(|error| MvccError::undecodable(error, known))?)
        }
        EntryPayload::Membership(membership) => {
            EntryContent::Membership(Membership::new(Some(entry.log_id), membership))
        }
    })
}

/// Whether the time to apply the command is limited, which is the case if the command names each
/// key that it reads or changes, and these keys are few.
fn takes_bounded_time(command: &Command) -> bool {
    match &command.kind {
        Some(Kind::Put(_) | Kind::LeaseGrant(_)) | None => true,
        Some(Kind::DeleteRange(request)) => request.range_end.is_empty(),
        Some(Kind::Txn(request)) => txn_takes_bounded_time(request),
        // The number of keys is unknown.
        Some(Kind::Compact(_) | Kind::LeaseRevoke(_)) => false,
        // Raising the level also writes `voter.json`, which can take long.
        Some(Kind::RaiseLevel(_)) => false,
    }
}

fn txn_takes_bounded_time(request: &TxnRequest) -> bool {
    let mut ops = request.success.iter().chain(&request.failure);
    request.compare.len() + request.success.len() + request.failure.len() <= MAX_QUICK_OPS
        && request.compare.iter().all(|compare| compare.range_end.is_empty())
        && ops.all(op_takes_bounded_time)
}

fn op_takes_bounded_time(op: &RequestOp) -> bool {
    match &op.request {
        Some(Request::RequestPut(_)) | None => true,
        Some(Request::RequestRange(request)) => request.range_end.is_empty(),
        Some(Request::RequestDeleteRange(request)) => request.range_end.is_empty(),
        Some(Request::RequestTxn(_)) => false,
    }
}
