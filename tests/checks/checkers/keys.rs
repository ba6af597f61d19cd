//! Checks the linearizability of each key, based on the clients' requests and responses. The
//! revisions in the responses restrict the possible orders of the requests.

use super::linearizability::{Model, Operation, Verdict, linearize};
use super::violation::{Rule, Violation};
use crate::history::{Call, Change, ClientRequest, ClientResponse, FoundKey, Outcome};
use std::collections::{BTreeSet, HashMap};
use std::fmt::Write;

/// Step limit of the search. A linearizable history needs far fewer steps.
const MAX_STEPS: u64 = 20_000_000;

/// Checks each key. Keys with leases are skipped, since they are deleted without a request.
///
/// # Errors
/// There is no order of the requests that explains all responses for a key.
pub fn check_keys(calls: &[Call]) -> Result<(), Violation> {
    let keys_by_value = keys_by_value(calls);
    keys(calls).into_iter().try_for_each(|key| check_key(calls, &key, &keys_by_value))
}

fn check_key(
    calls: &[Call],
    key: &str,
    keys_by_value: &HashMap<&str, &FoundKey>,
) -> Result<(), Violation> {
    let operations: Vec<Operation<Action>> =
        calls.iter().filter_map(|call| project(call, key, keys_by_value)).collect();
    match linearize(&Key, &operations, MAX_STEPS) {
        Verdict::Linearizable(_) => Ok(()),
        Verdict::Undecided => Err(Violation::new(
            Rule::Undecided,
            format!("`{key}`: {} calls are too many to decide", operations.len()),
        )),
        Verdict::Impossible { best, stuck } => {
            Err(Violation::new(Rule::Linearizable, explain(key, &operations, &best, stuck)))
        }
    }
}

fn explain(key: &str, operations: &[Operation<Action>], best: &[usize], stuck: usize) -> String {
    let mut details =
        format!("`{key}`: no order explains all responses. The longest possible one ends with\n");
    for at in &best[best.len().saturating_sub(8)..] {
        let _ = writeln!(details, "    {:?}", operations[*at]);
    }
    let _ = write!(details, "  and cannot be followed by\n    {:?}", operations[stuck]);
    details
}

fn keys(calls: &[Call]) -> BTreeSet<String> {
    let (mut keys, mut leased) = (BTreeSet::new(), BTreeSet::new());
    for call in calls {
        for change in call.changes() {
            keys.insert(change.key().to_owned());
            if matches!(change, Change::Put { lease, .. } if *lease != 0) {
                leased.insert(change.key().to_owned());
            }
        }
        if let Some((_, response)) = call.response() {
            keys.extend(response.found().iter().map(|found| found.key.clone()));
        }
    }
    keys.difference(&leased).cloned().collect()
}

/// Maps each value to the key-value pair that a response returned. Each write uses a unique value,
/// so this gives the revision of a write that got no response.
fn keys_by_value(calls: &[Call]) -> HashMap<&str, &FoundKey> {
    let responses = calls.iter().filter_map(|call| call.response());
    let found = responses.flat_map(|(_, response)| response.found());
    found.map(|found| (found.value.as_str(), found)).collect()
}

/// The part of a call that concerns one key. A `guard` is the `mod_revision` that a transaction
/// compares: the write is only applied if the last change of the key was at this revision.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Action {
    /// The key had this value at this revision.
    Read { revision: i64, found: Option<FoundKey> },
    /// `revision`: None if unknown.
    Put { revision: Option<i64>, guard: Option<i64>, value: String, lease: i64 },
    /// `found`: whether the key existed, if known.
    Delete { revision: Option<i64>, guard: Option<i64>, found: Option<bool> },
    /// The transaction's comparison failed, and the response contains no key. A response with a key
    /// counts as a read.
    CompareFailed { revision: i64, guard: i64 },
}

/// Converts the part of a call that concerns `key`, if any.
fn project(
    call: &Call,
    key: &str,
    keys_by_value: &HashMap<&str, &FoundKey>,
) -> Option<Operation<Action>> {
    let returned = call.response().map(|(at, _)| at);
    let action = match (&call.request, &call.outcome) {
        (_, Outcome::Failed) => None,
        (
            ClientRequest::Read { keys, serializable: false, revision: 0 },
            Outcome::Done { response, .. },
        ) => keys.contain(key).then(|| Action::Read {
            revision: response.revision(),
            found: response.found().iter().find(|found| found.key == key).cloned(),
        }),
        (ClientRequest::Read { .. }, _) => None,
        (ClientRequest::Write { guard, changes }, Outcome::Unknown) => {
            let change = changes.iter().find(|change| change.key() == key)?;
            let guard = guard.as_ref().filter(|(guarded, _)| guarded == key).map(|(_, at)| *at);
            let (revision, found) = (None, None);
            Some(change_action(change, guard, revision, found, keys_by_value))
        }
        (ClientRequest::Write { guard, changes }, Outcome::Done { response, .. }) => {
            let guard = guard.as_ref().filter(|(guarded, _)| guarded == key).map(|(_, at)| *at);
            match response {
                ClientResponse::Refused { revision, found } => match (guard, found) {
                    (Some(_), Some(found)) => {
                        Some(Action::Read { revision: *revision, found: Some(found.clone()) })
                    }
                    (Some(guard), None) => {
                        Some(Action::CompareFailed { revision: *revision, guard })
                    }
                    (None, _) => None,
                },
                ClientResponse::Written { revision, deleted } => {
                    let change = changes.iter().find(|change| change.key() == key)?;
                    let found = was_deleted(changes, deleted, key);
                    Some(change_action(change, guard, Some(*revision), found, keys_by_value))
                }
                ClientResponse::Read { .. } => None,
            }
        }
    };
    Some(Operation { called: call.sent_at, returned, action: action? })
}

/// Whether the deletion of `key` removed a key. `deleted` has the number of removed keys for each
/// deletion in `changes`.
fn was_deleted(changes: &[Change], deleted: &[i64], key: &str) -> Option<bool> {
    let deletions = changes.iter().filter(|change| matches!(change, Change::Delete { .. }));
    let mut counted = deletions.zip(deleted);
    counted.find(|(change, _)| change.key() == key).map(|(_, count)| *count > 0)
}

fn change_action(
    change: &Change,
    guard: Option<i64>,
    revision: Option<i64>,
    found: Option<bool>,
    keys_by_value: &HashMap<&str, &FoundKey>,
) -> Action {
    match change {
        Change::Put { value, lease, .. } => {
            let observed_revision =
                || keys_by_value.get(value.as_str()).map(|found| found.modified);
            let (revision, value) = (revision.or_else(observed_revision), value.clone());
            Action::Put { revision, guard, value, lease: *lease }
        }
        Change::Delete { .. } => Action::Delete { revision, guard, found },
    }
}

/// The model of one key.
struct Key;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct State {
    /// The highest revision so far. All later writes have higher revisions.
    revision: i64,
    current: Option<Current>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Current {
    value: String,
    /// The create revision; `None` if unknown.
    created: Option<i64>,
    /// The revision of the last write; `None` if the result of that write is unknown and no
    /// response contains its value.
    modified: Option<i64>,
    version: i64,
    lease: i64,
}

impl Model for Key {
    type State = State;
    type Action = Action;

    fn start(&self) -> State {
        State { revision: 0, current: None }
    }

    fn step(&self, state: &State, action: &Action) -> Option<State> {
        match action {
            Action::Read { revision, found } => {
                let same = match (found, &state.current) {
                    (None, None) => true,
                    (Some(found), Some(current)) => current.matches(found),
                    _ => false,
                };
                (same && *revision >= state.revision).then(|| state.at(*revision))
            }
            Action::Put { revision, guard, value, lease } => {
                let next = state.write(*revision, *guard)?;
                Some(next.with_value(value.clone(), *revision, *lease))
            }
            Action::Delete { revision, guard, found } => state.delete(*revision, *guard, *found),
            Action::CompareFailed { revision, guard } => {
                let differs = state.modified() != Some(*guard);
                (differs && *revision >= state.revision).then(|| state.at(*revision))
            }
        }
    }
}

impl State {
    fn at(&self, revision: i64) -> Self {
        Self { revision, current: self.current.clone() }
    }

    /// The revision of the last change: 0 if the key does not exist, `None` if unknown.
    fn modified(&self) -> Option<i64> {
        self.current.as_ref().map_or(Some(0), |current| current.modified)
    }

    /// The state for a write at this revision, or `None` if the write is impossible.
    fn write(&self, revision: Option<i64>, guard: Option<i64>) -> Option<Self> {
        let guard_holds = guard.is_none_or(|guard| self.modified() == Some(guard));
        match revision {
            _ if !guard_holds => None,
            Some(revision) => (revision > self.revision).then(|| self.at(revision)),
            // The revision of the write is unknown, but it is higher than `self.revision`.
            None => Some(self.at(self.revision + 1)),
        }
    }

    fn with_value(self, value: String, revision: Option<i64>, lease: i64) -> Self {
        let (created, version) = match &self.current {
            Some(current) => (current.created, current.version + 1),
            None => (revision, 1),
        };
        let current = Some(Current { value, created, modified: revision, version, lease });
        Self { current, ..self }
    }

    fn delete(
        &self,
        revision: Option<i64>,
        guard: Option<i64>,
        found: Option<bool>,
    ) -> Option<Self> {
        if found.is_some_and(|found| found != self.current.is_some()) {
            return None;
        }
        if self.current.is_some() {
            return Some(Self { current: None, ..self.write(revision, guard)? });
        }
        // Deleting a missing key changes nothing, so it behaves like a read.
        let guard_holds = guard.is_none_or(|guard| guard == 0);
        let revision = revision.unwrap_or(self.revision);
        (guard_holds && revision >= self.revision).then(|| self.at(revision))
    }
}

impl Current {
    fn matches(&self, found: &FoundKey) -> bool {
        self.value == found.value
            && self.modified == Some(found.modified)
            && self.version == found.version
            && self.lease == found.lease
            && self.created.is_none_or(|created| created == found.created)
    }
}
