use super::violation::{Rule, Violation};
use crate::history::{FoundKey, Keys};
use std::collections::BTreeMap;

/// A change of one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyEvent {
    pub revision: i64,
    pub key: String,
    /// The key after the change; None if it was deleted.
    pub state: Option<FoundKey>,
}

/// The complete history of all keys, read from the repaired cluster after the test.
#[derive(Debug, Clone, Default)]
pub struct Timeline {
    all: Vec<KeyEvent>,
    by_key: BTreeMap<String, Vec<usize>>,
}

impl Timeline {
    /// # Errors
    /// Revisions or versions are not in order, or an event is repeated.
    pub fn new(all: Vec<KeyEvent>) -> Result<Self, Violation> {
        let mut timeline = Self::default();
        for key_event in all {
            timeline.push(key_event)?;
        }
        Ok(timeline)
    }

    fn push(&mut self, key_event: KeyEvent) -> Result<(), Violation> {
        let wrong =
            |rule, reason: &str| Err(Violation::new(rule, format!("{key_event:?} {reason}")));
        if self.newest() > key_event.revision {
            return wrong(Rule::WatchOrdered, "comes after a newer revision");
        }
        if self.of(key_event.revision).iter().any(|other| other.key == key_event.key) {
            return wrong(Rule::WatchUnique, "is repeated");
        }
        let before = self.at(&key_event.key, key_event.revision - 1);
        match (&key_event.state, before) {
            (None, None) => return wrong(Rule::CorrectState, "deletes what does not exist"),
            (Some(state), before) if !is_next_version(state, before, key_event.revision) => {
                return wrong(Rule::CorrectState, &format!("cannot follow {before:?}"));
            }
            _ => {}
        }
        self.by_key.entry(key_event.key.clone()).or_default().push(self.all.len());
        self.all.push(key_event);
        Ok(())
    }

    pub fn all(&self) -> &[KeyEvent] {
        &self.all
    }

    /// The latest revision.
    pub fn newest(&self) -> i64 {
        self.all.last().map_or(0, |key_event| key_event.revision)
    }

    /// The events of one revision.
    pub fn of(&self, revision: i64) -> &[KeyEvent] {
        let start = self.all.partition_point(|key_event| key_event.revision < revision);
        let end = self.all.partition_point(|key_event| key_event.revision <= revision);
        &self.all[start..end]
    }

    /// The state of a key at a revision.
    pub fn at(&self, key: &str, revision: i64) -> Option<&FoundKey> {
        let indices = self.by_key.get(key)?;
        let until = indices.partition_point(|at| self.all[*at].revision <= revision);
        self.all[indices[until.checked_sub(1)?]].state.as_ref()
    }

    /// All keys that existed at a revision, in order.
    pub fn found(&self, keys: &Keys, revision: i64) -> Vec<&FoundKey> {
        let known = self.by_key.keys().filter(|key| keys.contain(key));
        known.filter_map(|key| self.at(key, revision)).collect()
    }
}

fn is_next_version(state: &FoundKey, before: Option<&FoundKey>, revision: i64) -> bool {
    let (created, version) =
        before.map_or((revision, 1), |before| (before.created, before.version + 1));
    state.modified == revision && state.created == created && state.version == version
}
