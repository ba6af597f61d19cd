/// A revision and the id of its quorum (the key-value store). A quorum that is recreated after data
/// loss has unrelated revisions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    /// etcd's cluster id; 0: unknown.
    pub quorum_id: u64,
    pub revision: i64,
}

impl Position {
    /// The newest revision at the time of the request.
    pub const NOW: Self = Self { quorum_id: 0, revision: 0 };

    /// The next revision.
    #[must_use]
    pub fn next(self) -> Self {
        Self { revision: self.revision + 1, ..self }
    }

    /// Whether both positions are in the same quorum, or one of the quorums is unknown.
    pub(crate) fn may_share_quorum_with(self, other: Self) -> bool {
        self.quorum_id == other.quorum_id || self.quorum_id == 0 || other.quorum_id == 0
    }
}
