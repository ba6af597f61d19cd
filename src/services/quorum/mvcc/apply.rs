use super::tables::WriteTables;
use super::{MvccError, Result, compact, delete, lease, level, meta, put, txn};
use crate::commands::command::Kind;
use crate::commands::{Command, Refusal, Reply};
use mesoform_etcd::pb::{Event, KeyValue, ResponseHeader};
use prost::Message;
use redb::WriteTransaction;

/// A change of the state machine that watches or the lease expiry must be notified of.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// All events of one revision, each with the key's previous version.
    Revision {
        revision: i64,
        events: Vec<Event>,
    },
    Compacted {
        revision: i64,
    },
    LeaseGranted {
        id: i64,
        ttl: i64,
    },
    LeaseRevoked {
        id: i64,
    },
}

/// A command's reply and its changes.
#[derive(Debug)]
pub struct Applied {
    pub reply: Reply,
    pub changes: Vec<Change>,
}

/// Applies commands within one write transaction.
pub struct Writer<'t> {
    pub tables: WriteTables<'t>,
    /// The events of the command that is being applied.
    pub(super) events: Vec<Event>,
}

impl<'t> Writer<'t> {
    pub fn open(transaction: &'t WriteTransaction) -> Result<Self> {
        Ok(Self { tables: WriteTables::open(transaction)?, events: Vec::new() })
    }

    /// Applies one command. If it is refused, nothing is changed, and the reply contains the refusal.
    ///
    /// # Errors
    /// The storage failed or is damaged. A refusal is not an error.
    pub fn apply(&mut self, command: &Command) -> Result<Applied> {
        let mut changes = Vec::new();
        let reply = match self.dispatch(command, &mut changes) {
            Ok(reply) => reply,
            Err(MvccError::Refused(refusal)) => refusal.reply(),
            Err(fatal) => return Err(fatal),
        };
        changes.extend(self.end_revision());
        Ok(Applied { reply, changes })
    }

    fn dispatch(&mut self, command: &Command, changes: &mut Vec<Change>) -> Result<Reply> {
        use crate::commands::reply::Kind as ReplyKind;
        let reply = match &command.kind {
            None => return Err(Refusal::Unknown.into()),
            Some(Kind::Put(request)) => ReplyKind::Put(put::put(self, request)?),
            Some(Kind::DeleteRange(request)) => {
                ReplyKind::DeleteRange(delete::delete_range(self, request)?)
            }
            Some(Kind::Txn(request)) => ReplyKind::Txn(txn::txn(self, request)?),
            Some(Kind::Compact(request)) => {
                let compacted = compact::compact(self, *request)?;
                changes.push(Change::Compacted { revision: request.revision });
                ReplyKind::Compact(compacted)
            }
            Some(Kind::LeaseGrant(request)) => {
                let granted = lease::grant(self, *request)?;
                changes.push(Change::LeaseGranted { id: granted.id, ttl: granted.ttl });
                ReplyKind::LeaseGrant(granted)
            }
            Some(Kind::LeaseRevoke(request)) => {
                let revoked = lease::revoke(self, *request)?;
                changes.push(Change::LeaseRevoked { id: request.id });
                ReplyKind::LeaseRevoke(revoked)
            }
            Some(Kind::RaiseLevel(request)) => ReplyKind::Raised(level::raise(self, *request)?),
        };
        Ok(reply.into())
    }

    /// The revision for the next event of the current command.
    pub(super) fn next_revision(&self) -> i64 {
        if self.events.is_empty() { self.tables.revision + 1 } else { self.tables.revision }
    }

    pub(super) fn header(&self) -> Option<ResponseHeader> {
        Some(ResponseHeader { revision: self.tables.revision, ..Default::default() })
    }

    /// Stores an event in the revision of the current command.
    pub(super) fn record(&mut self, event: Event, previous: Option<KeyValue>) -> Result<()> {
        let revision = self.next_revision();
        let event_index = u32::try_from(self.events.len())
            .map_err(|_| MvccError::Damaged("too many events in one revision".to_owned()))?;
        let key = event.kv.as_ref().map(|kv| kv.key.clone()).unwrap_or_default();
        let revision_key = revision.unsigned_abs();
        let encoded = event.encode_to_vec();
        self.tables.revisions.insert((revision_key, event_index), encoded.as_slice())?;
        self.tables.history.insert((key.as_ref(), revision_key), event_index)?;
        self.tables.revision = revision;
        self.events.push(Event { prev_kv: previous, ..event });
        Ok(())
    }

    fn end_revision(&mut self) -> Option<Change> {
        let events = std::mem::take(&mut self.events);
        (!events.is_empty()).then_some(Change::Revision { revision: self.tables.revision, events })
    }

    /// Stores the current revision in the table `meta`. Must be called before the commit.
    ///
    /// # Errors
    /// The storage failed.
    pub fn finish(mut self) -> Result<()> {
        meta::set_revision(&mut self.tables.meta, self.tables.revision)
    }
}
