//! The folder of one cluster.

use crate::catalog::{Catalog, FORMAT, INDEX_FILE, file_of, is_own};
use crate::{Key, storage};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use mesoform_api::Timestamp;
use mesoform_api::backups::{Backup, BackupLocation};
use object_store::buffered::BufWriter;
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreExt as _};
use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::sync::Arc;
use tokio::io::AsyncWriteExt as _;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use tokio_util::io::{StreamReader, SyncIoBridge};

/// Shows that the folder belongs to a cluster, and that it is mounted.
const MARKER: &str = "mesoform-backups";
const COMPRESSED: &str = ".gz.age";
/// S3 takes 10,000 parts, so a file has at most 312 GiB.
const PART_BYTES: usize = 32 << 20;
const MAX_INDEX_BYTES: u64 = 64 << 20;
const CONCURRENT_READS: usize = 16;

#[derive(Clone)]
pub struct Repository {
    pub url: String,
    store: Arc<dyn ObjectStore>,
}

impl Repository {
    pub fn open(location: &BackupLocation, folder: &str) -> io::Result<Self> {
        let url = format!("{}/{folder}", location.url.trim_end_matches('/'));
        Ok(Self { url, store: Arc::new(PrefixStore::new(storage::open(location)?, folder)) })
    }

    /// The folder at `location`, or the only one below it.
    pub async fn find(location: &BackupLocation) -> io::Result<Self> {
        let listed = storage::open(location)?.list_with_delimiter(None).await?;
        if listed.objects.iter().any(|file| file.location.as_ref() == MARKER) {
            return Self::open(location, "");
        }
        let mut found = Vec::new();
        for folder in listed.common_prefixes {
            let repository = Self::open(location, folder.as_ref())?;
            match repository.store.head(&MARKER.into()).await {
                Ok(_) => found.push(repository),
                Err(object_store::Error::NotFound { .. }) => {}
                // Such as `lost+found`.
                Err(_) if location.url.starts_with('/') => {}
                Err(error) => return Err(error.into()),
            }
        }
        let urls = Vec::from_iter(found.iter().map(|it| it.url.as_str())).join(", ");
        match found.pop() {
            Some(only) if found.is_empty() => Ok(only),
            Some(_) => Err(io::Error::other(format!(
                "several clusters have backups there; name one of {urls}"
            ))),
            None => Err(io::Error::other(format!(
                "{} has no readable backups of a cluster",
                location.url
            ))),
        }
    }

    /// Marks the folder, which also shows that it can be written.
    pub async fn prepare(&self, recipient: &str) -> io::Result<()> {
        encryptor(recipient)?;
        Ok(self
            .store
            .put(&MARKER.into(), "Backups of a mesoform cluster, encrypted with age.\n".into())
            .await
            .map(drop)?)
    }

    pub async fn files(&self) -> io::Result<BTreeSet<String>> {
        let files: BTreeSet<_> =
            self.store.list(None).map_ok(|file| file.location.to_string()).try_collect().await?;
        if !files.contains(MARKER) {
            return Err(io::Error::other(format!(
                "{} lacks the file {MARKER}; mount it on each master, or run `mesoform backup schedule` again",
                self.url
            )));
        }
        Ok(files.into_iter().filter(|file| is_own(file)).collect())
    }

    /// An unreadable index is an error, since pruning would delete the files that it names.
    pub async fn catalog(&self) -> io::Result<Catalog> {
        let read = |file: String| async move {
            let found = self.store.get(&file.as_str().into()).await?;
            let json = if found.meta.size <= MAX_INDEX_BYTES {
                found.bytes().await?
            } else {
                Default::default()
            };
            let backup = serde_json::from_slice::<Backup>(&json)
                .ok()
                .filter(|it| it.format <= FORMAT && file_of(it.time, INDEX_FILE) == file);
            backup.ok_or_else(|| {
                io::Error::other(format!(
                    "{}/{file} is damaged, or of a newer version; move its folder away",
                    self.url
                ))
            })
        };
        let mut indexes = self.files().await?;
        indexes.retain(|file| file.ends_with(INDEX_FILE));
        stream::iter(indexes).map(read).buffered(CONCURRENT_READS).try_collect().await.map(Catalog)
    }

    pub async fn commit(&self, backup: &Backup) -> io::Result<()> {
        Ok(self
            .store
            .put(
                &file_of(backup.time, INDEX_FILE).into(),
                serde_json::to_vec_pretty(backup)?.into(),
            )
            .await
            .map(drop)?)
    }

    /// Applies [`Catalog::pruned`], and deletes unfinished backups. No backup may run meanwhile.
    pub async fn prune(&self, cutoff: Timestamp) -> io::Result<Catalog> {
        let (files, before) = (self.files().await?, self.catalog().await?);
        let after = before.pruned(cutoff);
        // Indexes change first, so that none names a missing file.
        for backup in &after.0 {
            if !before.0.contains(backup) {
                self.commit(backup).await?;
            }
        }
        let mut unused = Vec::from_iter(&files - &after.files());
        unused.sort_by_key(|file| !file.ends_with(INDEX_FILE));
        for file in unused {
            self.store.delete(&file.into()).await?;
        }
        Ok(after)
    }

    /// Encrypts what `fill` writes on a blocking thread. The file appears only if it is complete.
    pub async fn write(
        &self,
        file: &str,
        recipient: &str,
        fill: impl FnOnce(&mut dyn Write) -> io::Result<u64> + Send + 'static,
    ) -> io::Result<u64> {
        let (encryptor, is_compressed) = (encryptor(recipient)?, file.ends_with(COMPRESSED));
        let mut upload = BufWriter::with_capacity(self.store.clone(), file.into(), PART_BYTES)
            .with_max_concurrency(2);
        let encrypt = move |output: &mut dyn Write| {
            let mut encrypted = encryptor.wrap_output(output)?;
            let bytes = if is_compressed {
                let mut compressed = GzEncoder::new(&mut encrypted, Compression::fast());
                fill(&mut compressed).and_then(|bytes| compressed.finish().map(|_| bytes))?
            } else {
                fill(&mut encrypted)?
            };
            encrypted.finish().map(|_| bytes)
        };
        // The upload panics if it is written after an error, as a dropped `GzEncoder` would do. So a pipe is between them.
        let (mut reader, writer) = tokio::io::duplex(1 << 20);
        let encrypting = spawn_blocking(move || encrypt(&mut SyncIoBridge::new(writer)));
        let copied = tokio::io::copy(&mut reader, &mut upload).await;
        drop(reader);
        match copied.and(encrypting.await?) {
            Ok(bytes) => upload.shutdown().await.map(|()| bytes),
            Err(error) => {
                let _ = upload.abort().await;
                Err(error)
            }
        }
    }

    /// The reader blocks its thread. It fails if the file was changed or cut.
    pub async fn read(&self, file: &str, key: &Key) -> io::Result<Box<dyn Read + Send>> {
        let chunks = self.store.get(&file.into()).await?.into_stream();
        let (source, key) = (
            SyncIoBridge::new_with_handle(StreamReader::new(chunks), Handle::current()),
            key.clone(),
        );
        let open =
            move || age::Decryptor::new_buffered(source)?.decrypt(std::iter::once(&key.0 as _));
        let plain = spawn_blocking(open).await?.map_err(|error| match error {
            age::DecryptError::NoMatchingKeys => {
                io::Error::other(format!("{file} was encrypted for another key"))
            }
            error => io::Error::other(format!("{file}: {error}")),
        })?;
        match file.ends_with(COMPRESSED) {
            true => Ok(Box::new(spawn_blocking(|| GzDecoder::new(plain)).await?)),
            false => Ok(Box::new(plain)),
        }
    }
}

#[expect(
    deprecated,
    reason = "the `age` of most distributions cannot open files for post-quantum keys"
)]
fn encryptor(recipient: &str) -> io::Result<age::Encryptor> {
    let recipient: age::x25519::Recipient =
        recipient.parse().map_err(|_| io::Error::other("the recipient is no public key of age"))?;
    age::Encryptor::with_recipients(std::iter::once(&recipient as _)).map_err(io::Error::other)
}

#[cfg(test)]
mod tests;
