use crate::Entry;
use crate::entry::strip_key_prefix;
use mesoform_etcd::pb::{Event, EventType};

/// A change, or the end of a watch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WatchEvent {
    /// The key was created or changed.
    Put(Entry),
    /// The key was deleted, at `revision`.
    Delete { key: String, revision: i64 },
    /// The last event: changes before `revision` were removed by a compaction, or the quorum (the
    /// key-value store) was created again and has a new id. The caller must list the keys again and
    /// start a new watch.
    Compacted { revision: i64 },
}

impl WatchEvent {
    /// Removes `prefix`, which this cluster's keys have in an external etcd, from the key.
    pub(crate) fn without_prefix(self, prefix: &str) -> Self {
        match self {
            Self::Put(entry) => Self::Put(entry.without_prefix(prefix)),
            Self::Delete { key, revision } => {
                Self::Delete { key: strip_key_prefix(key, prefix), revision }
            }
            Self::Compacted { .. } => self,
        }
    }

    /// Converts an event of etcd. Also returns its revision.
    pub(crate) fn read(event: Event) -> Option<(i64, Self)> {
        let is_put = event.r#type() == EventType::Put;
        let entry = Entry::from(event.kv?);
        let revision = entry.mod_revision;
        let event = match is_put {
            true => Self::Put(entry),
            false => Self::Delete { key: entry.key, revision },
        };
        Some((revision, event))
    }
}
