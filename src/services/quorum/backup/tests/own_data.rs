//! Tests for creating a new Raft cluster from the data of a single voter, after the majority was
//! lost.

use super::*;
use crate::data_dir::activate;
use crate::log::LogStore;
use openraft::storage::RaftLogStorageExt;
use redb::TableDefinition;
use std::collections::BTreeMap;

const LOG: TableDefinition<u64, &[u8]> = TableDefinition::new("log");

fn entry(index: u64) -> Entry {
    let (key, value) = ("k".into(), format!("{index}").into());
    let put = Command::from(Kind::Put(PutRequest { key, value, ..Default::default() }));
    let batch = Batch { commands: vec![put] };
    Entry {
        log_id: LogId::new(CommittedLeaderId::new(1, 1), index),
        payload: EntryPayload::Normal(Proposal(batch.encode_to_vec().into())),
    }
}

/// Creates a voter whose log has five entries, of which its state machine contains two.
async fn create_voter(settings: &QuorumSettings) {
    let mut data_dir = data_dir::DataDir::open(&settings.data_dir, "c").unwrap();
    let state = open_state(&data_dir.state_path());
    state.set_or_check_owner(&data_dir.owner()).unwrap();
    state.replay(vec![entry(1), entry(2)]).unwrap();
    drop(state);
    let mut log = LogStore::open(&data_dir.log_path(), 1 << 20).unwrap();
    log.set_or_check_owner(&data_dir.log_path(), &data_dir.owner()).unwrap();
    log.blocking_append((1..6).map(entry)).await.unwrap();
    drop(log);
    data_dir.mark_databases_created().unwrap();
    data_dir.remember_cluster(7).unwrap();
    wait_until_closed(&data_dir.log_path()).await;
}

/// Waits until the log's writer has closed the file.
async fn wait_until_closed(log: &Path) {
    while redb::Database::open(log).is_err() {
        tokio::task::yield_now().await;
    }
}

/// The content of all files of the voter.
fn content(settings: &QuorumSettings) -> BTreeMap<&'static str, Vec<u8>> {
    content_in(&settings.data_dir)
}

fn content_in(folder: &Path) -> BTreeMap<&'static str, Vec<u8>> {
    let read = |name| (name, std::fs::read(folder.join(name)).unwrap());
    [data_dir::VOTER, data_dir::LOG, data_dir::STATE].into_iter().map(read).collect()
}

#[tokio::test]
async fn voter_data_are_unchanged_until_activation() {
    let dir = tempfile::tempdir().unwrap();
    let settings = settings(dir.path());
    create_voter(&settings).await;
    let before = content(&settings);
    // This fails after the log was replayed.
    let with_unknown_slot = QuorumSettings { slot: 9, ..settings.clone() };
    stage_own_data(&with_unknown_slot, 1_000).unwrap_err();
    assert!(content(&settings) == before, "the failed attempt changed the voter's own data");
    assert_eq!(hidden_files(&settings), [STAGING_LOCK], "the failed attempt left files");

    let staged = stage_own_data(&settings, 1_000).unwrap();
    assert!(content(&settings) == before, "the voter's own data were changed");
    let replaced_dir = activate(&settings.data_dir, OVERWRITE).unwrap().unwrap();
    assert!(content_in(&replaced_dir) == before, "the replaced data were changed");
    let data_dir = data_dir::DataDir::open(&settings.data_dir, "c").unwrap();
    assert_eq!((data_dir.node_id(), data_dir.cluster_id()), (staged.node_id, staged.cluster_id));
    let state = open_state(&data_dir.state_path());
    // The state machine contains the whole log.
    let view = state.read().unwrap();
    let kv = view.current().get(&b"k"[..]).unwrap().unwrap();
    assert_eq!(KeyValue::decode(kv.value()).unwrap().value.as_ref(), b"5");
}

#[tokio::test]
async fn log_with_a_gap_is_refused() {
    for missing in 3..5 {
        let dir = tempfile::tempdir().unwrap();
        let settings = settings(dir.path());
        create_voter(&settings).await;
        let log = redb::Database::open(settings.data_dir.join(data_dir::LOG)).unwrap();
        let write = log.begin_write().unwrap();
        write.open_table(LOG).unwrap().remove(missing).unwrap();
        write.commit().unwrap();
        drop(log);
        let before = content(&settings);
        let error = stage_own_data(&settings, 1_000).unwrap_err().to_string();
        let path = settings.data_dir.join(data_dir::LOG).display().to_string();
        let expected = [
            format!("{path}: cannot create a new quorum from this data"),
            format!("goes to entry 5, but has no entry {missing}"),
            "the last applied entry is 2".to_owned(),
            "restore a backup".to_owned(),
        ];
        assert!(expected.iter().all(|expected| error.contains(expected)), "{error}");
        assert!(content(&settings) == before);
    }
}

#[tokio::test]
async fn unusable_data_errors_name_the_original_path() {
    let dir = tempfile::tempdir().unwrap();
    let settings = settings(dir.path());
    let staging_error =
        |settings: &QuorumSettings| stage_own_data(settings, 1).unwrap_err().to_string();
    let path_of = |name| settings.data_dir.join(name).display().to_string();
    let error = staging_error(&settings);
    assert!(error.starts_with(&path_of(data_dir::VOTER)) && error.contains("missing"), "{error}");
    // A voter that has only discovered a cluster has no state.
    let mut data_dir = data_dir::DataDir::open(&settings.data_dir, "c").unwrap();
    drop((
        open_state(&data_dir.state_path()),
        LogStore::open(&data_dir.log_path(), 1 << 20).unwrap(),
    ));
    wait_until_closed(&data_dir.log_path()).await;
    data_dir.remember_cluster(7).unwrap();
    drop(data_dir);
    assert!(staging_error(&settings).contains("has no data of a quorum"));
    std::fs::remove_dir_all(&settings.data_dir).unwrap();
    create_voter(&settings).await;
    let running = data_dir::DataDir::open(&settings.data_dir, "c").unwrap();
    assert!(staging_error(&settings).contains("another process uses this"));
    drop(running);
    std::fs::write(settings.data_dir.join(data_dir::STATE), [7; 5000]).unwrap();
    let error = staging_error(&settings);
    assert!(error.starts_with(&path_of(data_dir::STATE)), "{error}");
    assert!(error.contains("nothing was changed") && !error.contains(".staging"), "{error}");
}
