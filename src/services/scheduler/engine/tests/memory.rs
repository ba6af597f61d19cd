use crate::core::Op;
use crate::engine::Store;
use mesoform_coordination::WriteError;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// The simulated behaviour of the quorum (the key-value store).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum QuorumState {
    #[default]
    Available,
    NoMajority,
    AnswerLost,
    Deposed,
}

/// An in-memory store that checks the limits of the quorum.
#[derive(Debug, Clone, Default)]
pub struct InMemoryStore(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    records: BTreeMap<String, String>,
    writes: usize,
    quorum_state: QuorumState,
    /// The number of writes that still succeed; `None`: all.
    remaining_writes: Option<usize>,
}

impl InMemoryStore {
    /// Lets the next `writes` writes succeed, and makes all later ones fail.
    pub fn fail_after(&self, writes: usize) {
        self.0.lock().unwrap().remaining_writes = Some(writes);
    }

    pub fn insert(&self, key: &str, value: &str) {
        self.0.lock().unwrap().records.insert(key.to_owned(), value.to_owned());
    }

    pub fn set_quorum_state(&self, quorum_state: QuorumState) {
        self.0.lock().unwrap().quorum_state = quorum_state;
    }

    pub fn records(&self) -> BTreeMap<String, String> {
        self.0.lock().unwrap().records.clone()
    }

    /// The number of successful writes.
    pub fn writes(&self) -> usize {
        self.0.lock().unwrap().writes
    }
}

impl Store for InMemoryStore {
    async fn write(&self, ops: Vec<Op>) -> Result<(), WriteError> {
        let mut inner = self.0.lock().unwrap();
        match inner.quorum_state {
            QuorumState::Available => {}
            QuorumState::NoMajority => {
                return Err(WriteError::Unavailable { cause: "no leader".to_owned() });
            }
            QuorumState::AnswerLost => {
                return Err(WriteError::Unknown { cause: "no answer within 5 s".to_owned() });
            }
            QuorumState::Deposed => return Err(WriteError::Deposed),
        }
        if let Some(remaining_writes) = &mut inner.remaining_writes {
            let Some(remaining) = remaining_writes.checked_sub(1) else {
                return Err(WriteError::Unavailable { cause: "no leader".to_owned() });
            };
            *remaining_writes = remaining;
        }
        assert!(ops.len() <= 128, "{} operations in one transaction", ops.len());
        let mut keys: Vec<&str> = ops.iter().map(Op::key).collect();
        keys.sort_unstable();
        assert!(keys.windows(2).all(|pair| pair[0] != pair[1]), "a key is changed twice");
        let deleted = ops.iter().filter(|op| matches!(op, Op::DeletePrefix { .. })).map(Op::key);
        for prefix in deleted {
            let is_put_below =
                |op: &Op| matches!(op, Op::Put { .. }) && op.key().starts_with(prefix);
            assert!(!ops.iter().any(is_put_below), "a key below the deleted {prefix} is written");
        }
        inner.writes += 1;
        for op in ops {
            match op {
                Op::Put { key, value } => drop(inner.records.insert(key, value)),
                Op::Delete { key } => drop(inner.records.remove(&key)),
                Op::DeletePrefix { prefix } => {
                    inner.records.retain(|key, _| !key.starts_with(&prefix));
                }
            }
        }
        Ok(())
    }

    fn is_current(&self) -> bool {
        self.0.lock().unwrap().quorum_state != QuorumState::Deposed
    }
}
