use super::*;
use crate::{Key, Occasion, decrypt};
use mesoform_api::backups::{Retention, SavedVolume};
use std::io::{Read, Write};
use tempfile::TempDir;
use tokio::task::spawn_blocking;
use tokio_util::io::SyncIoBridge;

fn location(dir: &TempDir) -> BackupLocation {
    BackupLocation { url: dir.path().display().to_string(), ..BackupLocation::default() }
}

async fn prepared(dir: &TempDir, folder: &str, key: &Key) -> Repository {
    let repository = Repository::open(&location(dir), folder).unwrap();
    repository.prepare(&key.recipient()).await.unwrap();
    repository
}

async fn save(repository: &Repository, key: &Key, day: i64, instances: &[&str]) -> Timestamp {
    let volume = |id: &&str| SavedVolume {
        instance: id.to_string(),
        file: format!("{id}.gz.age"),
        ..SavedVolume::default()
    };
    let (time, volumes) =
        (Timestamp::from_millis(day * 86_400_000), instances.iter().map(volume).collect());
    let backup = Backup {
        time,
        has_quorum: true,
        volumes,
        content: vec![format!("sha256:{day}")],
        ..Backup::default()
    };
    for file in Catalog(vec![backup.clone()]).files() {
        repository
            .write(&file, &key.recipient(), |output| io::copy(&mut &b"rows"[..], output))
            .await
            .unwrap();
    }
    repository.commit(&backup).await.unwrap();
    time
}

impl Repository {
    async fn read(&self, file: &str, key: &Key) -> io::Result<Box<dyn Read + Send>> {
        let (source, file, key) = (
            SyncIoBridge::new(StreamReader::new(self.download(file))),
            file.to_owned(),
            key.clone(),
        );
        spawn_blocking(move || decrypt(&file, &key, source)).await?
    }
}

async fn prune(repository: &Repository, now: Timestamp) -> Catalog {
    let before = repository.contents().await.unwrap();
    let kept = before.catalog.pruned(Retention::default(), now, Occasion::Request);
    repository.prune(&before, &kept, &[]).await.unwrap();
    for backup in &kept.0 {
        repository.commit(backup).await.unwrap();
    }
    kept
}

#[tokio::test]
async fn pruning_keeps_the_last_copy_of_each_volume_and_the_files_of_others() {
    let (dir, key) = (tempfile::tempdir().unwrap(), Key::generate());
    let (ours, theirs) = (prepared(&dir, "shop", &key).await, prepared(&dir, "shop-2", &key).await);
    save(&theirs, &key, 0, &[]).await;
    save(&ours, &key, 0, &["a-db", "a-removed"]).await;
    save(&ours, &key, 1, &["a-db", "a-removed"]).await;
    save(&ours, &key, 2, &["moved-db"]).await;
    std::fs::write(dir.path().join("shop/content/notes.txt"), "").unwrap();
    assert_eq!(prune(&ours, Timestamp::default()).await.0.len(), 3);
    let kept = prune(&ours, Timestamp::NEVER).await;
    assert_eq!(
        Vec::from_iter(ours.contents().await.unwrap().files.into_keys()),
        [
            "1970-01-02T000000.000Z/a-removed.gz.age",
            "1970-01-02T000000.000Z/index.json",
            "1970-01-03T000000.000Z/index.json",
            "1970-01-03T000000.000Z/moved-db.gz.age",
            "1970-01-03T000000.000Z/quorum.gz.age",
            "1970-01-03T000000.000Z/secrets.json.age",
            "content/sha256-2.age",
        ]
    );
    assert_eq!(
        (
            ours.contents().await.unwrap().catalog,
            theirs.contents().await.unwrap().files.into_keys().len()
        ),
        (kept, 4)
    );
    assert!(dir.path().join("shop/content/notes.txt").exists());
    assert!(
        Repository::find(&location(&dir))
            .await
            .is_err_and(|it| it.to_string().contains("several clusters"))
    );

    std::fs::write(dir.path().join("shop/1970-01-02T000000.000Z/index.json"), "{").unwrap();
    prune(&ours, Timestamp::NEVER).await;
    let rest = ours.contents().await.unwrap();
    assert_eq!((rest.files.len(), rest.catalog.0.len(), rest.unreadable.len()), (7, 1, 1));
}

#[tokio::test]
async fn only_complete_files_are_written_and_read() {
    let (dir, key) = (tempfile::tempdir().unwrap(), Key::generate());
    let repository = prepared(&dir, "shop", &key).await;
    let file = file_of(save(&repository, &key, 0, &[]).await, crate::QUORUM_FILE);
    let read = async |key: &Key| {
        let reader = Repository::find(&location(&dir)).await?.read(&file, key).await?;
        spawn_blocking(|| io::read_to_string(reader)).await?
    };
    assert!(
        repository.write(&file, &key.recipient(), |_| Err(io::Error::other("cut"))).await.is_err()
    );
    assert_eq!(read(&Key::parse(&key.to_text()).unwrap()).await.unwrap(), "rows");
    assert!(read(&Key::generate()).await.unwrap_err().to_string().contains("another key"));
    let stored =
        std::fs::File::options().write(true).open(dir.path().join("shop").join(&file)).unwrap();
    stored.set_len(stored.metadata().unwrap().len() - 1).unwrap();
    assert!(read(&key).await.is_err());
}

#[tokio::test]
async fn a_failed_upload_ends_its_source() {
    let (dir, key) = (tempfile::tempdir().unwrap(), Key::generate());
    let repository = prepared(&dir, "shop", &key).await;
    let noise = Vec::from_iter((0..1u64 << 16).flat_map(|n| {
        std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), n).to_le_bytes()
    }));
    let endless = move |output: &mut dyn Write| loop {
        output.write_all(&noise)?;
    };
    assert!(
        repository
            .write(&format!("{MARKER}/below-a-file.gz.age"), &key.recipient(), endless)
            .await
            .is_err()
    );
}

/// The schedule of that release saved an image, a file, secrets, a volume and a dump.
#[tokio::test]
async fn backup_of_release_b3d44e54_is_read_whole() {
    let fixture = Fixture::open("b3d44e54").await;
    let [volume, dump] = &fixture.backup.volumes[..] else { panic!("{:?}", fixture.backup) };
    fixture
        .expect_parts(&[
            (crate::QUORUM_FILE, "/mesoform/scheduler/apps/site"),
            (crate::SECRETS_FILE, r#""site/password":"c2VzYW1l""#),
            (&volume.file, "saved row"),
            (&dump.file, "dumped row"),
        ])
        .await;
    let blobs =
        fixture.backup.content.iter().map(|digest| fixture.read(crate::content_file(digest)));
    let blobs = futures::future::join_all(blobs).await;
    assert_eq!(blobs.len(), 4);
    assert!(blobs.iter().any(|blob| blob.contains("blue")));
}

/// One app has a method for each volume. The index also has the retention, and the result of `backup verify`.
#[tokio::test]
async fn backup_of_release_456984a7_is_read_whole() {
    let fixture = Fixture::open("456984a7").await;
    let [uploads, dump, _] = &fixture.backup.volumes[..] else { panic!("{:?}", fixture.backup) };
    assert_eq!(dump.covers, ["data"]);
    fixture
        .expect_parts(&[
            (crate::QUORUM_FILE, "/mesoform/scheduler/projects/shop"),
            (crate::SECRETS_FILE, "shop/secrets/token"),
            (&uploads.file, "uploaded"),
            (&dump.file, "dumped row"),
        ])
        .await;
}

/// A folder with one backup that a release has written. Its key was made only for these tests. Never change the files.
struct Fixture {
    repository: Repository,
    key: Key,
    backup: mesoform_api::backups::Backup,
}

impl Fixture {
    /// Checks that the catalog has all of the index.
    async fn open(commit: &str) -> Self {
        let url = format!("{}/fixtures/{commit}", env!("CARGO_MANIFEST_DIR"));
        let key =
            Key::parse(&std::fs::read_to_string(format!("{url}/backup.key")).unwrap()).unwrap();
        let location = BackupLocation { url, ..BackupLocation::default() };
        let repository = Repository::find(&location).await.unwrap();
        let contents = repository.contents().await.unwrap();
        let catalog = contents.catalog;
        // Pruning deletes each file that the catalog does not name.
        assert_eq!(catalog.files(), contents.files.into_keys().collect());
        let [backup] = &catalog.0[..] else { panic!("{catalog:?}") };
        let index = format!("{}/{}", repository.url, file_of(backup.time, INDEX_FILE));
        assert_eq!(
            serde_json::to_string_pretty(backup).unwrap(),
            std::fs::read_to_string(index).unwrap()
        );
        Self { repository, key, backup: backup.clone() }
    }

    async fn read(&self, file: String) -> String {
        let (mut reader, mut bytes) =
            (self.repository.read(&file, &self.key).await.unwrap(), Vec::new());
        let bytes = spawn_blocking(move || reader.read_to_end(&mut bytes).map(|_| bytes));
        String::from_utf8_lossy(&bytes.await.unwrap().unwrap()).into_owned()
    }

    /// Each pair is a file of the backup, and a part of its content.
    async fn expect_parts(&self, parts: &[(&str, &str)]) {
        for (name, part) in parts {
            assert!(self.read(file_of(self.backup.time, name)).await.contains(part), "{name}");
        }
    }
}

#[tokio::test]
async fn a_backup_needs_no_marker_and_names_no_deleted_file() {
    let (dir, key) = (tempfile::tempdir().unwrap(), Key::generate());
    let time = save(&prepared(&dir, "shop", &key).await, &key, 0, &["a-db", "a-lost"]).await;
    for file in [MARKER, &file_of(time, "a-lost.gz.age")] {
        std::fs::remove_file(dir.path().join("shop").join(file)).unwrap();
    }
    let catalog =
        Repository::find(&location(&dir)).await.unwrap().contents().await.unwrap().catalog;
    assert_eq!(
        (
            catalog.last_of("a-db").len(),
            catalog.last_of("a-lost").len(),
            catalog.0[0].unsaved.len()
        ),
        (1, 0, 1)
    );
}

#[tokio::test]
async fn the_index_with_the_highest_number_counts_and_is_pruned_with_its_backup() {
    let (dir, key) = (tempfile::tempdir().unwrap(), Key::generate());
    let repository = prepared(&dir, "shop", &key).await;
    let time = save(&repository, &key, 0, &[]).await;
    let path = |name| dir.path().join("shop").join(file_of(time, name));
    std::fs::copy(path(INDEX_FILE), path("index.9.json")).unwrap();
    let mut backup = prune(&repository, time).await.0.remove(0);
    backup.schedule = Some("@daily".to_owned());
    repository.commit(&backup).await.unwrap();
    assert_eq!(prune(&repository, time).await.0, [backup]);
    assert!(path("index.11.json").exists());
    save(&repository, &key, 1, &[]).await;
    prune(&repository, Timestamp::NEVER).await;
    assert!(!path("").exists());
}

#[tokio::test]
async fn a_cluster_finds_its_folder_under_another_name() {
    let (dir, key) = (tempfile::tempdir().unwrap(), Key::generate());
    prepared(&dir, "shop-12ab", &key).await;
    for (id, folder) in [("12ab", Some("shop-12ab")), ("34cd", None)] {
        assert_eq!(
            Repository::folder_of(&location(&dir), "hosts", id).await.unwrap().as_deref(),
            folder
        );
    }
}
