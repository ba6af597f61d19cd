//! The folder of one cluster.

mod transfer;

use crate::catalog::{
    Catalog, FORMAT, INDEX_FILE, drop_missing, file_of, index_number, is_own, numbered_index,
};
use crate::encryption::encryptor;
use crate::storage::{self, describe, is_locked};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use mesoform_api::Timestamp;
use mesoform_api::backups::{Backup, BackupLocation};
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreExt as _};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use tokio::io::AsyncReadExt as _;
use tokio_util::io::StreamReader;

/// Shows that a folder without backups is mounted. No restore needs it.
const MARKER: &str = "mesoform-backups";
const MAX_INDEX_BYTES: u64 = 64 << 20;
const CONCURRENT_READS: usize = 16;

#[derive(Clone)]
pub struct Repository {
    pub url: String,
    store: Arc<dyn ObjectStore>,
    location: BackupLocation,
    folder: String,
}

/// What the folder has at one time.
#[derive(Debug, Default)]
pub struct Contents {
    pub catalog: Catalog,
    /// The indexes that cannot be read, with the causes.
    pub unreadable: BTreeMap<String, String>,
    /// The files that a backup could have written, with the times of their uploads.
    pub files: BTreeMap<String, Timestamp>,
    pub has_marker: bool,
}

impl Contents {
    pub fn warnings(&self) -> Vec<String> {
        let count = self.unreadable.len();
        let last = self.unreadable.last_key_value();
        Vec::from_iter(last.map(|(file, cause)| {
            format!("backups that cannot be read are left out, and not pruned ({count}); the last is {file}: {cause}")
        }))
    }
}

impl Repository {
    pub fn open(location: &BackupLocation, folder: &str) -> io::Result<Self> {
        Self::with_checksums(location, folder, false)
    }

    fn with_checksums(
        location: &BackupLocation,
        folder: &str,
        checksums: bool,
    ) -> io::Result<Self> {
        let url = format!("{}/{folder}", location.url.trim_end_matches('/'));
        let store = Arc::new(PrefixStore::new(storage::open(location, checksums)?, folder));
        Ok(Self { url, store, location: location.clone(), folder: folder.to_owned() })
    }

    pub fn is_folder(&self) -> bool {
        self.url.starts_with('/')
    }

    /// The folder at `location`, or the only one below it.
    pub async fn find(location: &BackupLocation) -> io::Result<Self> {
        let (top, mut found) = (Self::open(location, "")?, Vec::new());
        let Some(folders) = top.other_folders().await? else { return Ok(top) };
        for folder in folders {
            let repository = Self::open(location, &folder)?;
            match repository.other_folders().await {
                Ok(None) => found.push(repository),
                // Such as `lost+found`.
                Err(_) if top.is_folder() => {}
                result => _ = result?,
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

    /// The name of the folder of the cluster `id`, if it has one. After a restore, the cluster may have another name than its folder.
    pub async fn folder_of(
        location: &BackupLocation,
        cluster: &str,
        id: &str,
    ) -> io::Result<Option<String>> {
        let usual = format!("{cluster}-{id}");
        if Self::open(location, &usual)?.other_folders().await?.is_none() {
            return Ok(Some(usual));
        }
        let folders = match Self::open(location, "")?.other_folders().await {
            // The account may have rights only in its own folder.
            Err(error) if error.to_string().contains("AccessDenied") => None,
            result => result?,
        };
        let suffix = format!("-{id}");
        Ok(folders.into_iter().flatten().find(|folder| folder.ends_with(&suffix)))
    }

    /// The subfolders; `None` if this is the folder of a cluster.
    async fn other_folders(&self) -> io::Result<Option<Vec<String>>> {
        let listed = self.store.list_with_delimiter(None).await.map_err(describe)?;
        let folders = Vec::from_iter(listed.common_prefixes.iter().map(ToString::to_string));
        let has_backups = folders.iter().any(|it| is_own(&format!("{it}/{INDEX_FILE}")));
        Ok((!has_backups && listed.objects.iter().all(|it| it.location.as_ref() != MARKER))
            .then_some(folders))
    }

    /// Marks the folder, and so finds out how it can be written. Call this before any other write.
    pub async fn prepare(&self, recipient: &str) -> io::Result<Self> {
        encryptor(recipient)?;
        let Err(error) = self.mark().await else { return Ok(self.clone()) };
        let other = Self::with_checksums(&self.location, &self.folder, true)?;
        other.mark().await.map(|()| other).map_err(|_| error)
    }

    async fn mark(&self) -> io::Result<()> {
        let text = b"Backups of a mesoform cluster, encrypted with age.\n";
        unless_locked(self.put(MARKER, text.into()).await)
    }

    async fn put(&self, file: &str, content: Vec<u8>) -> io::Result<()> {
        self.store.put(&file.into(), content.into()).await.map(drop).map_err(describe)
    }

    pub async fn contents(&self) -> io::Result<Contents> {
        let listed = self.store.list(None).map_ok(|it| {
            (it.location.to_string(), Timestamp::from_millis(it.last_modified.timestamp_millis()))
        });
        let mut files: BTreeMap<_, _> = listed.try_collect().await.map_err(describe)?;
        let has_marker = files.contains_key(MARKER);
        files.retain(|file, _| is_own(file));
        let names = BTreeSet::from_iter(files.keys().cloned());
        let mut indexes = stream::iter(latest_indexes(&names))
            .map(|file| async { (self.index(&file).await, file) })
            .buffered(CONCURRENT_READS);
        let mut contents = Contents { files, has_marker, ..Contents::default() };
        while let Some((result, file)) = indexes.next().await {
            match result {
                Ok(backup) => contents.catalog.0.push(backup),
                Err(error) => _ = contents.unreadable.insert(file, error.to_string()),
            }
        }
        contents.catalog.0.iter_mut().for_each(|backup| drop_missing(backup, &names));
        Ok(contents)
    }

    async fn index(&self, file: &str) -> io::Result<Backup> {
        let mut json = Vec::new();
        StreamReader::new(self.download(file)).take(MAX_INDEX_BYTES).read_to_end(&mut json).await?;
        let backup = serde_json::from_slice::<Backup>(&json).ok();
        let backup =
            backup.filter(|it| it.format <= FORMAT && file.starts_with(&file_of(it.time, "")));
        backup.ok_or_else(|| io::Error::other("it is damaged, or of a newer version"))
    }

    pub async fn commit(&self, backup: &Backup) -> io::Result<()> {
        let (folder, json) = (file_of(backup.time, ""), serde_json::to_vec_pretty(backup)?);
        let listed = self.store.list_with_delimiter(Some(&folder.as_str().into())).await;
        let files = listed.map_err(describe)?.objects;
        let numbers = files.iter().filter_map(|file| index_number(file.location.filename()?));
        let last = numbers.max().unwrap_or(0);
        if last == 0 {
            match self.put(&file_of(backup.time, INDEX_FILE), json.clone()).await {
                Err(error) if is_locked(&error) => {}
                result => return result,
            }
        }
        self.put(&file_of(backup.time, &numbered_index(last.saturating_add(1))), json).await
    }

    /// Deletes the files of `before` that `kept` does not name, except in the backups that are `running`. It writes nothing, so
    /// it also works on a full disk. Afterwards, [`Self::commit`] those that have lost a part.
    pub async fn prune(
        &self,
        before: &Contents,
        kept: &Catalog,
        running: &[Timestamp],
    ) -> io::Result<()> {
        let mut spared = Vec::from_iter(running.iter().map(|time| file_of(*time, "")));
        spared.extend(
            before.unreadable.keys().filter_map(|file| Some(format!("{}/", index_of(file)?.0))),
        );
        // It is not known which images they need.
        spared.extend((!spared.is_empty()).then(|| "content/".to_owned()));
        let used = kept.files();
        let is_used = |file: &String| match index_of(file) {
            Some((folder, _)) => used.contains(&format!("{folder}/{INDEX_FILE}")),
            None => used.contains(file),
        };
        let mut unused = Vec::from_iter(
            before
                .files
                .keys()
                .filter(|file| !is_used(file) && !spared.iter().any(|it| file.starts_with(it))),
        );
        unused.sort_by_key(|file| index_of(file).is_none());
        for file in unused {
            match self.store.delete(&file.as_str().into()).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
                // A later pruning deletes it when its lock has ended.
                Err(error) => unless_locked(Err(describe(error)))?,
            }
        }
        Ok(())
    }
}

/// For a change that is not needed if the file exists and is locked.
pub fn unless_locked(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if is_locked(&error) { Ok(()) } else { Err(error) })
}

/// The folder and the number of an index.
fn index_of(file: &str) -> Option<(&str, u32)> {
    let (folder, name) = file.split_once('/')?;
    Some((folder, index_number(name)?))
}

/// The last version of the index of each backup, oldest backup first.
fn latest_indexes(files: &BTreeSet<String>) -> Vec<String> {
    let sorted = BTreeMap::from_iter(files.iter().filter_map(|file| Some((index_of(file)?, file))));
    let latest = BTreeMap::from_iter(sorted.into_iter().map(|((folder, _), file)| (folder, file)));
    latest.into_values().cloned().collect()
}

#[cfg(test)]
mod tests;
