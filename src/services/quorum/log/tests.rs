use super::store::{PURGED, last_stored};
use super::{AppliedWatermark, LogStore};
use crate::error::QuorumError;
use crate::raft::{Entry, LogId, Progress, Proposal, Vote, uncommit_vote};
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{CommittedLeaderId, EntryPayload, RaftLogReader};
use std::path::Path;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

fn open(dir: &Path) -> LogStore {
    LogStore::open(&dir.join("log.redb"), 1 << 20).unwrap()
}

/// Opens the log again once the previous writer has closed it.
async fn reopen(dir: &Path) -> LogStore {
    loop {
        match LogStore::open(&dir.join("log.redb"), 1 << 20) {
            Ok(store) => return store,
            Err(_) => tokio::task::yield_now().await,
        }
    }
}

fn entries(indices: std::ops::Range<u64>) -> Vec<Entry> {
    indices
        .map(|index| Entry {
            log_id: log_id(index),
            payload: EntryPayload::Normal(Proposal(format!("entry {index}").into())),
        })
        .collect()
}

/// Connects the log to a fake state machine. Returns a sender that sets the state machine's
/// progress, and a token whose cancellation simulates a failure of the state machine.
fn attach_fake_state_machine(log: &mut LogStore) -> (watch::Sender<Progress>, CancellationToken) {
    let (state, progress) = watch::channel(Progress::default());
    let state_failed = CancellationToken::new();
    log.set_watermark(AppliedWatermark { progress, state_failed: state_failed.clone() });
    (state, state_failed)
}

fn applied(index: u64) -> Progress {
    Progress { applied: Some(log_id(index)), revision: 1 }
}

fn log_id(index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(1, 1), index)
}

#[tokio::test]
async fn acknowledged_entries_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    assert!(log.is_empty());
    log.save_vote(&Vote::new_committed(3, 7)).await.unwrap();
    log.blocking_append(entries(1..10)).await.unwrap();
    log.save_committed(Some(log_id(4))).await.unwrap();
    log.purge(log_id(3)).await.unwrap();
    log.truncate(log_id(8)).await.unwrap();
    drop(log);

    let mut log = reopen(dir.path()).await;
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new_committed(3, 7)));
    assert_eq!(log.read_committed().await.unwrap(), Some(log_id(4)));
    let state = log.get_log_state().await.unwrap();
    assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(log_id(3)), Some(log_id(7))));
    assert_eq!(log.try_get_log_entries(0..100).await.unwrap(), entries(4..8));
}

#[tokio::test]
async fn entries_are_read_from_cache_and_disk() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    log.blocking_append(entries(1..5)).await.unwrap();
    drop(log);
    let mut log = reopen(dir.path()).await;
    log.blocking_append(entries(5..9)).await.unwrap();
    for (from, to) in [(1, 9), (5, 9), (6, 7), (3, 6), (9, 12), (4, 4)] {
        let expected = entries(from..to.min(9).max(from));
        assert_eq!(log.try_get_log_entries(from..to).await.unwrap(), expected, "{from}..{to}");
    }
}

#[tokio::test]
async fn uncommitted_vote_keeps_its_term() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    log.save_vote(&Vote::new_committed(3, 7)).await.unwrap();
    uncommit_vote(&mut log).await.unwrap();
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new(3, 7)));
}

#[tokio::test]
async fn purged_entries_stay_until_the_state_machine_has_applied_them() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    let (state, _) = attach_fake_state_machine(&mut log);
    log.blocking_append(entries(1..6)).await.unwrap();
    log.purge(log_id(5)).await.unwrap();
    tokio::task::yield_now().await;
    assert_eq!(log.get_log_state().await.unwrap().last_purged_log_id, Some(log_id(5)));
    assert_eq!(log.read_meta::<LogId>(PURGED).unwrap(), None, "the entries were removed early");

    state.send_replace(Progress { applied: Some(log_id(5)), revision: 5 });
    let removed = async {
        while log.read_meta::<LogId>(PURGED).unwrap() != Some(log_id(5)) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(30), removed).await.unwrap();
}

#[tokio::test]
async fn append_after_a_snapshot_waits_until_it_is_installed() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    let (state, state_failed) = attach_fake_state_machine(&mut log);
    log.blocking_append(entries(1..6)).await.unwrap();
    log.purge(log_id(20)).await.unwrap();
    let mut appending_log = log.clone();
    let append_task =
        tokio::spawn(async move { appending_log.blocking_append(entries(21..24)).await });
    // Let the append start. If the append did not wait for the snapshot, its entries would be
    // written before the vote below.
    tokio::task::yield_now().await;
    log.save_vote(&Vote::new(3, 7)).await.unwrap();
    assert!(!append_task.is_finished());
    assert_eq!(log.read(0..100).unwrap(), entries(1..6));

    state.send_replace(applied(20));
    append_task.await.unwrap().unwrap();
    drop((state, state_failed, log));
    let mut log = reopen(dir.path()).await;
    let found = log.get_log_state().await.unwrap();
    assert_eq!((found.last_purged_log_id, found.last_log_id), (Some(log_id(20)), Some(log_id(23))));
    assert_eq!(log.read(0..100).unwrap(), entries(21..24));
}

#[tokio::test]
async fn append_after_a_snapshot_fails_if_the_state_machine_has_failed() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    let (_state, state_failed) = attach_fake_state_machine(&mut log);
    log.purge(log_id(20)).await.unwrap();
    state_failed.cancel();
    log.blocking_append(entries(21..24)).await.unwrap_err();
    assert_eq!(log.read(0..100).unwrap(), []);
}

#[tokio::test]
async fn gap_before_the_last_applied_entry_is_purged() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    log.blocking_append(entries(1..6)).await.unwrap();
    log.blocking_append(entries(21..24)).await.unwrap();
    log.ensure_continuity(Path::new("log"), Some(log_id(21))).await.unwrap();
    drop(log);
    let mut log = reopen(dir.path()).await;
    let found = log.get_log_state().await.unwrap();
    assert_eq!((found.last_purged_log_id, found.last_log_id), (Some(log_id(21)), Some(log_id(23))));
    assert_eq!(log.read(0..100).unwrap(), entries(22..24));
    log.ensure_continuity(Path::new("log"), Some(log_id(21))).await.unwrap();
}

#[tokio::test]
async fn gap_after_the_last_applied_entry_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    log.blocking_append(entries(0..6)).await.unwrap();
    let check = |log: LogStore, state| async move {
        match log.ensure_continuity(Path::new("d/log.redb"), state).await {
            Ok(()) => None,
            Err(QuorumError::Gap { applied, first, last, .. }) => Some((applied, first, last)),
            Err(error) => panic!("{error}"),
        }
    };
    assert_eq!(check(log.clone(), None).await, None);
    log.blocking_append(entries(9..12)).await.unwrap();
    assert_eq!(check(log.clone(), Some(log_id(5))).await, Some((5, 6, 8)));
    assert_eq!(check(log.clone(), Some(log_id(7))).await, Some((7, 8, 8)));
    assert_eq!(log.read(0..100).unwrap().len(), 9, "the check must change nothing");
    assert_eq!(check(log.clone(), Some(log_id(8))).await, None);
    assert_eq!(check(log.clone(), Some(log_id(3))).await, Some((3, 4, 8)));
    let error = log.ensure_continuity(Path::new("d/log.redb"), None).await.unwrap_err().to_string();
    assert!(
        error.starts_with("d/log.redb: ") && error.contains("lacks the entries 0 to 8"),
        "{error}"
    );
}

#[tokio::test]
async fn only_own_leader_entries_are_acknowledged_early() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    let own = entries(1..3);
    log.save_vote(&Vote::new_committed(1, 1)).await.unwrap();
    assert!(!log.may_acknowledge_early(&own), "early acknowledgement is not enabled yet");
    log.acknowledge_early(1);
    assert!(log.may_acknowledge_early(&own));
    let members =
        Entry { log_id: log_id(3), payload: EntryPayload::Membership(Default::default()) };
    assert!(!log.may_acknowledge_early(&[own[0].clone(), members]));
    for vote in [Vote::new(2, 1), Vote::new_committed(2, 1), Vote::new_committed(2, 3)] {
        log.save_vote(&vote).await.unwrap();
        assert!(!log.may_acknowledge_early(&own), "{vote}");
    }
    drop(log);
    let mut log = reopen(dir.path()).await;
    log.acknowledge_early(3);
    let mut others = entries(1..2);
    others[0].log_id.leader_id = CommittedLeaderId::new(2, 3);
    assert!(
        log.may_acknowledge_early(&others) && !log.may_acknowledge_early(&own),
        "the vote is read from the disk"
    );
}

#[tokio::test]
async fn committed_entries_are_on_disk() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path());
    log.acknowledge_early(1);
    log.save_vote(&Vote::new_committed(1, 1)).await.unwrap();
    for first in (1..200).step_by(2) {
        log.blocking_append(entries(first..first + 2)).await.unwrap();
        log.save_committed(Some(log_id(first))).await.unwrap();
        assert!(last_stored(&log.database).unwrap() >= Some(log_id(first)));
    }
    log.blocking_append(entries(201..210)).await.unwrap();
    log.wait_until_all_flushed().await.unwrap();
    assert_eq!(last_stored(&log.database).unwrap(), Some(log_id(209)));
}
