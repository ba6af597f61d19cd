use super::*;
use crate::commands::command::RaiseLevel;
use crate::levels::{LevelRange, NEWEST};
use sha2::{Digest, Sha256};

/// A backup at the newest level (version of the data format) that this build supports.
fn backup_at_newest_level(dir: &Path) -> File {
    let state = open_state(&dir.join("newest.redb"));
    let put = PutRequest { key: "k".into(), value: "v".into(), ..Default::default() };
    let commands =
        vec![Kind::RaiseLevel(RaiseLevel { level: NEWEST }).into(), Kind::Put(put).into()];
    let entry = Entry {
        log_id: LogId::new(CommittedLeaderId::new(1, 1), 1),
        payload: EntryPayload::Normal(Proposal(Batch { commands }.encode_to_vec().into())),
    };
    state.replay(vec![entry]).unwrap();
    let mut file = tempfile::tempfile().unwrap();
    write(&state.read().unwrap(), "c", 0xabc, |bytes| file.write_all(&bytes).is_ok()).unwrap();
    file
}

#[test]
fn restored_quorum_keeps_its_level() {
    let dir = tempfile::tempdir().unwrap();
    let settings = settings(dir.path());
    let newest = backup_at_newest_level(dir.path());
    for (mut file, level) in [(backup(dir.path(), 3), 1), (newest, NEWEST)] {
        assert_eq!(check(&mut file).unwrap().format, level);
        stage(&settings, &mut read_all(&mut file), 1000).unwrap();
        activate(&settings.data_dir, OVERWRITE).unwrap();
        let data_dir = data_dir::DataDir::open(&settings.data_dir, "c").unwrap();
        assert_eq!(data_dir.format(), level);
        let state = open_state(&data_dir.state_path());
        assert_eq!(crate::mvcc::level(&state.read().unwrap()).unwrap(), level);
    }
    // An older version refuses the data.
    let older =
        data_dir::DataDir::open_with_levels(&settings.data_dir, "c", LevelRange::up_to(NEWEST - 1));
    let error = older.unwrap_err().to_string();
    assert!(error.contains(&format!("is in format {NEWEST}")), "{error}");
    assert!(error.contains("run the version that wrote it"), "{error}");
}

#[test]
fn error_for_newer_backup_names_its_format_and_mesoform_version() {
    let dir = tempfile::tempdir().unwrap();
    let mut bytes = read_all(&mut backup_at_newest_level(dir.path())).to_vec();
    let format_field = |level: u32| format!("\"format\":{level}").into_bytes();
    let (own_field, newer_field) = (format_field(NEWEST), format_field(NEWEST + 1));
    let at = bytes.windows(own_field.len()).position(|window| window == own_field).unwrap();
    bytes[at..at + newer_field.len()].copy_from_slice(&newer_field);
    let end = bytes.len() - 32;
    let digest: [u8; 32] = Sha256::digest(&bytes[..end]).into();
    bytes[end..].copy_from_slice(&digest);
    let error = stage(&settings(dir.path()), &mut &bytes[..], 1).unwrap_err().to_string();
    let message = format!("is in format {}", NEWEST + 1);
    assert!(error.contains(&message), "{error}");
    let version = env!("CARGO_PKG_VERSION");
    assert!(error.contains(&format!("use the version that wrote it ({version})")), "{error}");
}
