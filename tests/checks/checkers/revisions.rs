//! Checks all keys together. Each change in the history must come from a client's request and
//! match the response. Revisions must increase with time.

use super::timeline::{KeyEvent, Timeline};
use super::violation::{Rule, Violation};
use crate::history::{Call, Change, ClientRequest, ClientResponse, FoundKey, Outcome};
use std::collections::HashMap;

/// Compares the clients' calls with the history of changes in `timeline`.
///
/// # Errors
/// The first difference.
pub fn check_revisions(calls: &[Call], timeline: &Timeline) -> Result<(), Violation> {
    calls.iter().try_for_each(|call| check_answer(call, timeline))?;
    let requests = Requests::of(calls);
    let sent_at = timeline
        .all()
        .iter()
        .map(|key_event| requests.sent_at(key_event, timeline))
        .collect::<Result<Vec<u64>, Violation>>()?;
    check_no_future_revisions(calls, timeline, &sent_at)?;
    check_no_stale_revisions(calls)
}

fn check_answer(call: &Call, timeline: &Timeline) -> Result<(), Violation> {
    let Some((_, response)) = call.response() else { return Ok(()) };
    let wrong = |rule, reason: String| Err(Violation::new(rule, format!("{call:?}: {reason}")));
    match (&call.request, response) {
        (
            ClientRequest::Read { keys, revision: wanted, .. },
            ClientResponse::Read { revision, found },
        ) => {
            let at = if *wanted > 0 { *wanted } else { *revision };
            let existing = timeline.found(keys, at);
            if !existing.iter().copied().eq(found) {
                return wrong(Rule::CorrectState, format!("at {at} there was {existing:?}"));
            }
        }
        (
            ClientRequest::Write { guard, changes },
            ClientResponse::Written { revision, deleted },
        ) => {
            // A transaction without changes has no revision of its own.
            let before = revision - i64::from(is_effective(call));
            if let Some((key, modified)) = guard
                && timeline.at(key, before).map_or(0, |found| found.modified) != *modified
            {
                return wrong(Rule::CorrectState, "its guard's condition was false".to_owned());
            }
            return check_written(call, changes, *revision, deleted, timeline);
        }
        (
            ClientRequest::Write { guard: Some((key, modified)), .. },
            ClientResponse::Refused { revision, found },
        ) => {
            let existing = timeline.at(key, *revision);
            if existing != found.as_ref()
                || existing.map_or(0, |existing| existing.modified) == *modified
            {
                return wrong(Rule::CorrectState, format!("at {revision} there was {existing:?}"));
            }
        }
        _ => return wrong(Rule::CorrectState, "the response has the wrong type".to_owned()),
    }
    Ok(())
}

/// Checks that the revision of an acknowledged write contains its changes, and no others.
fn check_written(
    call: &Call,
    changes: &[Change],
    revision: i64,
    deleted: &[i64],
    timeline: &Timeline,
) -> Result<(), Violation> {
    let lost = |reason: &str| Err(Violation::new(Rule::Durable, format!("{call:?}: {reason}")));
    let key_events = timeline.of(revision);
    let mut counts = deleted.iter();
    let mut effects = 0;
    for change in changes {
        let existing = key_events.iter().find(|key_event| key_event.key == change.key());
        let effect = match change {
            Change::Put { .. } => true,
            Change::Delete { .. } => counts.next().is_some_and(|count| *count > 0),
        };
        match existing {
            Some(existing) if effect && is_effect(existing, change) => effects += 1,
            Some(_) if effect => return lost("its revision has another change of this key"),
            None if effect => return lost("it was acknowledged, but is missing"),
            _ => {}
        }
    }
    // A write without changes returns the revision of an earlier write.
    if effects > 0 && effects != key_events.len() {
        return lost("its revision has other changes too");
    }
    Ok(())
}

fn is_effect(key_event: &KeyEvent, change: &Change) -> bool {
    match (change, &key_event.state) {
        (Change::Put { value, lease, .. }, Some(state)) => {
            state.value == *value && state.lease == *lease
        }
        (Change::Delete { .. }, None) => true,
        _ => false,
    }
}

/// An index of the calls, for finding the call that requested a change in the history.
struct Requests<'c> {
    /// Puts, by their value, which is unique.
    puts: HashMap<&'c str, &'c Call>,
    /// Acknowledged deletions, by revision and key.
    deletions: HashMap<(i64, &'c str), &'c Call>,
    /// Deletions with unknown results, by key.
    unconfirmed: HashMap<&'c str, Vec<&'c Call>>,
}

impl<'c> Requests<'c> {
    fn of(calls: &'c [Call]) -> Self {
        let mut requests =
            Self { puts: HashMap::new(), deletions: HashMap::new(), unconfirmed: HashMap::new() };
        for call in calls {
            let mut counts = deleted_counts(call).iter();
            for change in call.changes() {
                requests.add(call, change, &mut counts);
            }
        }
        requests
    }

    fn add(&mut self, call: &'c Call, change: &'c Change, counts: &mut std::slice::Iter<'_, i64>) {
        match (change, &call.outcome) {
            (Change::Put { value, .. }, _) => {
                self.puts.insert(value, call);
            }
            (
                Change::Delete { key },
                Outcome::Done { response: ClientResponse::Written { revision, .. }, .. },
            ) => {
                // A deletion without changes returns the revision of an earlier write.
                if counts.next().is_some_and(|count| *count > 0) {
                    self.deletions.insert((*revision, key), call);
                }
            }
            (Change::Delete { key }, Outcome::Unknown) => {
                self.unconfirmed.entry(key).or_default().push(call);
            }
            (Change::Delete { .. }, _) => {}
        }
    }

    /// The time of the earliest call that can have requested this change.
    fn sent_at(&self, key_event: &KeyEvent, timeline: &Timeline) -> Result<u64, Violation> {
        let unrequested =
            |reason: &str| Violation::new(Rule::RequestedOnce, format!("{key_event:?}: {reason}"));
        let Some(state) = &key_event.state else {
            return self
                .deletion_sent_at(key_event, timeline)
                .ok_or_else(|| unrequested("no deletion was requested"));
        };
        let call = self
            .puts
            .get(state.value.as_str())
            .ok_or_else(|| unrequested("this value was not requested"))?;
        if !call.changes().iter().any(|change| is_put_of(change, state)) {
            return Err(unrequested(&format!("the request was different: {call:?}")));
        }
        match &call.outcome {
            Outcome::Failed => Err(unrequested(&format!("it was refused: {call:?}"))),
            Outcome::Done { response: ClientResponse::Written { revision, .. }, .. } => {
                let once = *revision == key_event.revision;
                once.then_some(call.sent_at).ok_or_else(|| {
                    unrequested(&format!("it was acknowledged with another revision: {call:?}"))
                })
            }
            Outcome::Done { .. } => {
                Err(unrequested(&format!("its guard's condition was false: {call:?}")))
            }
            Outcome::Unknown => {
                self.check_executed_once(call, state, timeline).map(|()| call.sent_at)
            }
        }
    }

    fn check_executed_once(
        &self,
        call: &Call,
        state: &FoundKey,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let same = |key_event: &&KeyEvent| {
            key_event
                .state
                .as_ref()
                .is_some_and(|other| other.value == state.value && other.key == state.key)
        };
        if timeline.all().iter().filter(same).count() > 1 {
            return Err(Violation::new(
                Rule::RequestedOnce,
                format!("{call:?} was executed twice"),
            ));
        }
        Ok(())
    }

    /// The time of the earliest call that can have requested this deletion.
    fn deletion_sent_at(&self, key_event: &KeyEvent, timeline: &Timeline) -> Option<u64> {
        let key = key_event.key.as_str();
        if let Some(call) = self.deletions.get(&(key_event.revision, key)) {
            return Some(call.sent_at);
        }
        let earliest =
            self.unconfirmed.get(key).and_then(|all| all.iter().map(|c| c.sent_at).min());
        let before = timeline.at(key, key_event.revision - 1);
        // A key whose lease expires is deleted without a request.
        let leased = before.is_some_and(|before| before.lease != 0);
        earliest.or(leased.then_some(0))
    }
}

/// The number of keys that each deletion in the call removed. Empty without an acknowledgement.
fn deleted_counts(call: &Call) -> &[i64] {
    match call.response() {
        Some((_, ClientResponse::Written { deleted, .. })) => deleted,
        _ => &[],
    }
}

fn is_put_of(change: &Change, state: &FoundKey) -> bool {
    match change {
        Change::Put { key, value, lease } => {
            *key == state.key && *value == state.value && *lease == state.lease
        }
        Change::Delete { .. } => false,
    }
}

/// Checks that no response has a revision whose changes were requested only later.
fn check_no_future_revisions(
    calls: &[Call],
    timeline: &Timeline,
    sent_at: &[u64],
) -> Result<(), Violation> {
    let mut responses: Vec<(i64, u64, &Call)> = calls
        .iter()
        .filter_map(|call| call.response().map(|(at, response)| (response.revision(), at, call)))
        .collect();
    responses.sort_by_key(|(revision, ..)| *revision);
    let mut key_events = timeline.all().iter().zip(sent_at).peekable();
    let mut latest = None;
    for (revision, at, call) in responses {
        while let Some((one, sent_at)) = key_events.next_if(|(one, _)| one.revision <= revision) {
            latest = latest.max(Some((*sent_at, one.revision)));
        }
        if let Some((sent_at, of)) = latest.filter(|(sent_at, _)| *sent_at > at) {
            let details = format!(
                "{call:?} has the revision {revision}, but {of} was requested later, at {sent_at}"
            );
            return Err(Violation::new(Rule::RealTime, details));
        }
    }
    Ok(())
}

/// Checks that the revision of each response is at least that of every response that was received
/// before the request was sent. The revision of a write that changed a key must be higher.
fn check_no_stale_revisions(calls: &[Call]) -> Result<(), Violation> {
    let mut answered: Vec<(u64, i64)> = calls
        .iter()
        .filter_map(|call| call.response().map(|(at, response)| (at, response.revision())))
        .collect();
    answered.sort_unstable();
    let mut requests: Vec<&Call> = calls.iter().filter(|call| must_be_current(call)).collect();
    requests.sort_by_key(|call| call.sent_at);
    let mut answered = answered.into_iter().peekable();
    let mut newest = 0;
    for call in requests {
        while let Some((_, revision)) = answered.next_if(|(at, _)| *at < call.sent_at) {
            newest = newest.max(revision);
        }
        let Some((_, response)) = call.response() else { continue };
        let minimum = if is_effective(call) { newest + 1 } else { newest };
        if response.revision() < minimum {
            let details = format!("{call:?}: {newest} was received before the request was sent");
            return Err(Violation::new(Rule::RealTime, details));
        }
    }
    Ok(())
}

/// Serializable reads may return any earlier state.
fn must_be_current(call: &Call) -> bool {
    !matches!(call.request, ClientRequest::Read { serializable: true, .. })
}

/// Whether the call is a confirmed write that changed a key. Only such writes create a revision.
fn is_effective(call: &Call) -> bool {
    match (&call.request, &call.outcome) {
        (
            ClientRequest::Write { changes, .. },
            Outcome::Done { response: ClientResponse::Written { deleted, .. }, .. },
        ) => {
            changes.iter().any(|change| matches!(change, Change::Put { .. }))
                || deleted.iter().any(|count| *count > 0)
        }
        _ => false,
    }
}
