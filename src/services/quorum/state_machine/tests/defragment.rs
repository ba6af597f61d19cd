//! Defragmentation during reads and writes, and after a crash at any step.

use super::super::defrag_copy::DefragCopy;
use super::super::{DefragmentError, defragment};
use super::*;
use mesoform_etcd::pb::{CompactionRequest, DeleteRangeRequest};
use std::fs;
use tokio_util::sync::CancellationToken;

const MIB: u64 = 1024 * 1024;

fn unlimited_space() -> Headroom {
    headroom(|| u64::MAX / 4)
}

fn puts(keys: std::ops::Range<usize>, size: usize) -> Vec<Kind> {
    let put = |n| PutRequest {
        key: format!("k{n:06}").into(),
        value: vec![u8::try_from(n % 251).unwrap(); size].into(),
        ..Default::default()
    };
    keys.map(|n| Kind::Put(put(n))).collect()
}

/// Deletes some keys and compacts.
fn delete_and_compact(from: &'static str, to: &'static str, revision: i64) -> Vec<Kind> {
    let delete = DeleteRangeRequest { key: from.into(), range_end: to.into(), prev_kv: false };
    let compact = CompactionRequest { revision, physical: true };
    vec![Kind::DeleteRange(delete), Kind::Compact(compact)]
}

/// A state machine with a lease and 200 keys, in a file that contained ten times as many.
async fn state_with_deleted_data(dir: &Path) -> (StateMachine, Arc<State>) {
    let (mut machine, state) = machine(dir);
    for (index, first) in (0..2000).step_by(500).enumerate() {
        let at = u64::try_from(index).unwrap() + 1;
        machine.apply([entry(at, puts(first..first + 500, 8 * 1024))]).await.unwrap();
    }
    let lease = Kind::LeaseGrant(LeaseGrantRequest { ttl: 60, id: 7 });
    let leased_put = Kind::Put(PutRequest { key: "l".into(), lease: 7, ..Default::default() });
    machine.apply([entry(5, vec![lease, leased_put])]).await.unwrap();
    let revision = state.current().revision + 1;
    machine.apply([entry(6, delete_and_compact("k000200", "k999999", revision))]).await.unwrap();
    (machine, state)
}

/// The complete content of a state machine.
#[derive(Debug, PartialEq)]
struct StateContent {
    applied: Option<LogId>,
    hash: u32,
    history_hash: u32,
    leases: Vec<(i64, i64)>,
    leased_keys: Vec<Bytes>,
}

fn content_of(state: &State) -> StateContent {
    let tables = state.read().unwrap();
    StateContent {
        applied: state.applied().unwrap().0,
        hash: crate::mvcc::hash_all(&tables).unwrap(),
        history_hash: crate::mvcc::hash_history(&tables, 0).unwrap(),
        leases: crate::mvcc::leases(&tables).unwrap(),
        leased_keys: crate::mvcc::keys_of_lease(&tables, 7).unwrap(),
    }
}

async fn defragment_state(state: &Arc<State>, headroom: Headroom) -> Result<(), DefragmentError> {
    defragment(state.clone(), headroom, CancellationToken::new()).await
}

/// The names of all files in `dir`, including the hidden file of a defragmentation.
fn file_names(dir: &Path) -> Vec<String> {
    let names = fs::read_dir(dir).unwrap();
    names.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[tokio::test]
async fn defragmentation_shrinks_the_file_and_keeps_the_data() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = state_with_deleted_data(dir.path()).await;
    let (before, size) = (content_of(&state), state.size());
    let view = state.read().unwrap();
    let in_use = state.measure_in_use().unwrap();
    assert!(size > 16 * MIB && in_use < size / 4, "{in_use} of {size}");
    assert!(state.reusable() > size / 2, "{} of {size}", state.reusable());
    defragment_state(&state, unlimited_space()).await.unwrap();
    assert_eq!(content_of(&state), before);
    assert!(state.size() < in_use * 3 / 2, "{} for {in_use}", state.size());
    assert!(state.measure_in_use().unwrap() <= in_use * 11 / 10);
    assert_eq!(file_names(dir.path()), ["state.redb"]);
    // Transactions that began earlier still read the old file.
    assert_eq!(crate::mvcc::hash_all(&view).unwrap(), before.hash);
    drop(view);
    // Writes after the defragmentation survive a restart.
    machine.apply([entry(7, puts(0..10, 100))]).await.unwrap();
    let after = content_of(&state);
    assert_ne!(after, before);
    drop((machine, state));
    assert_eq!(content_of(&super::state(dir.path())), after);
}

#[tokio::test]
async fn writes_during_defragmentation_are_kept() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = state_with_deleted_data(dir.path()).await;
    let copy_file = DefragCopy::create(state.clone()).unwrap();
    let view = copy_file.start_recording().unwrap();
    machine.apply([entry(7, puts(0..300, 3000))]).await.unwrap();
    let copy_file = copy_file.copy(&view, || Ok(())).unwrap();
    drop(view);
    let revoke = Kind::LeaseRevoke(mesoform_etcd::pb::LeaseRevokeRequest { id: 7 });
    machine.apply([entry(8, vec![revoke, put("a", "1")])]).await.unwrap();
    let (copy_file, was_behind) = copy_file.catch_up().unwrap();
    assert!(was_behind);
    let revision = state.current().revision;
    machine
        .apply([entry(9, delete_and_compact("k000100", "k000150", revision - 3))])
        .await
        .unwrap();
    // Building a snapshot stores a flag that is in no log entry.
    machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    let before = content_of(&state);
    copy_file.replace_original().unwrap();
    assert_eq!(content_of(&state), before);
    assert!(state.has_snapshot().unwrap());
    machine.apply([entry(10, puts(0..3, 10))]).await.unwrap();
    assert_eq!(content_of(&state).applied, Some(log_id(10)));
}

/// After each step, the test copies the files and opens the copy, which is what a new process would
/// find after SIGKILL.
#[tokio::test]
async fn sigkill_during_defragmentation_keeps_the_state() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = state_with_deleted_data(dir.path()).await;
    // Building a snapshot flushes the state machine. After a crash, later entries are applied again
    // from the log.
    machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    let flushed = content_of(&state);
    let check_after_kill = |expected: &StateContent, when: &str| {
        let next = tempfile::tempdir().unwrap();
        for name in file_names(dir.path()) {
            fs::copy(dir.path().join(&name), next.path().join(&name)).unwrap();
        }
        let state = super::state(next.path());
        assert_eq!(content_of(&state), *expected, "{when}");
        assert_eq!(file_names(next.path()), ["state.redb"], "{when}");
    };
    let copy_file = DefragCopy::create(state.clone()).unwrap();
    check_after_kill(&flushed, "after the new file was created");
    let view = copy_file.start_recording().unwrap();
    let steps = std::cell::Cell::new(0);
    let copy_file = copy_file.copy(&view, || {
        steps.set(steps.get() + 1);
        check_after_kill(&flushed, "while it is copied");
        Ok(())
    });
    let copy_file = copy_file.unwrap();
    assert!(steps.get() > 0);
    drop(view);
    machine.apply([entry(7, puts(0..10, 100))]).await.unwrap();
    let (copy_file, _) = copy_file.catch_up().unwrap();
    check_after_kill(&flushed, "before the new file replaces the old one");
    let after_writes = content_of(&state);
    copy_file.replace_original().unwrap();
    check_after_kill(&after_writes, "after the new file has replaced the old one");
}

#[tokio::test]
async fn defragmentation_needs_space_for_the_copy() {
    let dir = tempfile::tempdir().unwrap();
    let (_machine, state) = state_with_deleted_data(dir.path()).await;
    let (before, size, in_use) =
        (content_of(&state), state.size(), state.measure_in_use().unwrap());
    // The copy needs as many bytes as are in use, and 8 MiB are reserved.
    let refused = defragment_state(&state, headroom(move || in_use + 7 * MIB)).await.unwrap_err();
    assert!(matches!(refused, DefragmentError::NoSpace(_)), "{refused}");
    // The disk gets full during the copy.
    let measurements = std::sync::atomic::AtomicU64::new(0);
    let shrinking_space =
        headroom(move || match measurements.fetch_add(1, std::sync::atomic::Ordering::SeqCst) {
            // Before the copy starts, the free space is measured twice: to compute the reserve, and
            // to check that the copy fits.
            0 | 1 => in_use + 9 * MIB,
            _ => 7 * MIB,
        });
    let refused = defragment_state(&state, shrinking_space).await.unwrap_err();
    assert!(matches!(refused, DefragmentError::NoSpace(_)), "{refused}");
    assert_eq!((content_of(&state), state.size()), (before, size));
    assert_eq!(file_names(dir.path()), ["state.redb"]);
    defragment_state(&state, headroom(move || in_use + 9 * MIB)).await.unwrap();
}

#[tokio::test]
async fn defragmentation_fails_after_a_snapshot_or_too_many_writes() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = state_with_deleted_data(dir.path()).await;
    let copy_file = DefragCopy::create(state.clone()).unwrap();
    let view = copy_file.start_recording().unwrap();
    let snapshot = machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    machine.install_snapshot(&snapshot.meta, snapshot.snapshot).await.unwrap();
    let defragment_error = copy_file.copy(&view, || Ok(())).map(drop).unwrap_err();
    assert!(matches!(defragment_error, DefragmentError::Replaced), "{defragment_error}");
    drop(view);
    let copy_file = DefragCopy::create(state.clone()).unwrap();
    let view = copy_file.start_recording().unwrap();
    for index in 7..20 {
        machine.apply([entry(index, puts(0..6, 1 << 20))]).await.unwrap();
    }
    let defragment_error = copy_file.copy(&view, || Ok(())).map(drop).unwrap_err();
    assert!(matches!(defragment_error, DefragmentError::TooManyWrites), "{defragment_error}");
    drop(view);
    assert_eq!(file_names(dir.path()), ["state.redb"]);
    defragment_state(&state, unlimited_space()).await.unwrap();
    assert_eq!(content_of(&state).applied, Some(log_id(19)));
}

#[tokio::test]
async fn defragmentation_stops_on_shutdown_and_can_be_requested_twice_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let (_machine, state) = state_with_deleted_data(dir.path()).await;
    let before = content_of(&state);
    let stop_token = CancellationToken::new();
    stop_token.cancel();
    let defragment_error =
        defragment(state.clone(), unlimited_space(), stop_token).await.unwrap_err();
    assert!(matches!(defragment_error, DefragmentError::ShuttingDown), "{defragment_error}");
    let (first, second) = tokio::join!(
        defragment_state(&state, unlimited_space()),
        defragment_state(&state, unlimited_space())
    );
    first.unwrap();
    second.unwrap();
    assert_eq!(content_of(&state), before);
}
