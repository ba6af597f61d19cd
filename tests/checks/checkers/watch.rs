//! etcd's guarantees for watches.

use super::timeline::{KeyEvent, Timeline};
use super::violation::{Rule, Violation};
use crate::history::{FoundKey, Keys};

/// The responses that a watcher received, over several connections.
#[derive(Debug, Clone)]
pub struct Watch {
    pub keys: Keys,
    /// Whether previous values were requested.
    pub previous: bool,
    pub sessions: Vec<Session>,
}

/// The responses that a watcher received over one connection.
#[derive(Debug, Clone)]
pub struct Session {
    /// The requested first revision. 0 requests only new events.
    pub from: i64,
    /// The revision at which the service has created the watch, if it did.
    pub created: Option<i64>,
    pub received: Vec<ReceivedResponse>,
}

/// A response. One without events is a progress notification.
#[derive(Debug, Clone)]
pub struct ReceivedResponse {
    /// From the response's header.
    pub revision: i64,
    /// The events with their previous values.
    pub events: Vec<(KeyEvent, Option<FoundKey>)>,
    /// The response was too large and was split: the next one continues it.
    pub fragment: bool,
}

/// Checks a watch, which must have received all events up to the revision `upto`.
///
/// # Errors
/// The first violated guarantee.
pub fn check_watch(watch: &Watch, timeline: &Timeline, upto: i64) -> Result<(), Violation> {
    let mut received_upto = 0;
    for session in &watch.sessions {
        check_order(session)?;
        check_events(watch, session, timeline)?;
        received_upto = check_complete(watch, session, timeline, received_upto)?;
    }
    check_none_missing(watch, timeline, received_upto, upto)
}

/// Checks that events are ordered, unique and atomic, and that none follows a newer progress notification.
fn check_order(session: &Session) -> Result<(), Violation> {
    let wrong = |rule, details: String| Err(Violation::new(rule, details));
    // The last completely received revision, and the later events that have arrived in fragments.
    let mut complete = session.from - 1;
    let mut pending_events: Vec<&KeyEvent> = Vec::new();
    // The revision of the last progress notification.
    let mut progress = 0;
    for received in &session.received {
        for (event, _) in &received.events {
            let newest =
                pending_events.last().map_or(complete, |event| event.revision.max(complete));
            if event.revision <= progress {
                return wrong(Rule::WatchProgress, format!("{event:?} after progress {progress}"));
            }
            if event.revision < newest || event.revision <= complete {
                let rule = match (is_repeated(session, event), event.revision < newest) {
                    (true, _) => Rule::WatchUnique,
                    (false, true) => Rule::WatchOrdered,
                    (false, false) => Rule::WatchAtomic,
                };
                return wrong(rule, format!("{event:?} came after all up to {newest}"));
            }
            if pending_events
                .iter()
                .any(|other| other.revision == event.revision && other.key == event.key)
            {
                return wrong(Rule::WatchUnique, format!("{event:?} came twice"));
            }
            pending_events.push(event);
        }
        if !received.fragment {
            complete = pending_events.last().map_or(complete, |event| event.revision.max(complete));
            pending_events.clear();
            if received.events.is_empty() {
                progress = progress.max(received.revision);
            }
        }
        if received.events.iter().any(|(event, _)| event.revision > received.revision) {
            return wrong(Rule::WatchProgress, format!("{received:?} is newer than its header"));
        }
    }
    Ok(())
}

fn is_repeated(session: &Session, event: &KeyEvent) -> bool {
    let received = session.received.iter().flat_map(|received| &received.events);
    received.filter(|(other, _)| other.revision == event.revision && other.key == event.key).count()
        > 1
}

/// Checks that events are in the timeline and were requested.
fn check_events(watch: &Watch, session: &Session, timeline: &Timeline) -> Result<(), Violation> {
    for (event, previous) in session.received.iter().flat_map(|received| &received.events) {
        let wrong = |reason: String| {
            Err(Violation::new(Rule::WatchCorrect, format!("{event:?}: {reason}")))
        };
        if !timeline.of(event.revision).contains(event) {
            return wrong(format!("{:?} happened instead", timeline.of(event.revision)));
        }
        if !watch.keys.contain(&event.key) || event.revision < session.from {
            return wrong("it was not requested".to_owned());
        }
        let before = timeline.at(&event.key, event.revision - 1).filter(|_| watch.previous);
        if previous.as_ref() != before {
            return wrong(format!("before it there was {before:?}, not {previous:?}"));
        }
    }
    Ok(())
}

/// Checks that no event is missing between the start of the session and its last event.
/// `received_upto` is the last revision that earlier sessions received completely. Returns its new
/// value, which includes this session.
fn check_complete(
    watch: &Watch,
    session: &Session,
    timeline: &Timeline,
    received_upto: i64,
) -> Result<i64, Violation> {
    let Some(created) = session.created else { return Ok(received_upto) };
    let from = if session.from > 0 { session.from } else { created + 1 };
    let upto = session
        .received
        .iter()
        .map(|received| {
            received.events.last().map_or(received.revision, |(event, _)| event.revision)
        })
        .max();
    let Some(upto) = upto else { return Ok(received_upto) };
    let received =
        session.received.iter().flat_map(|received| &received.events).map(|(event, _)| event);
    // The last response may contain only a part of a revision.
    let ends_with_fragment = session.received.last().is_some_and(|received| received.fragment);
    let bound = if ends_with_fragment { upto - 1 } else { upto };
    let expected = expected_events(watch, timeline, from, bound);
    let received: Vec<&KeyEvent> = received.filter(|event| event.revision <= bound).collect();
    if let Some(lost) = expected.iter().find(|event| !received.contains(event)) {
        let details = format!("{lost:?} is missing in a watch that received {from} to {bound}");
        return Err(Violation::new(Rule::WatchComplete, details));
    }
    Ok(received_upto.max(bound))
}

/// Fails if the timeline has events after `received_upto` that the watcher should have received.
fn check_none_missing(
    watch: &Watch,
    timeline: &Timeline,
    received_upto: i64,
    upto: i64,
) -> Result<(), Violation> {
    match expected_events(watch, timeline, received_upto + 1, upto).first() {
        Some(lost) => {
            let details = format!("{lost:?} was not received, but all up to {received_upto} were");
            Err(Violation::new(Rule::WatchComplete, details))
        }
        None => Ok(()),
    }
}

/// The events of the watched keys from the revision `from` to `upto`.
fn expected_events<'t>(
    watch: &Watch,
    timeline: &'t Timeline,
    from: i64,
    upto: i64,
) -> Vec<&'t KeyEvent> {
    let all = timeline.all().iter();
    all.filter(|event| (from..=upto).contains(&event.revision) && watch.keys.contain(&event.key))
        .collect()
}
