//! Reads the records that the releases have stored; a leader would silently drop those that it cannot
//! parse. A fixture has a key of the quorum and its value on each line. Never change these files.

use crate::tracker::Record;
use mesoform_api::monitoring::{Kind, PastEvent};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

#[test]
fn alerts_and_events_of_release_b3d44e54_are_read_whole() {
    let record = read_fixture(include_str!("fixtures/b3d44e54.txt"));
    assert!(record.open().any(|alert| alert.problem.subject == "/dumped"), "{record:?}");
}

/// One open alert is about a failed release, and one is a warning.
#[test]
fn alerts_and_events_of_release_456984a7_are_read_whole() {
    let record = read_fixture(include_str!("fixtures/456984a7.txt"));
    assert!(record.open().any(|alert| alert.problem.subject == "/shop/web"), "{record:?}");
    assert!(record.open().any(|alert| alert.problem.kind == Kind::LiveRestore), "{record:?}");
}

/// Checks the events, and returns the alerts.
fn read_fixture(fixture: &str) -> Record {
    let mut stored = BTreeMap::from_iter(fixture.lines().map(|line| line.split_once(' ').unwrap()));
    let record: Record = read_whole(stored.remove("/mesoform/alerts").unwrap());

    let counts: BTreeMap<String, u64> = read_whole(stored.remove("/mesoform/history").unwrap());
    let mut found = BTreeMap::new();
    for (_, event) in stored.into_values().map(read_whole::<(u64, PastEvent)>) {
        *found.entry(event.kind).or_default() += 1;
    }
    assert_eq!(counts, found);
    record
}

/// Parses a value, and checks that writing it again would change nothing.
fn read_whole<T: Serialize + DeserializeOwned>(json: &str) -> T {
    let value = serde_json::from_str(json).unwrap();
    assert_eq!(serde_json::to_string(&value).unwrap(), json);
    value
}
