use super::memory::InMemoryStore;
use super::put;
use crate::core::{Op, State};
use crate::engine::journal;
use crate::records::JOURNAL;
use mesoform_coordination::WriteError;

/// A change that is too large for a transaction: it adds 300 records, and deletes those in `old/`.
fn large_change() -> Vec<Op> {
    let mut ops: Vec<Op> = (0..300).map(|n| put(&format!("new/{n:03}"))).collect();
    ops.push(Op::DeletePrefix { prefix: "old/".to_owned() });
    ops
}

/// The records before [`large_change`].
fn records_before_change() -> InMemoryStore {
    let store = InMemoryStore::default();
    store.insert("old/1", "v");
    store.insert("other", "v");
    store
}

async fn recover(store: &InMemoryStore) -> bool {
    let records = store.records();
    let records: Vec<_> = records.iter().map(|(k, v)| (k.as_str(), v.as_bytes())).collect();
    journal::recover(store, &records).await.unwrap()
}

/// If the leader fails after any of its writes, the next leader sees either the whole change or
/// nothing.
#[tokio::test]
async fn a_large_change_is_committed_whole_or_not_at_all() {
    let mut outcomes = Vec::new();
    for writes in 0.. {
        let store = records_before_change();
        store.fail_after(writes);
        let result = journal::write(&store, large_change()).await;
        store.fail_after(usize::MAX);
        let recovered = recover(&store).await;
        let records = store.records();
        let new = records.keys().filter(|key| key.starts_with("new/")).count();
        let old = records.keys().filter(|key| key.starts_with("old/")).count();
        assert!((new, old) == (0, 1) || (new, old) == (300, 0), "after {writes}: {new}, {old}");
        assert_eq!(records.len(), new + old + 1, "the journal is deleted");
        assert!(!recover(&store).await);
        match result {
            Ok(()) => break,
            Err(WriteError::Unavailable { .. }) => assert_eq!(new, 0),
            Err(_) => assert!(recovered),
        }
        outcomes.push(new);
    }
    assert_eq!(outcomes.first(), Some(&0));
    assert_eq!(outcomes.last(), Some(&300));
}

#[tokio::test]
async fn entries_of_an_earlier_failed_change_are_not_carried_out() {
    let store = records_before_change();
    let large = |n: usize| Op::Put { key: format!("failed/{n}"), value: "v".repeat(200 * 1024) };
    store.fail_after(2);
    let failed = journal::write(&store, (0..3).map(large).collect()).await;
    assert!(matches!(failed, Err(WriteError::Unavailable { .. })));
    // The two writes that succeed are the journal's only entry and the commit marker. The change is
    // not applied yet.
    store.fail_after(2);
    let unfinished = journal::write(&store, large_change()).await;
    assert!(matches!(unfinished, Err(WriteError::Unknown { .. })));
    store.fail_after(usize::MAX);
    assert!(recover(&store).await);
    let records = store.records();
    assert!(!records.keys().any(|key| key.starts_with("failed/")));
    assert_eq!(records.len(), 301, "300 new records and the unchanged one");
}

/// Versions of mesoform without a journal must not become leader while a change is incomplete. As
/// in those versions, `State::load` reads the journal's marker as a deployment, which fails.
#[tokio::test]
async fn state_with_a_partial_change_is_refused() {
    let store = records_before_change();
    // Three writes succeed: the journal's only entry, the marker, and the first part of the change.
    store.fail_after(3);
    let _ = journal::write(&store, large_change()).await;
    let records = store.records();
    assert!(records.keys().any(|key| key.starts_with(JOURNAL)));
    let records = records.iter().map(|(k, v)| (k.as_str(), v.as_bytes()));
    assert!(State::load(records).is_err());
}
