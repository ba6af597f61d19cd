//! Reads scheduled backups. Only the operator's machine has their key.

use super::api::ApiClient;
use super::session::Session;
use crate::cli::{BackupSource, S3Options};
use anyhow::{Context as _, ensure};
use futures::stream;
use mesoform_api::backups::{Backup, BackupLocation};
use mesoform_api::routes::{ReadBackupFile, ShowBackups};
use mesoform_api::{Route as _, Timestamp};
use mesoform_backups::{Catalog, INDEX_FILE, Key, Repository, decrypt, file_of};
use mesoform_streams::transfer::{Channel, PROTOCOL};
use std::io::{self, BufRead, Read, Seek as _};
use std::path::Path;
use tempfile::NamedTempFile;
use tokio::task::spawn_blocking;
use tokio_util::io::{StreamReader, SyncIoBridge};

pub struct Source {
    way: Way,
    key: Key,
    /// Up to the chosen time.
    pub catalog: Catalog,
    pub warnings: Vec<String>,
}

enum Way {
    Direct(Repository),
    ThroughCluster(ApiClient),
}

impl Source {
    /// `None` if `place` is meant as a file.
    pub async fn open(place: &Path, options: &BackupSource) -> anyhow::Result<Option<Self>> {
        let Some(key_file) = &options.backup_key else {
            ensure!(
                !place.starts_with("s3:"),
                "scheduled backups need their key; add --backup-key FILE"
            );
            return Ok(None);
        };
        let (key, place) = (read_key(key_file)?, place.canonicalize().unwrap_or(place.to_owned()));
        let repository = Repository::find(&location(&place.to_string_lossy(), &options.s3)).await?;
        let contents = repository.contents().await?;
        Ok(Some(Self {
            way: Way::Direct(repository),
            key,
            warnings: contents.warnings(),
            catalog: up_to(contents.catalog, options),
        }))
    }

    /// For a running cluster, which reads its own backups if this machine lacks the folder or the bucket's keys.
    pub async fn of_cluster(
        session: &Session,
        place: Option<&Path>,
        options: &BackupSource,
    ) -> anyhow::Result<Option<Self>> {
        let status = session.client.ask(ShowBackups.call()).await?;
        let is_out_of_reach = |place: &Path| {
            status.url.as_ref().is_some_and(|url| Path::new(url).starts_with(place))
                && !place.exists()
                && location(&place.to_string_lossy(), &options.s3).access_key_id.is_none()
        };
        let mut source = match (place.filter(|it| !is_out_of_reach(it)), &options.backup_key) {
            (None, Some(key)) => {
                ensure!(
                    status.url.is_some() && status.writer.is_some(),
                    "the cluster has no schedule, or is too old to read its backups; name their location"
                );
                let status = session.client.ask(ShowBackups.call().with("refresh", true)).await?;
                let way = Way::ThroughCluster(session.client.clone());
                Some(Self {
                    way,
                    key: read_key(key)?,
                    catalog: up_to(Catalog(status.backups), options),
                    warnings: status.warnings,
                })
            }
            _ => {
                let place = place.context("name the source")?;
                // Several clusters may share the place, each with its own folder.
                let own = status.url.as_deref().map(Path::new).filter(|own| {
                    own.parent() == Some(place)
                        && own.exists() == place.exists()
                        && !status.backups.is_empty()
                });
                Self::open(own.unwrap_or(place), options).await?
            }
        };
        if let Some(source) = &mut source {
            source.warnings.iter().for_each(|it| session.warn(it));
            if status.writer.is_some_and(|it| !source.catalog.split_off_foreign(&it).0.is_empty()) {
                session.warn("another cluster writes to the same folder; its backups are left out");
            }
        }
        Ok(source)
    }

    pub fn recipient(&self) -> String {
        self.key.recipient()
    }

    pub async fn read(&self, file: &str) -> io::Result<Box<dyn Read + Send>> {
        let (stored, file, key) = (self.download(file).await?, file.to_owned(), self.key.clone());
        spawn_blocking(move || decrypt(&file, &key, stored)).await?
    }

    /// With the images and files, which the cluster's list leaves out.
    pub async fn index(&self, time: Timestamp) -> io::Result<Backup> {
        let json = self.download(&file_of(time, INDEX_FILE)).await?;
        Ok(spawn_blocking(|| serde_json::from_reader(json)).await??)
    }

    async fn download(&self, file: &str) -> io::Result<impl BufRead + Send + use<>> {
        let chunks = match &self.way {
            Way::Direct(repository) => repository.download(file),
            Way::ThroughCluster(client) => {
                let connection = client
                    .upgrade(&ReadBackupFile.call().with("file", file).target, PROTOCOL)
                    .await
                    .map_err(io::Error::other)?;
                let next = |mut channel: Channel| async {
                    Ok(channel.receiver.data().await?.map(|it| (it, channel)))
                };
                Box::pin(stream::try_unfold(Channel::new(connection, "the scheduler"), next))
            }
        };
        Ok(SyncIoBridge::new(StreamReader::new(chunks)))
    }
}

fn up_to(mut catalog: Catalog, options: &BackupSource) -> Catalog {
    // People name a backup without the fraction of its second.
    let is_later =
        |time: Timestamp| options.at.is_some_and(|at| time.millis() / 1000 > at.as_second());
    catalog.0.retain(|backup| !is_later(backup.time));
    // A backup that is named by its own time counts as a whole.
    for backup in catalog.0.iter_mut().filter(|it| !is_later(it.time.plus_millis(1000))) {
        backup.unsaved.extend(
            backup
                .volumes
                .extract_if(.., |it| it.retried_at.is_some_and(is_later))
                .map(|it| it.unsaved()),
        );
    }
    catalog
}

pub fn location(url: &str, S3Options { endpoint, region }: &S3Options) -> BackupLocation {
    if !url.starts_with("s3:") {
        return BackupLocation { url: url.to_owned(), ..BackupLocation::default() };
    }
    let variable =
        |name| Some(std::env::var(name).ok()?.trim().to_owned()).filter(|it| !it.is_empty());
    BackupLocation {
        url: url.trim_end_matches('/').to_owned(),
        endpoint: endpoint.clone(),
        region: region.clone().or_else(|| variable("AWS_DEFAULT_REGION")),
        access_key_id: variable("AWS_ACCESS_KEY_ID"),
        secret_access_key: variable("AWS_SECRET_ACCESS_KEY"),
        session_token: variable("AWS_SESSION_TOKEN"),
    }
}

pub fn read_key(file: &Path) -> anyhow::Result<Key> {
    let bytes = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    let key = mesoform_inventory::decode_text(&bytes).and_then(|text| Key::parse(&text));
    key.with_context(|| {
        format!("{} has no valid line that begins with AGE-SECRET-KEY-1", file.display())
    })
}

pub async fn to_temporary_file(mut content: Box<dyn Read + Send>) -> anyhow::Result<NamedTempFile> {
    let mut file = NamedTempFile::new()?;
    let copy = move || io::copy(&mut content, &mut file).and_then(|_| file.rewind()).map(|()| file);
    spawn_blocking(copy).await?.context(
        "cannot copy the data to TMPDIR (if it is damaged, choose an earlier backup with --at)",
    )
}
