//! Reads scheduled backups. Only the operator's machine has their key.

use crate::cli::{BackupSource, S3Options};
use anyhow::{Context as _, ensure};
use mesoform_api::backups::BackupLocation;
use mesoform_backups::{Catalog, Key, Repository};
use std::io::{self, Read, Seek as _};
use std::path::Path;
use tempfile::NamedTempFile;

pub struct Source {
    repository: Repository,
    key: Key,
    /// Up to the chosen time.
    pub catalog: Catalog,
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
        let repository = Repository::find(&location(&place.to_string_lossy(), &options.s3))
            .await
            .map_err(|error| anyhow::anyhow!("{error}"))?;
        let mut catalog = repository.catalog().await?;
        // People name a backup without the fraction of its second.
        catalog.0.retain(|backup| {
            options.at.is_none_or(|at| backup.time.millis() / 1000 <= at.as_second())
        });
        Ok(Some(Self { repository, key, catalog }))
    }

    pub async fn read(&self, file: &str) -> io::Result<Box<dyn Read + Send>> {
        self.repository.read(file, &self.key).await
    }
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
    tokio::task::spawn_blocking(copy).await?.context("cannot copy the data to TMPDIR")
}
