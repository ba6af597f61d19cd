use std::sync::atomic::{AtomicU64, Ordering};

/// A logical clock, which increases with each reading.
#[derive(Debug, Default)]
pub struct Clock(AtomicU64);

impl Clock {
    pub fn tick(&self) -> u64 {
        self.0.fetch_add(1, Ordering::SeqCst) + 1
    }
}

/// A request of a client, with its result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub client: u64,
    /// The [`Clock`] just before the request was sent.
    pub sent_at: u64,
    pub request: ClientRequest,
    pub outcome: Outcome,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientRequest {
    /// If `serializable` is set, the member answers from its own state, which may be stale.
    /// `revision` is 0 for the latest revision.
    Read { keys: Keys, serializable: bool, revision: i64 },
    /// A transaction with all changes. `guard` is its comparison: a key and the `mod_revision` that
    /// this key must have (0: the key does not exist).
    Write { guard: Option<(String, i64)>, changes: Vec<Change> },
}

/// The keys of a read or watch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Keys {
    One(String),
    Prefix(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// `lease`: 0 for none.
    Put {
        key: String,
        value: String,
        lease: i64,
    },
    Delete {
        key: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// `at`: the [`Clock`] just after the response was received.
    Done { at: u64, response: ClientResponse },
    /// The request was certainly not executed.
    Failed,
    /// The request may have been executed, or may be executed later.
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientResponse {
    /// `revision`: from the response's header.
    Read { revision: i64, found: Vec<FoundKey> },
    /// `deleted`: the number of deleted keys for each deletion.
    Written { revision: i64, deleted: Vec<i64> },
    /// The transaction's comparison (its guard) failed. `found`: the compared key, if it exists.
    Refused { revision: i64, found: Option<FoundKey> },
}

/// A key in a response or event.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FoundKey {
    pub key: String,
    pub value: String,
    /// etcd's `create_revision`.
    pub created: i64,
    /// etcd's `mod_revision`.
    pub modified: i64,
    pub version: i64,
    pub lease: i64,
}

impl Keys {
    pub fn contain(&self, key: &str) -> bool {
        match self {
            Self::One(one) => one == key,
            Self::Prefix(prefix) => key.starts_with(prefix),
        }
    }
}

impl Change {
    pub fn key(&self) -> &str {
        match self {
            Self::Put { key, .. } | Self::Delete { key } => key,
        }
    }
}

impl ClientResponse {
    pub fn revision(&self) -> i64 {
        match self {
            Self::Read { revision, .. }
            | Self::Written { revision, .. }
            | Self::Refused { revision, .. } => *revision,
        }
    }

    /// All keys in the response.
    pub fn found(&self) -> &[FoundKey] {
        match self {
            Self::Read { found, .. } => found,
            Self::Written { .. } => &[],
            Self::Refused { found, .. } => found.as_slice(),
        }
    }
}

impl Call {
    /// The requested changes.
    pub fn changes(&self) -> &[Change] {
        match &self.request {
            ClientRequest::Read { .. } => &[],
            ClientRequest::Write { changes, .. } => changes,
        }
    }

    pub(crate) fn response(&self) -> Option<(u64, &ClientResponse)> {
        match &self.outcome {
            Outcome::Done { at, response } => Some((*at, response)),
            Outcome::Failed | Outcome::Unknown => None,
        }
    }
}
