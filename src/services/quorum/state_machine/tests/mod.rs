mod defragment;
mod levels;
mod open_transaction;
mod received_snapshot;

use super::{ApplyListener, State, StateMachine};
use crate::commands::command::Kind;
use crate::commands::{Batch, reply};
use crate::disk_space::{Alarms, FreeSpace, Headroom, ReusableBytes};
use crate::log::LogStore;
use crate::mvcc::{Change, Tables};
use crate::raft::{Config, Entry, LogId, Proposal, StorageError};
use crate::snapshot::{SnapshotData, write_records};
use bytes::Bytes;
use mesoform_etcd::pb::{LeaseGrantRequest, PutRequest, RangeRequest};
use openraft::storage::RaftStateMachine;
use openraft::testing::{StoreBuilder, Suite};
use openraft::{CommittedLeaderId, EntryPayload, RaftSnapshotBuilder};
use prost::Message;
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;

/// The database cache of the state machine and of the log.
const CACHE_BYTES: usize = 1 << 20;

struct NoListener;

impl ApplyListener for NoListener {
    fn changes_applied(&self, _: Vec<Change>) {}

    fn snapshot_installed(&self, _: i64) {}
}

fn state(dir: &Path) -> Arc<State> {
    Arc::new(State::open(&dir.join("state.redb"), CACHE_BYTES, Arc::new(NoListener)).unwrap())
}

fn machine(dir: &Path) -> (StateMachine, Arc<State>) {
    machine_with(dir, headroom(|| u64::MAX / 4))
}

fn machine_with(dir: &Path, headroom: Headroom) -> (StateMachine, Arc<State>) {
    let state = state(dir);
    (StateMachine::new(state.clone(), dir.to_owned(), headroom), state)
}

/// The disk space check for a disk with `free()` free bytes, of which 8 MiB are reserved.
fn headroom(free: impl Fn() -> u64 + Send + Sync + 'static) -> Headroom {
    let probe = FreeSpace::of_small_disk(move |_| free());
    let reusable = ReusableBytes::from_fn(|| 0);
    Alarms::new(1, "/data".into(), probe, reusable, Arc::default()).unwrap().headroom()
}

fn entry(index: u64, commands: Vec<Kind>) -> Entry {
    let commands = commands.into_iter().map(Into::into).collect();
    let proposal = Proposal(Batch { commands }.encode_to_vec().into());
    Entry { log_id: log_id(index), payload: EntryPayload::Normal(proposal) }
}

fn log_id(index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(1, 1), index)
}

fn put(key: &'static str, value: impl Into<Bytes>) -> Kind {
    Kind::Put(PutRequest { key: key.into(), value: value.into(), ..Default::default() })
}

fn all_keys(state: &State) -> Vec<mesoform_etcd::pb::KeyValue> {
    let zero = Bytes::from_static(&[0]);
    let request = RangeRequest { key: zero.clone(), range_end: zero, ..Default::default() };
    crate::mvcc::range(&state.read().unwrap(), &request).unwrap().kvs
}

struct Builder;

impl StoreBuilder<Config, LogStore, StateMachine, TempDir> for Builder {
    async fn build(&self) -> Result<(TempDir, LogStore, StateMachine), StorageError> {
        let dir = tempfile::tempdir().unwrap();
        let log = LogStore::open(&dir.path().join("log.redb"), CACHE_BYTES).unwrap();
        let (machine, _) = machine(dir.path());
        Ok((dir, log, machine))
    }
}

#[test]
fn openraft_storage_suite() {
    Suite::test_all(Builder).unwrap();
}

#[tokio::test]
async fn batch_has_one_reply_per_command() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = machine(dir.path());
    let replies = machine
        .apply([entry(1, vec![put("a", "1"), put("b", "1")]), entry(2, vec![put("a", "2")])])
        .await
        .unwrap();
    assert_eq!(replies.iter().map(|r| r.replies.len()).collect::<Vec<_>>(), [2, 1]);
    let Some(reply::Kind::Put(last)) = &replies[1].replies[0].kind else { panic!() };
    assert_eq!(last.header.unwrap().revision, 4);
    assert_eq!(state.current().revision, 4);
    assert_eq!(state.current().applied, Some(log_id(2)));
}

#[tokio::test]
async fn installed_snapshot_gives_an_equal_state() {
    let (source_dir, target_dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (mut source, source_state) = machine(source_dir.path());
    let (mut target, target_state) = machine(target_dir.path());
    let lease = Kind::LeaseGrant(LeaseGrantRequest { ttl: 60, id: 7 });
    let leased_put = Kind::Put(PutRequest { key: "l".into(), lease: 7, ..Default::default() });
    let large = put("large", vec![7; 700_000]);
    source
        .apply([entry(1, vec![lease, leased_put, put("a", "1"), large, put("a", "2")])])
        .await
        .unwrap();
    target.apply([entry(1, vec![put("gone", "1")])]).await.unwrap();

    let snapshot = source.get_snapshot_builder().await.build_snapshot().await.unwrap();
    let SnapshotData::View(view) = *snapshot.snapshot else { panic!() };
    let mut received = target.begin_receiving_snapshot().await.unwrap();
    let mut chunks = 0;
    write_records(&view, |chunk| {
        chunks += 1;
        received.receive(&chunk).unwrap();
        true
    })
    .unwrap();
    assert!(chunks > 1, "the snapshot is sent in chunks");
    target.install_snapshot(&snapshot.meta, received).await.unwrap();

    assert_eq!(all_keys(&source_state), all_keys(&target_state));
    assert_eq!(source_state.current(), target_state.current());
    let (sent, installed) = (source_state.read().unwrap(), target_state.read().unwrap());
    assert_eq!(sent.revision(), installed.revision());
    assert_eq!(crate::mvcc::leases(&sent).unwrap(), crate::mvcc::leases(&installed).unwrap());
    let keys = |tables| crate::mvcc::keys_of_lease(tables, 7).unwrap();
    assert_eq!(keys(&sent), keys(&installed));
    // Both state machines apply the next entry with the same result.
    for machine in [&mut source, &mut target] {
        machine.apply([entry(2, vec![put("a", "3")])]).await.unwrap();
    }
    assert_eq!(all_keys(&source_state), all_keys(&target_state));
}

#[tokio::test]
async fn truncated_or_damaged_snapshot_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = machine(dir.path());
    machine.apply([entry(1, vec![put("a", "1"), put("b", "2")])]).await.unwrap();
    let snapshot = machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    let SnapshotData::View(view) = *snapshot.snapshot else { panic!() };
    let mut bytes = Vec::new();
    write_records(&view, |chunk| {
        bytes.extend_from_slice(&chunk);
        true
    })
    .unwrap();
    let before = all_keys(&state);
    for damage in [&bytes[..bytes.len() - 3], &bytes[..bytes.len() / 2], &[0xff; 40], &[]] {
        let mut received = machine.begin_receiving_snapshot().await.unwrap();
        received.receive(&Bytes::copy_from_slice(damage)).unwrap();
        assert!(machine.install_snapshot(&snapshot.meta, received).await.is_err());
        assert_eq!(all_keys(&state), before);
    }
}

/// A snapshot is sent in chunks from a read transaction, while writes continue. With
/// `MESOFORM_LONG`, the snapshot is much larger.
#[tokio::test]
async fn a_large_snapshot_is_sent_in_chunks_during_writes() {
    let keys = if std::env::var("MESOFORM_LONG").is_ok() { 200_000 } else { 4_000 };
    let (source_dir, target_dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (mut source, source_state) = machine(source_dir.path());
    let (mut target, target_state) = machine(target_dir.path());
    let mut index = 0;
    let puts = |from: usize| {
        let put = |n| PutRequest {
            key: format!("key/{n:08}").into(),
            value: vec![7; 256].into(),
            ..Default::default()
        };
        (from..from + 1000).map(|n| Kind::Put(put(n))).collect::<Vec<_>>()
    };
    for first in (0..keys).step_by(1000) {
        index += 1;
        source.apply([entry(index, puts(first))]).await.unwrap();
    }
    let snapshot = source.get_snapshot_builder().await.build_snapshot().await.unwrap();
    let SnapshotData::View(view) = *snapshot.snapshot else { panic!() };
    // This write is not in the snapshot.
    source.apply([entry(index + 1, vec![put("later", "1")])]).await.unwrap();
    let start = std::time::Instant::now();
    let mut received = target.begin_receiving_snapshot().await.unwrap();
    let (mut bytes, mut largest) = (0, 0);
    write_records(&view, |chunk| {
        bytes += chunk.len();
        largest = largest.max(chunk.len());
        received.receive(&chunk).unwrap();
        true
    })
    .unwrap();
    let read_time = start.elapsed();
    target.install_snapshot(&snapshot.meta, received).await.unwrap();
    println!(
        "{keys} keys, {bytes} bytes: read in {read_time:?}, installed in {:?}",
        start.elapsed() - read_time
    );
    assert!(largest < 512 * 1024, "a chunk of {largest} bytes");
    assert_eq!(all_keys(&target_state).len(), keys);
    assert_eq!(all_keys(&source_state).len(), keys + 1);
    assert_eq!(target_state.current().applied, Some(log_id(index)));
}
