use super::swap::{REPLACED, STAGED};
use super::*;
use std::fs;
use std::path::Path;

const NEW_CLUSTER: u64 = 8;
const OLD_CLUSTER: u64 = 7;

/// Creates the data of a voter in the cluster `cluster_id`, and returns the voter's id.
fn create_data(path: &Path, cluster_id: u64) -> u64 {
    let mut data_dir = DataDir::open(path, "c").unwrap();
    data_dir.remember_cluster(cluster_id).unwrap();
    for name in [LOG, STATE] {
        fs::write(path.join(name), format!("{name} of {cluster_id}")).unwrap();
    }
    data_dir.node_id()
}

/// Stages the data of a voter in another cluster, and returns the voter's id.
fn stage(data: &Path) -> u64 {
    let staging = Staging::open(data).unwrap();
    let id = create_data(&staging.new_data(), NEW_CLUSTER);
    staging.complete().unwrap();
    id
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap()
}

/// The hidden files, except for `.workshop`, the lock file of [`Staging`].
fn hidden_files(data: &Path) -> Vec<String> {
    let names = fs::read_dir(data).unwrap().map(|e| e.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.starts_with('.') && name != ".workshop").collect()
}

#[test]
fn data_set_aside_are_kept() {
    let dir = tempfile::tempdir().unwrap();
    let first = DataDir::open(dir.path(), "c").unwrap();
    assert!(matches!(set_aside(dir.path()), Err(QuorumError::Locked { .. })));
    let id = first.node_id();
    drop(first);
    let replaced = set_aside(dir.path()).unwrap().unwrap();
    assert!(replaced.join(VOTER).exists());
    assert_eq!(set_aside(dir.path()).unwrap(), None);
    assert_eq!(set_aside(&dir.path().join("none")).unwrap(), None);
    assert_ne!(DataDir::open(dir.path(), "c").unwrap().node_id(), id);
}

#[test]
fn data_created_after_staging_are_replaced_only_on_request() {
    let dir = tempfile::tempdir().unwrap();
    stage(dir.path());
    let id = create_data(dir.path(), OLD_CLUSTER);
    let error = activate(dir.path(), !OVERWRITE).unwrap_err();
    assert!(matches!(error, QuorumError::HasData { .. }), "{error}");
    assert_eq!(DataDir::open(dir.path(), "c").unwrap().node_id(), id);
    let replaced = activate(dir.path(), OVERWRITE).unwrap().unwrap();
    assert_eq!(read(&replaced.join(LOG)), "log.redb of 7");
}

#[test]
fn data_of_a_voter_without_cluster_are_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let id_without_cluster = DataDir::open(dir.path(), "c").unwrap().node_id();
    let id = stage(dir.path());
    let replaced = activate(dir.path(), !OVERWRITE).unwrap().unwrap();
    assert_eq!(DataDir::open(&replaced, "c").unwrap().node_id(), id_without_cluster);
    assert_eq!(DataDir::open(dir.path(), "c").unwrap().node_id(), id);
    // If the record is damaged, the voter may have joined a cluster.
    fs::write(dir.path().join(VOTER), "{}").unwrap();
    stage(dir.path());
    assert!(matches!(activate(dir.path(), !OVERWRITE), Err(QuorumError::HasData { .. })));
}

#[test]
fn staging_is_exclusive_and_removes_leftovers() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join(".staging-killed/own")).unwrap();
    let staging = Staging::open(dir.path()).unwrap();
    assert!(!dir.path().join(".staging-killed").exists());
    let error = Staging::open(dir.path()).unwrap_err().to_string();
    assert!(error.contains("another process"), "{error}");
    drop(staging);
    assert!(hidden_files(dir.path()).is_empty());
    // Data that are staged later replace earlier ones.
    stage(dir.path());
    let id = stage(dir.path());
    activate(dir.path(), !OVERWRITE).unwrap();
    assert_eq!(DataDir::open(dir.path(), "c").unwrap().node_id(), id);
    assert!(hidden_files(dir.path()).is_empty());
}

#[test]
fn unusable_lock_file_is_not_reported_as_another_process() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join(".workshop")).unwrap();
    let error = Staging::open(dir.path()).unwrap_err().to_string();
    assert!(error.contains(".workshop: cannot be used"), "{error}");
}

/// The files in the order in which a swap moves them, each with true if it moves into the data
/// directory and false if it moves out.
const MOVES: [(&str, bool); 6] =
    [(VOTER, false), (STATE, false), (LOG, false), (LOG, true), (STATE, true), (VOTER, true)];

#[test]
fn interrupted_swap_is_finished_on_the_next_lock() {
    for moves in 0..=MOVES.len() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path();
        let old = create_data(data, OLD_CLUSTER);
        let new = stage(data);
        let activated = data.join(".begun");
        fs::rename(data.join(STAGED), &activated).unwrap();
        for (name, into_data_dir) in &MOVES[..moves] {
            let (from, to) = match into_data_dir {
                true => (activated.join(name), data.join(name)),
                false => (data.join(name), activated.join(REPLACED).join(name)),
            };
            fs::rename(from, to).unwrap();
        }
        assert_eq!(DataDir::open(data, "c").unwrap().node_id(), new, "after {moves} moves");
        assert_eq!(read(&data.join(STATE)), "state.redb of 8");
        let [replaced] = &hidden_files(data)[..] else { panic!("{:?}", hidden_files(data)) };
        let replaced = data.join(replaced);
        assert_eq!(read(&replaced.join(LOG)), "log.redb of 7", "after {moves} moves");
        assert_eq!(read(&replaced.join(STATE)), "state.redb of 7", "after {moves} moves");
        assert_eq!(DataDir::open(&replaced, "c").unwrap().node_id(), old, "after {moves} moves");
    }
}
