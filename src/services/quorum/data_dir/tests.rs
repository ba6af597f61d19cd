use super::lock::LOCK;
use super::*;
use nix::unistd::geteuid;
use sha2::{Digest, Sha256};
use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, fchown};

#[test]
fn lock_file_belongs_to_the_folder_owner() {
    let dir = tempfile::tempdir().unwrap();
    if geteuid().is_root() {
        fchown(File::open(dir.path()).unwrap(), Some(12_345), Some(12_346)).unwrap();
    }
    lock(dir.path()).unwrap();
    let [folder, file] = [dir.path().to_owned(), dir.path().join(LOCK)].map(|path| {
        let metadata = fs::metadata(path).unwrap();
        (metadata.uid(), metadata.gid())
    });
    assert_eq!(folder, file);
}

#[test]
fn node_id_changes_only_if_the_directory_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("quorum");
    let first = DataDir::open(&path, "c").unwrap().node_id();
    assert_eq!(DataDir::open(&path, "c").unwrap().node_id(), first);
    fs::remove_dir_all(&path).unwrap();
    assert_ne!(DataDir::open(&path, "c").unwrap().node_id(), first);
}

#[test]
fn record_of_format_1_is_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    let mut data_dir = DataDir::open(dir.path(), "c").unwrap();
    data_dir.mark_databases_created().unwrap();
    let text = |dir: &Path| fs::read_to_string(dir.join(VOTER)).unwrap();
    assert!(!text(dir.path()).contains("version"), "{}", text(dir.path()));
    let hashed_fields = format!("1 {} 0 true c", data_dir.node_id());
    let digest: String = Sha256::digest(hashed_fields).iter().map(|b| format!("{b:02x}")).collect();
    assert!(text(dir.path()).contains(&digest), "{}", text(dir.path()));
    data_dir.remember_format(2).unwrap();
    let version = format!("\"version\": \"{}\"", env!("CARGO_PKG_VERSION"));
    assert!(text(dir.path()).contains(&version), "{}", text(dir.path()));
}

#[test]
fn half_created_database_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join(STATE);
    drop(DataDir::open(dir.path(), "c").unwrap());
    for (content, stays) in [(&[0; 4096][..], false), (b"not a database", true), (b"", true)] {
        fs::write(&file, content).unwrap();
        drop(DataDir::open(dir.path(), "c").unwrap());
        assert_eq!(file.exists(), stays, "{content:?}");
    }
    DataDir::open(dir.path(), "c").unwrap().mark_databases_created().unwrap();
    for name in [LOG, STATE] {
        fs::write(dir.path().join(name), [0; 4096]).unwrap();
    }
    drop(DataDir::open(dir.path(), "c").unwrap());
    assert!(file.exists(), "a damaged database must not be replaced by an empty one");
}

#[test]
fn cluster_id_is_stored() {
    let dir = tempfile::tempdir().unwrap();
    DataDir::open(dir.path(), "c").unwrap().remember_cluster(7).unwrap();
    // A voter with a cluster must have its databases.
    for name in [LOG, STATE] {
        fs::write(dir.path().join(name), "").unwrap();
    }
    assert_eq!(DataDir::open(dir.path(), "c").unwrap().cluster_id(), 7);
}

#[test]
fn data_directory_is_exclusive() {
    let dir = tempfile::tempdir().unwrap();
    let _first = DataDir::open(dir.path(), "c").unwrap();
    let error = DataDir::open(dir.path(), "c").unwrap_err();
    assert!(matches!(error, QuorumError::Locked { .. }), "{error}");
}

#[test]
fn foreign_directory_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("member.wal"), "x").unwrap();
    let error = DataDir::open(dir.path(), "c").unwrap_err();
    assert!(matches!(error, QuorumError::ForeignDir { .. }), "{error}");
}

#[test]
fn another_cluster_and_a_newer_format_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    drop(DataDir::open(dir.path(), "c").unwrap());
    let error = DataDir::open(dir.path(), "d").unwrap_err();
    assert!(matches!(error, QuorumError::OtherCluster { .. }), "{error}");
    fs::write(dir.path().join(VOTER), r#"{"format": 99, "all": "new"}"#).unwrap();
    let error = DataDir::open(dir.path(), "c").unwrap_err();
    assert!(matches!(error, QuorumError::NewerFormat { found: 99, .. }), "{error}");
}
