//! The state machine stores the cluster's level (version of the data format, see
//! [`crate::levels`]), and refuses entries and snapshots of levels that its version does not
//! support.

use super::*;
use crate::commands::command::RaiseLevel;
use crate::commands::encode_batch;
use crate::error::QuorumError;
use crate::levels::{ClusterLevel, LevelError, LevelRange};
use crate::mvcc::level;

/// The state machine of a mesoform version that supports the levels `known`.
fn machine_of_version(dir: &Path, known: LevelRange) -> (StateMachine, Arc<State>) {
    let state = open(dir, known).unwrap();
    (StateMachine::new(state.clone(), dir.to_owned(), headroom(|| u64::MAX / 4)), state)
}

fn open(dir: &Path, known: LevelRange) -> Result<Arc<State>, QuorumError> {
    let level = ClusterLevel::new(known);
    State::open_with_level(&dir.join("state.redb"), CACHE_BYTES, Arc::new(NoListener), level)
        .map(Arc::new)
}

/// The log entry `index`, which writes a key and then raises the level.
fn raise(index: u64, level: u32) -> Entry {
    entry(index, vec![put("before", "1"), Kind::RaiseLevel(RaiseLevel { level })])
}

/// The log entry `index`, in the encoding of `level`.
fn entry_encoded_in(index: u64, level: u32) -> Entry {
    let batch = Batch { commands: vec![put("after", "2").into()] };
    Entry {
        log_id: log_id(index),
        payload: EntryPayload::Normal(Proposal(encode_batch(&batch, level))),
    }
}

fn stored_level(state: &State) -> u32 {
    level(&state.read().unwrap()).unwrap()
}

#[tokio::test]
async fn level_is_stored_and_never_decreases() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = machine_of_version(dir.path(), LevelRange::up_to(3));
    assert_eq!((stored_level(&state), state.cluster_level.level()), (1, 1));
    let replies = machine.apply([raise(1, 3), raise(2, 2)]).await.unwrap();
    let raised: Vec<_> = replies.iter().map(|replies| replies.replies[1].kind.clone()).collect();
    let to_three = Some(reply::Kind::Raised(RaiseLevel { level: 3 }));
    assert_eq!(raised, [to_three.clone(), to_three]);
    assert_eq!((stored_level(&state), state.cluster_level.level()), (3, 3));
    machine.apply([raise(3, 2)]).await.unwrap();
    assert_eq!((stored_level(&state), state.cluster_level.level()), (3, 3));
    state.flush().unwrap();
    drop((machine, state));
    let error = open(dir.path(), LevelRange::up_to(2)).err().unwrap();
    assert!(matches!(error, QuorumError::NewerFormat { found: 3, known: 2, .. }), "{error}");
    assert_eq!(open(dir.path(), LevelRange::up_to(4)).unwrap().cluster_level.level(), 3);
}

#[tokio::test]
async fn batches_of_all_known_levels_are_applied() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, state) = machine_of_version(dir.path(), LevelRange::up_to(2));
    // A batch of level 2 is accepted even before the entry that raises the level is applied.
    machine.apply([entry_encoded_in(1, 2), entry_encoded_in(2, 1)]).await.unwrap();
    assert_eq!(state.current().revision, 3);
    let Entry { log_id, payload } = entry_encoded_in(3, 2);
    let EntryPayload::Normal(Proposal(bytes)) = payload else { panic!() };
    let mut flipped = bytes.to_vec();
    *flipped.last_mut().unwrap() ^= 1;
    let payload = EntryPayload::Normal(Proposal(flipped.into()));
    let error = machine.apply([Entry { log_id, payload }]).await.unwrap_err().to_string();
    assert!(error.contains("its checksum does not match"), "{error}");
    assert_eq!(state.current().revision, 3);
    assert_eq!(state.cluster_level.outdated_error(), None);
}

#[tokio::test]
async fn unknown_level_is_not_applied() {
    for newer in [raise(2, 2), entry_encoded_in(2, 2)] {
        let dir = tempfile::tempdir().unwrap();
        let (mut machine, state) = machine_of_version(dir.path(), LevelRange::up_to(1));
        machine.apply([entry_encoded_in(1, 1)]).await.unwrap();
        machine.apply([newer]).await.unwrap_err();
        let known = LevelRange::up_to(1);
        assert_eq!(
            state.cluster_level.outdated_error(),
            Some(LevelError::VersionTooOld { level: 2, known })
        );
        assert_eq!((stored_level(&state), state.current().applied), (1, Some(log_id(1))));
    }
}

#[tokio::test]
async fn snapshot_carries_the_level() {
    let (source_dir, target_dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (mut source, source_state) = machine_of_version(source_dir.path(), LevelRange::up_to(2));
    for (level, known) in
        [(1, LevelRange::up_to(1)), (2, LevelRange::up_to(2)), (2, LevelRange::up_to(1))]
    {
        if level == 2 {
            source.apply([raise(1, 2)]).await.unwrap();
        }
        let dir = target_dir.path().join(format!("{level} {known}"));
        std::fs::create_dir_all(&dir).unwrap();
        let (mut target, target_state) = machine_of_version(&dir, known);
        let meta = source.get_snapshot_builder().await.build_snapshot().await.unwrap().meta;
        let mut data = target.begin_receiving_snapshot().await.unwrap();
        write_records(&source_state.read().unwrap(), |bytes| data.receive(&bytes).is_ok()).unwrap();
        let install_result = target.install_snapshot(&meta, data).await;
        if known.newest() < level {
            let error = install_result.unwrap_err().to_string();
            assert!(error.contains("the cluster uses format level 2"), "{error}");
            assert_eq!((stored_level(&target_state), target_state.current().applied), (1, None));
        } else {
            install_result.unwrap();
            assert_eq!(
                (stored_level(&target_state), target_state.cluster_level.level()),
                (level, level)
            );
        }
    }
}
