use super::{all_keys, entry, log_id, machine, put, state};
use openraft::RaftSnapshotBuilder;
use openraft::storage::RaftStateMachine;

#[tokio::test]
async fn applied_writes_are_readable_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = machine(dir.path());
    let before = state.read().unwrap();
    for index in 1..=300 {
        machine.apply([entry(index, vec![put("a", index.to_string())])]).await.unwrap();
        // Each read ends the open transaction. Several writes are in it by then.
        if index % 7 == 0 {
            assert_eq!(all_keys(&state)[0].value, index.to_string());
        }
    }
    let tables = state.read().unwrap();
    assert_eq!(crate::mvcc::Tables::revision(&tables), 301);
    assert_eq!(crate::mvcc::Tables::revision(&before), 1, "an open view does not change");
}

/// After a crash, unflushed writes are applied again from the log. Entries that are in a snapshot may be missing in the
/// log, so snapshots must be flushed.
#[tokio::test]
async fn unflushed_writes_may_be_lost_but_snapshots_are_durable() {
    let dir = tempfile::tempdir().unwrap();
    let (mut first_machine, first_state) = machine(dir.path());
    first_machine.apply([entry(1, vec![put("a", "1")])]).await.unwrap();
    first_machine.apply([entry(2, vec![put("b", "2")])]).await.unwrap();
    let mut builder = first_machine.get_snapshot_builder().await;
    let snapshot = builder.build_snapshot().await.unwrap();
    assert_eq!(snapshot.meta.last_log_id, Some(log_id(2)));
    first_machine.apply([entry(3, vec![put("c", "3")])]).await.unwrap();
    assert_eq!(first_state.current().applied, Some(log_id(3)));
    drop((first_machine, first_state, builder, snapshot));

    let state = state(dir.path());
    assert!(state.current().applied >= Some(log_id(2)));
    assert!(all_keys(&state).len() >= 2);
}

/// If a commit fails, the state machine refuses all reads and writes, since its database lacks
/// acknowledged writes.
#[tokio::test]
async fn state_machine_fails_after_a_failed_commit() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = machine(dir.path());
    machine.apply([entry(1, vec![put("a", "1")])]).await.unwrap();
    state.open_transaction.lock().unwrap().mark_failed();
    assert!(state.read().is_err());
    machine.apply([entry(2, vec![put("b", "2")])]).await.unwrap_err();
    assert!(state.failure_token().is_cancelled(), "Raft stops after the failure");
    assert!(machine.get_snapshot_builder().await.build_snapshot().await.is_err());
    assert_eq!(state.current().applied, Some(log_id(1)));
}

/// The state machine fails, for example, if a defragmentation cannot fsync the rename of its new
/// file.
#[tokio::test]
async fn failed_state_machine_applies_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = machine(dir.path());
    state.failure_token().cancel();
    machine.apply([entry(1, vec![put("a", "1")])]).await.unwrap_err();
    assert_eq!(state.current().applied, None);
}
