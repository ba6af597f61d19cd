//! Correct watches are accepted, and each kind of violation is detected.

use super::model::{Store, delete, put};
use crate::{
    Change, ClientRequest, FoundKey, KeyEvent, Keys, ReceivedResponse, Rule, Session, Timeline,
    Watch, check_watch,
};

fn timeline() -> Timeline {
    let mut store = Store::default();
    for n in 0..4 {
        store.call(put("a", &format!("a{n}")));
        store.call(put("b", &format!("b{n}")));
    }
    let change = |key: &str| Change::Put { key: key.into(), value: format!("{key}!"), lease: 0 };
    store.call(ClientRequest::Write { guard: None, changes: vec![change("a"), change("b")] });
    store.call(delete("a"));
    store.timeline()
}

type Event = (KeyEvent, Option<FoundKey>);

fn events(timeline: &Timeline, from: i64, upto: i64) -> Vec<Event> {
    let all = timeline.all().iter().filter(|one| (from..=upto).contains(&one.revision));
    all.map(|one| (one.clone(), timeline.at(&one.key, one.revision - 1).cloned())).collect()
}

fn received(revision: i64, events: Vec<Event>) -> ReceivedResponse {
    ReceivedResponse { revision, events, fragment: false }
}

fn session(from: i64, received: Vec<ReceivedResponse>) -> Session {
    Session { from, created: Some(from), received }
}

/// A watch with two connections, where the second resumes the first after a progress notification.
fn correct_history() -> (Timeline, Watch) {
    let timeline = timeline();
    let sessions = vec![
        session(1, vec![received(3, events(&timeline, 1, 3)), received(3, vec![])]),
        session(
            4,
            vec![received(8, events(&timeline, 4, 8)), received(10, events(&timeline, 9, 10))],
        ),
    ];
    let watch = Watch { keys: Keys::Prefix(String::new()), previous: true, sessions };
    assert_eq!(check_watch(&watch, &timeline, 10), Ok(()));
    (timeline, watch)
}

/// The violation that the checker finds in a correct watch after `change`.
fn verdict(change: impl Fn(&mut Watch)) -> Option<Rule> {
    let (timeline, mut watch) = correct_history();
    change(&mut watch);
    check_watch(&watch, &timeline, 10).err().map(|violation| violation.rule)
}

#[test]
fn each_watch_violation_is_detected() {
    let lose_second_event =
        |watch: &mut Watch| drop(watch.sessions[1].received[0].events.remove(1));
    assert_eq!(verdict(lose_second_event), Some(Rule::WatchComplete));
    let lose_first_event = |watch: &mut Watch| drop(watch.sessions[1].received[0].events.remove(0));
    assert_eq!(verdict(lose_first_event), Some(Rule::WatchComplete));
    let lose_last_response = |watch: &mut Watch| drop(watch.sessions[1].received.pop());
    assert_eq!(verdict(lose_last_response), Some(Rule::WatchComplete));
    let repeat_event = |watch: &mut Watch| {
        let event = watch.sessions[1].received[0].events[1].clone();
        watch.sessions[1].received[0].events.insert(1, event);
    };
    assert_eq!(verdict(repeat_event), Some(Rule::WatchUnique));
    let repeat_event_later = |watch: &mut Watch| {
        let event = watch.sessions[1].received[0].events[0].clone();
        watch.sessions[1].received[1].events.push(event);
    };
    assert_eq!(verdict(repeat_event_later), Some(Rule::WatchUnique));
    let swap_events = |watch: &mut Watch| watch.sessions[1].received[0].events.swap(0, 1);
    assert_eq!(verdict(swap_events), Some(Rule::WatchOrdered));
    let add_older_event = |watch: &mut Watch| {
        let event = watch.sessions[0].received[0].events[0].clone();
        watch.sessions[1].received[0].events.insert(0, event);
    };
    assert!(verdict(add_older_event).is_some());
    let lose_previous_value = |watch: &mut Watch| watch.sessions[1].received[0].events[0].1 = None;
    assert_eq!(verdict(lose_previous_value), Some(Rule::WatchCorrect));
    let early_progress =
        |watch: &mut Watch| watch.sessions[1].received.insert(0, received(8, vec![]));
    assert_eq!(verdict(early_progress), Some(Rule::WatchProgress));
}

#[test]
fn revision_may_be_split_only_into_fragments() {
    let split = |fragment: bool| {
        move |watch: &mut Watch| {
            let last = watch.sessions[1].received[1].events.split_off(1);
            watch.sessions[1].received[1].fragment = fragment;
            watch.sessions[1].received.push(received(10, last));
        }
    };
    assert_eq!(verdict(split(false)), Some(Rule::WatchAtomic));
    assert_eq!(verdict(split(true)), None);
}

#[test]
fn progress_beyond_delivered_events_is_a_gap() {
    let early = |watch: &mut Watch| {
        watch.sessions[0].received.push(received(5, vec![]));
    };
    assert_eq!(verdict(early), Some(Rule::WatchComplete));
}
