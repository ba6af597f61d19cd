use crate::lease::SharedLeaseExpiry;
use crate::mvcc::Change;
use crate::state_machine::ApplyListener;
use crate::watch::EventBuffer;
use std::sync::Arc;

/// Forwards applied changes to watches and leases.
pub struct ApplyNotifier {
    pub event_buffer: Arc<EventBuffer>,
    pub lease_expiry: SharedLeaseExpiry,
}

impl ApplyListener for ApplyNotifier {
    fn changes_applied(&self, changes: Vec<Change>) {
        let mut revisions = Vec::new();
        for change in changes {
            match change {
                Change::Revision { revision, events } => revisions.push((revision, events.into())),
                Change::Compacted { revision } => self.event_buffer.record_compaction(revision),
                Change::LeaseGranted { id, ttl } => self.lease_expiry.granted(id, ttl),
                Change::LeaseRevoked { id } => self.lease_expiry.revoked(id),
            }
        }
        self.event_buffer.publish(revisions);
    }

    fn snapshot_installed(&self, revision: i64) {
        // The leases need no reset: only a leader tracks them, and it reads them when its term starts.
        self.event_buffer.reset(revision);
    }
}
