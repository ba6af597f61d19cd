mod levels;
mod own_data;

use super::stage::NoListener;
use super::*;
use crate::commands::command::Kind;
use crate::commands::{Batch, Command};
use crate::data_dir::{self, OVERWRITE, activate};
use crate::mvcc::Tables;
use crate::raft::{Entry, LogId, Proposal};
use crate::state_machine::State;
use mesoform_etcd::pb::{KeyValue, PutRequest};
use mesoform_settings::{PkiPaths, QuorumSettings, Voter};
use openraft::{CommittedLeaderId, EntryPayload};
use prost::Message;
use redb::ReadableTable;
use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, Write};
use std::path::Path;
use std::sync::Arc;

/// The lock file of [`data_dir::Staging`], which is never removed.
const STAGING_LOCK: &str = ".workshop";

fn settings(dir: &Path) -> QuorumSettings {
    let voter = |slot: u8| Voter {
        slot,
        name: format!("h{slot}"),
        peer: format!("127.0.0.1:{slot}"),
        client: format!("127.0.0.1:1{slot}"),
    };
    QuorumSettings {
        format: 1,
        cluster: "c".into(),
        slot: 2,
        voters: vec![voter(1), voter(2), voter(3)],
        listen_client: "127.0.0.1:0".parse().unwrap(),
        listen_peer: "127.0.0.1:0".parse().unwrap(),
        data_dir: dir.join("quorum"),
        pki: PkiPaths::in_dir(dir, "quorum"),
        heartbeat_ms: 50,
        election_timeout_ms: 300,
        progress_ms: QuorumSettings::default_progress_ms(),
    }
}

fn open_state(path: &Path) -> State {
    State::open(path, 1 << 20, Arc::new(NoListener)).unwrap()
}

/// A backup of a state machine in which one key was written `puts` times.
fn backup(dir: &Path, puts: usize) -> File {
    let state = open_state(&dir.join("source.redb"));
    let commands = (0..puts).map(|at| {
        let (key, value) = ("k".into(), format!("{at}").into());
        Command::from(Kind::Put(PutRequest { key, value, ..Default::default() }))
    });
    let batch = Batch { commands: commands.collect() };
    let entry = Entry {
        log_id: LogId::new(CommittedLeaderId::new(1, 1), 1),
        payload: EntryPayload::Normal(Proposal(batch.encode_to_vec().into())),
    };
    state.replay(vec![entry]).unwrap();
    let path = dir.join("backup");
    let mut file =
        OpenOptions::new().read(true).write(true).create(true).truncate(true).open(path).unwrap();
    write(&state.read().unwrap(), "c", 0xabc, |bytes| file.write_all(&bytes).is_ok()).unwrap();
    file
}

/// Returns the content of the file. The buffer is leaked, so that tests can pass it on as a reader.
fn read_all(file: &mut File) -> &'static [u8] {
    let mut bytes = Vec::new();
    file.rewind().unwrap();
    file.read_to_end(&mut bytes).unwrap();
    bytes.leak()
}

/// The hidden files in the data directory.
fn hidden_files(settings: &QuorumSettings) -> Vec<String> {
    let entries = std::fs::read_dir(&settings.data_dir).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = names.filter(|name| name.starts_with('.')).collect();
    names.sort();
    names
}

#[test]
fn backup_has_header_and_checksum() {
    let dir = tempfile::tempdir().unwrap();
    let mut file = backup(dir.path(), 5);
    let info = check(&mut file).unwrap();
    assert_eq!((info.revision, info.cluster.as_str(), info.cluster_id.as_str()), (6, "c", "abc"));
    // `etcdctl snapshot save` refuses files of another length.
    assert_eq!(file.metadata().unwrap().len() % 512, 32);
}

#[test]
fn unusable_backups_have_clear_errors() {
    let dir = tempfile::tempdir().unwrap();
    let mut file = backup(dir.path(), 5);
    let complete = read_all(&mut file);
    let check_error = |bytes: &[u8]| {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(bytes).unwrap();
        check(&mut file).unwrap_err().to_string()
    };
    let mut flipped = complete.to_vec();
    flipped[200] ^= 1;
    assert!(check_error(&flipped).contains("checksum"));
    assert!(check_error(&complete[..complete.len() - 40]).contains("incomplete"));
    assert!(check_error(b"").contains("not a backup"));
    assert!(check_error(&[7; 4096]).contains("not a backup"));
    // The file is truncated inside its header, which describes the backup.
    assert!(check_error(&complete[..60]).contains("header is damaged"));
}

#[test]
fn staged_voter_has_new_ids_and_bumped_revision() {
    let dir = tempfile::tempdir().unwrap();
    let settings = settings(dir.path());
    let mut file = backup(dir.path(), 5);
    let staged = stage(&settings, &mut read_all(&mut file), 1_000_000).unwrap();
    assert_eq!(staged.revision, 1_000_000);
    assert_eq!(activate(&settings.data_dir, !OVERWRITE).unwrap(), None);
    let data_dir = data_dir::DataDir::open(&settings.data_dir, "c").unwrap();
    assert_eq!((data_dir.node_id(), data_dir.cluster_id()), (staged.node_id, staged.cluster_id));
    let state = open_state(&settings.data_dir.join(data_dir::STATE));
    let view = state.read().unwrap();
    assert_eq!((view.revision(), view.compacted()), (1_000_000, 1_000_000));
    let kv = view.current().get(&b"k"[..]).unwrap().unwrap();
    let kv = KeyValue::decode(kv.value()).unwrap();
    assert_eq!((kv.value.as_ref(), kv.mod_revision, kv.create_revision), (&b"4"[..], 6, 2));
    drop(data_dir);
    // Each attempt creates new ids.
    let again = stage(&settings, &mut read_all(&mut file), 2_000_000).unwrap();
    assert_eq!(again.revision, 2_000_000, "a later restore repeats no revision");
    activate(&settings.data_dir, OVERWRITE).unwrap().unwrap();
    assert_ne!((again.node_id, again.cluster_id), (staged.node_id, staged.cluster_id));
    let with_wrong_clock = stage(&settings, &mut read_all(&mut file), 0).unwrap();
    assert_eq!(with_wrong_clock.revision, 1_000_000_006);
}

#[test]
fn truncated_backup_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let settings = settings(dir.path());
    let bytes = read_all(&mut backup(dir.path(), 5));
    let error = stage(&settings, &mut &bytes[..bytes.len() - 100], 1).unwrap_err().to_string();
    assert!(error.contains("incomplete"), "{error}");
    let full = std::io::Error::from(std::io::ErrorKind::StorageFull);
    let mut interrupted = bytes.chain(FailingReader(Some(full)));
    let error = stage(&settings, &mut interrupted, 1).unwrap_err().to_string();
    let data_dir = settings.data_dir.display().to_string();
    assert!(error.starts_with(&data_dir) && error.contains("no storage space"), "{error}");
    assert!(error.contains("nothing was changed"), "{error}");
    assert_eq!(hidden_files(&settings), [STAGING_LOCK]);
    let error = activate(&settings.data_dir, OVERWRITE).unwrap_err();
    assert!(matches!(error, crate::QuorumError::NothingStaged { .. }), "{error}");
}

/// Returns an error at the first read.
struct FailingReader(Option<std::io::Error>);

impl Read for FailingReader {
    fn read(&mut self, _: &mut [u8]) -> std::io::Result<usize> {
        self.0.take().map_or(Ok(0), Err)
    }
}
