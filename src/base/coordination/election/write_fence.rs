use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// The mod revision of the leader's key. The leader's transactions compare it, in addition to the
/// key's create revision.
///
/// A write whose response is lost may be applied later, even after newer writes. So the leader puts
/// its key again before the next write. The comparison of the late write then fails.
#[derive(Debug)]
pub(super) struct WriteFence {
    mod_revision: AtomicI64,
    /// Number of writes whose outcome is unknown.
    unknown: AtomicU64,
    /// How many of the writes in `unknown` can no longer be applied.
    resolved: AtomicU64,
}

impl WriteFence {
    /// Creates the fence for a leader's key that was created at `revision`.
    pub(super) fn new(revision: i64) -> Self {
        Self {
            mod_revision: AtomicI64::new(revision),
            unknown: AtomicU64::new(0),
            resolved: AtomicU64::new(0),
        }
    }

    /// The mod revision that the next transaction compares.
    pub(super) fn mod_revision(&self) -> i64 {
        self.mod_revision.load(Ordering::Acquire)
    }

    /// Records a mod revision of the key.
    pub(super) fn record_revision(&self, mod_revision: i64) {
        self.mod_revision.fetch_max(mod_revision, Ordering::AcqRel);
    }

    /// Records a write whose outcome is unknown.
    pub(super) fn record_unknown(&self) {
        self.unknown.fetch_add(1, Ordering::AcqRel);
    }

    /// Returns the total number of writes with unknown outcome, if any of them can still be applied.
    /// The leader must then put its key again.
    pub(super) fn unresolved(&self) -> Option<u64> {
        let unknown = self.unknown.load(Ordering::Acquire);
        (unknown > self.resolved.load(Ordering::Acquire)).then_some(unknown)
    }

    /// Records that the key was put at `mod_revision`. After that the first `unresolved` writes
    /// with unknown outcome can no longer be applied.
    pub(super) fn record_put(&self, unresolved: u64, mod_revision: i64) {
        self.record_revision(mod_revision);
        self.resolved.fetch_max(unresolved, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_put_resolves_unknown_writes() {
        let fence = WriteFence::new(7);
        assert_eq!((fence.mod_revision(), fence.unresolved()), (7, None));
        fence.record_unknown();
        assert_eq!(fence.unresolved(), Some(1));
        // The outcome of another write becomes unknown while the key is put.
        fence.record_unknown();
        fence.record_put(1, 9);
        assert_eq!((fence.mod_revision(), fence.unresolved()), (9, Some(2)));
        fence.record_put(2, 8);
        assert_eq!((fence.mod_revision(), fence.unresolved()), (9, None));
    }
}
