//! A cache of downloaded files that several tasks of a host use.
//! Each task has its own executor process, so the state is in files. KEY stands for the hash of a
//! URL: the file `KEY` holds the content, `KEY.json` its [`Version`], and `KEY.part` an unfinished
//! download. A process holds the file lock `lock-XX` while it downloads; XX are the first two
//! digits of KEY. Eviction may remove a file that another process has open; that process can still
//! read the file.

use crate::Cause;
use crate::download::{Downloader, Fetched, Progress, Version};
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use reqwest::Url;
use sha2::{Digest as _, Sha256};
use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// Interval between attempts to acquire the lock of a download.
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A download that was not written to for this long is considered abandoned.
const ABANDONED_AFTER: Duration = Duration::from_secs(60 * 60);

/// A cache folder. After each download, the least recently used files are removed until the folder
/// has at most `limit` bytes.
#[derive(Debug)]
pub struct Cache {
    folder: PathBuf,
    limit: u64,
}

/// The cache files of one URL.
struct CacheFiles {
    content: PathBuf,
    version: PathBuf,
    part: PathBuf,
    lock: PathBuf,
}

impl Cache {
    pub fn new(folder: PathBuf, limit: u64) -> Self {
        Self { folder, limit }
    }

    /// Opens the content of `url`. Downloads it if the cache does not have the server's current
    /// version.
    pub async fn get(
        &self,
        downloader: &Downloader,
        url: &Url,
        progress: &Progress<'_>,
    ) -> Result<File, Cause> {
        let failed = |source| Cause::Cache { path: self.folder.clone(), source };
        // Only this user may read the files: their download may have needed a password.
        DirBuilder::new().recursive(true).mode(0o700).create(&self.folder).map_err(failed)?;
        let files = CacheFiles::of(&self.folder, url);
        let _lock = lock(&files.lock, progress).await.map_err(failed)?;
        let cached = files.cached();
        let part = create(&files.part).map_err(failed)?;
        let cached_version = cached.as_ref().map(|(_, version)| version);
        let fetched = downloader.get(url, part, cached_version, progress).await;
        let content = match (fetched, cached) {
            (Ok(Fetched::New(version)), _) => {
                let content = files.store(&version).map_err(failed)?;
                self.evict().map_err(failed)?;
                return Ok(content);
            }
            (Ok(Fetched::Unchanged), Some((content, _))) => content,
            (Err(Cause::Connection { cause, .. }), Some((content, _))) => {
                tracing::warn!(%cause, "cannot check whether a cached file is current; using it");
                content
            }
            (Ok(Fetched::Unchanged), None) => return Err(failed(io::ErrorKind::NotFound.into())),
            (Err(cause), _) => {
                let _ = std::fs::remove_file(&files.part);
                return Err(cause);
            }
        };
        let _ = std::fs::remove_file(&files.part);
        // Files are evicted by the time of their last use.
        let _ = content.set_modified(SystemTime::now());
        Ok(content)
    }

    /// Removes the least recently used files until the rest is within the limit.
    fn evict(&self) -> io::Result<()> {
        let mut files = Vec::new();
        for file in std::fs::read_dir(&self.folder)? {
            let file = file?;
            // Another process may have removed the file.
            let (path, Ok(metadata)) = (file.path(), file.metadata()) else { continue };
            let last_used = metadata.modified()?;
            let age = last_used.elapsed().unwrap_or_default();
            let removable = match path.extension() {
                None => !path
                    .file_name()
                    .is_some_and(|name| name.as_encoded_bytes().starts_with(b"lock-")),
                Some(extension) => extension == "part" && age > ABANDONED_AFTER,
            };
            files.push((last_used, path, metadata.len(), removable));
        }
        files.sort();
        let mut total: u64 = files.iter().map(|(_, _, size, _)| size).sum();
        for (_, path, size, _) in files.iter().filter(|(.., removable)| *removable) {
            if total <= self.limit {
                break;
            }
            // `KEY.json` belongs to the cached content, so keep it when removing an abandoned
            // `KEY.part`.
            if path.extension().is_none() {
                let _ = std::fs::remove_file(path.with_extension("json"));
            }
            let _ = std::fs::remove_file(path);
            total = total.saturating_sub(*size);
        }
        Ok(())
    }
}

impl CacheFiles {
    fn of(folder: &Path, url: &Url) -> Self {
        let key = hex::encode(Sha256::digest(url.as_str()));
        let content = folder.join(&key);
        // A fixed number of lock files that are never removed: removing one would need another
        // lock.
        let lock = folder.join(format!("lock-{}", key.get(..2).unwrap_or_default()));
        let (version, part) = (content.with_extension("json"), content.with_extension("part"));
        Self { content, version, part, lock }
    }

    /// The cached content and its version, if the content has the size that the version records.
    fn cached(&self) -> Option<(File, Version)> {
        let version: Version = serde_json::from_slice(&std::fs::read(&self.version).ok()?).ok()?;
        let content = File::open(&self.content).ok()?;
        let size = content.metadata().ok()?.len();
        (version.size == Some(size)).then_some((content, version))
    }

    /// Replaces the cached content by the finished download. The version is removed first, so that
    /// a crash in between cannot pair the old version with the new content.
    fn store(&self, version: &Version) -> io::Result<File> {
        match std::fs::remove_file(&self.version) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let content = File::open(&self.part)?;
        std::fs::rename(&self.part, &self.content)?;
        let json = serde_json::to_vec(version)?;
        io::Write::write_all(&mut create(&self.version)?, &json)?;
        Ok(content)
    }
}

fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)
}

/// Acquires the file lock at `path`. Polls, since a blocking lock would block the thread. The
/// kernel releases the lock when its holder ends.
async fn lock(path: &Path, progress: &Progress<'_>) -> io::Result<Flock<File>> {
    let mut file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
    loop {
        file = match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(lock) => return Ok(lock),
            Err((file, Errno::EWOULDBLOCK | Errno::EINTR)) => file,
            Err((_, errno)) => return Err(errno.into()),
        };
        progress.report_throttled(|| "waiting for the download of another task".to_owned());
        tokio::time::sleep(LOCK_POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abandoned_download_is_removed_and_the_cached_file_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let url = Url::parse("http://files.example/app.tgz").unwrap();
        let files = CacheFiles::of(folder.path(), &url);
        std::fs::write(&files.part, "app").unwrap();
        files.store(&Version { size: Some(3), ..Version::default() }).unwrap();
        let abandoned = create(&files.part).unwrap();
        abandoned.set_len(1000).unwrap();
        abandoned.set_modified(SystemTime::now() - 2 * ABANDONED_AFTER).unwrap();
        Cache::new(folder.path().to_owned(), 1000).evict().unwrap();
        assert!(!files.part.exists() && files.cached().is_some());
    }
}
