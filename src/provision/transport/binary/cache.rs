//! Keeps the gzip forms and hashes of the most recently uploaded binaries. Errors are ignored: the next run
//! then computes them again.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Enough for two architectures of three versions. The temporary files of killed runs count, too.
const MAX_FILES: usize = 6;

/// The file for one binary.
#[derive(Debug, Clone)]
pub(super) struct UploadCache {
    folder: PathBuf,
    file: PathBuf,
}

impl UploadCache {
    /// `version` is the start of the binary's hash.
    pub fn new(cache_folder: &Path, version: &str) -> Self {
        let folder = cache_folder.join("uploads");
        Self { file: folder.join(format!("{version}.gz")), folder }
    }

    /// `key` changes whenever the binary does.
    pub fn for_hash(cache_folder: &Path, key: &str) -> Self {
        let folder = cache_folder.join("hashes");
        Self { file: folder.join(format!("{key}.sha256")), folder }
    }

    pub fn exists(&self) -> bool {
        self.file.exists()
    }

    pub fn read(&self) -> Option<Vec<u8>> {
        let content = fs::read(&self.file).ok()?;
        // The time of the last use decides which files stay.
        let _ = File::open(&self.file).and_then(|file| file.set_modified(SystemTime::now()));
        Some(content)
    }

    pub fn remove(&self) {
        let _ = fs::remove_file(&self.file);
    }

    pub fn save(&self, content: &[u8]) {
        let temporary = self.file.with_extension(std::process::id().to_string());
        let write = || {
            fs::create_dir_all(&self.folder)?;
            let mut file = File::create(&temporary)?;
            file.write_all(content)?;
            // Without the sync, the file could be incomplete after a power failure.
            file.sync_all()?;
            fs::rename(&temporary, &self.file)
        };
        if let Err(error) = write() {
            tracing::debug!(path = %self.file.display(), %error, "the file cannot be cached");
            let _ = fs::remove_file(&temporary);
        }
        self.remove_oldest();
    }

    fn remove_oldest(&self) {
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let mut files: Vec<(SystemTime, PathBuf)> = entries
            .filter_map(|entry| Some((entry.metadata().ok()?.modified().ok()?, entry.path())))
            .collect();
        files.sort();
        for (_, file) in files.iter().rev().skip(MAX_FILES) {
            let _ = fs::remove_file(file);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn least_recently_used_file_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let cache = |number: usize| UploadCache::new(folder.path(), &number.to_string());
        for number in 0..MAX_FILES {
            cache(number).save(b"gz");
            let time = SystemTime::UNIX_EPOCH + Duration::from_secs(number as u64);
            File::open(cache(number).file).unwrap().set_modified(time).unwrap();
        }
        assert_eq!(cache(0).read().unwrap(), b"gz");
        cache(MAX_FILES).save(b"gz");
        let missing: Vec<usize> = (0..=MAX_FILES).filter(|it| !cache(*it).file.exists()).collect();
        assert_eq!(missing, [1]);
    }
}
