use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use flate2::Compression;
use flate2::write::GzEncoder;
use ring::digest::{Context, SHA256, digest};
use tokio::sync::OnceCell;

use super::cache::UploadCache;
use super::cksum::Cksum;
use crate::{Result, TransportError};

/// Folder of the mesoform versions on a host. The folder of a version is named after the start of
/// its hash.
pub const VERSIONS_DIR: &str = "/opt/mesoform/versions";
/// Chunk size in bytes. Chunks are compressed in parallel into separate gzip members, which gunzip concatenates.
const MEMBER_SIZE: usize = 4 * 1024 * 1024;
/// Maximum size of a binary in bytes.
const MAX_SIZE: u64 = 1 << 30;
/// Bytes that are read and hashed at once.
const BUFFER_SIZE: usize = 256 * 1024;

/// A binary to upload to hosts. Clones share the compressed form.
#[derive(Debug, Clone)]
pub struct Artifact {
    inner: Arc<Inner>,
    cache: Option<UploadCache>,
}

#[derive(Debug)]
struct Inner {
    path: PathBuf,
    sha256: String,
    cksum: u32,
    size: u64,
    compressed: OnceCell<Arc<Vec<u8>>>,
}

impl Artifact {
    /// Reads and hashes a binary. The binary is compressed only when the gzip form is first needed.
    ///
    /// # Errors
    /// The file cannot be read, or has more than 1 GiB.
    pub async fn load(path: &Path) -> Result<Self> {
        Self::read(path, None).await
    }

    /// Like [`Self::load`] and [`Self::with_cache`]. Also keeps the hash, which can take longer than a short playbook.
    ///
    /// # Errors
    /// Same as [`Self::load`].
    pub async fn load_with_cache(path: &Path, folder: &Path) -> Result<Self> {
        Ok(Self::read(path, Some(folder.to_owned())).await?.with_cache(folder))
    }

    async fn read(path: &Path, cache_folder: Option<PathBuf>) -> Result<Self> {
        let path = path.to_path_buf();
        blocking(path.clone(), move || {
            let Checksums { sha256, cksum, size } = Checksums::of(&path, cache_folder.as_deref())?;
            let compressed = OnceCell::new();
            Ok(Self {
                inner: Arc::new(Inner { path, sha256, cksum, size, compressed }),
                cache: None,
            })
        })
        .await
    }

    /// Keeps the gzip form in `folder`, so that later runs need not compress the binary.
    #[must_use]
    pub fn with_cache(self, folder: &Path) -> Self {
        Self { cache: Some(UploadCache::new(folder, self.version())), ..self }
    }

    /// Hex-encoded.
    pub fn sha256(&self) -> &str {
        &self.inner.sha256
    }

    /// The first 16 digits of the hash, which name the version.
    pub fn version(&self) -> &str {
        &self.inner.sha256[..16]
    }

    /// The checksum that the command `cksum` prints.
    pub fn cksum(&self) -> u32 {
        self.inner.cksum
    }

    /// Uncompressed size in bytes.
    pub fn size(&self) -> u64 {
        self.inner.size
    }

    pub fn path(&self) -> &Path {
        &self.inner.path
    }

    /// If the file has changed since it was loaded, the host finds a wrong hash.
    pub(super) async fn open(&self) -> Result<tokio::fs::File> {
        let opened = tokio::fs::File::open(self.path()).await;
        opened.map_err(|error| TransportError::BinaryUnreadable {
            path: self.path().to_owned(),
            cause: error.to_string(),
        })
    }

    /// Whether the gzip form exists, so that using it costs no time.
    pub(super) fn is_compressed(&self) -> bool {
        self.inner.compressed.initialized() || self.cache.as_ref().is_some_and(UploadCache::exists)
    }

    /// Deletes the cached gzip form after a failed upload, since the cache file may be damaged.
    pub(super) fn delete_cache(&self) {
        self.cache.iter().for_each(UploadCache::remove);
    }

    /// Returns the gzip form.
    pub(crate) async fn compressed(&self) -> Result<Arc<Vec<u8>>> {
        let (inner, cache) = (self.inner.clone(), self.cache.clone());
        let read_or_compress = || {
            blocking(inner.path.clone(), move || {
                if let Some(cached) = cache.as_ref().and_then(UploadCache::read) {
                    return Ok(Arc::new(cached));
                }
                let content = read(&inner.path)?;
                if hex::encode(digest(&SHA256, &content)) != inner.sha256 {
                    return Err("the file changed during this run".to_owned());
                }
                let gz = compress(&content).map_err(|error| error.to_string())?;
                cache.iter().for_each(|cache| cache.save(&gz));
                Ok(Arc::new(gz))
            })
        };
        self.inner.compressed.get_or_try_init(read_or_compress).await.cloned()
    }
}

/// Checksums and size of a file.
struct Checksums {
    sha256: String,
    cksum: u32,
    size: u64,
}

impl Checksums {
    fn of(path: &Path, cache_folder: Option<&Path>) -> Result<Self, String> {
        let file = std::fs::metadata(path).map_err(|error| error.to_string())?;
        let mut cksum = Cksum::new();
        read_chunks(path, |chunk| cksum.update_and_reverse(chunk))?;
        let (size, cksum) = (cksum.length(), cksum.finish());
        check_size(size)?;
        let key = format!("{}-{}.{}-{size}-{cksum}", file.ino(), file.ctime(), file.ctime_nsec());
        let cache = cache_folder.map(|folder| UploadCache::for_hash(folder, &key));
        let known = cache.as_ref().and_then(UploadCache::read);
        if let Some(hash) = known.filter(|hash| hash.len() == SHA256.output_len()) {
            return Ok(Self { sha256: hex::encode(hash), cksum, size });
        }
        let mut sha256 = Context::new(&SHA256);
        read_chunks(path, |chunk| sha256.update(chunk))?;
        let hash = sha256.finish();
        cache.iter().for_each(|cache| cache.save(hash.as_ref()));
        Ok(Self { sha256: hex::encode(hash), cksum, size })
    }
}

/// Reads a file without loading all of it into memory.
fn read_chunks(path: &Path, mut take: impl FnMut(&mut [u8])) -> Result<(), String> {
    let mut file = std::fs::File::open(path).map_err(|error| error.to_string())?.take(MAX_SIZE + 1);
    let mut buffer = vec![0; BUFFER_SIZE];
    loop {
        match file.read(&mut buffer) {
            Ok(0) => return Ok(()),
            Ok(length) => take(&mut buffer[..length]),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error.to_string()),
        }
    }
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    let file = std::fs::File::open(path).map_err(|error| error.to_string())?;
    let mut content = Vec::new();
    let read_result = file.take(MAX_SIZE + 1).read_to_end(&mut content);
    read_result.map_err(|error| error.to_string())?;
    check_size(content.len() as u64)?;
    Ok(content)
}

fn check_size(size: u64) -> Result<(), String> {
    if size > MAX_SIZE { Err(format!("the file has more than {MAX_SIZE} bytes")) } else { Ok(()) }
}

fn compress(content: &[u8]) -> std::io::Result<Vec<u8>> {
    let parts: Vec<std::io::Result<Vec<u8>>> = std::thread::scope(|scope| {
        let members: Vec<_> = content
            .chunks(MEMBER_SIZE)
            .map(|chunk| scope.spawn(move || compress_member(chunk)))
            .collect();
        members
            .into_iter()
            .map(|member| member.join().unwrap_or_else(|_| Err(std::io::ErrorKind::Other.into())))
            .collect()
    });
    parts.into_iter().try_fold(Vec::new(), |mut joined, part| {
        joined.extend(part?);
        Ok(joined)
    })
}

fn compress_member(chunk: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::with_capacity(chunk.len() / 2), Compression::new(6));
    encoder.write_all(chunk)?;
    encoder.finish()
}

async fn blocking<T: Send + 'static>(
    path: PathBuf,
    work: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T> {
    let failed = |cause: String| TransportError::BinaryUnreadable { path, cause };
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result.map_err(failed),
        Err(error) => Err(failed(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::Checksums;
    use std::fs;

    #[test]
    fn hash_is_kept_until_the_file_changes() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("binary");
        let hash = |cache| Checksums::of(&path, cache).unwrap().sha256;
        fs::write(&path, "one").unwrap();
        assert_eq!(hash(Some(folder.path())), hash(None));
        let kept =
            fs::read_dir(folder.path().join("hashes")).unwrap().next().unwrap().unwrap().path();
        fs::write(&kept, "damaged").unwrap();
        assert_eq!(hash(Some(folder.path())), hash(None));
        fs::write(&kept, [0; 32]).unwrap();
        assert_eq!(hash(Some(folder.path())), "0".repeat(64));
        fs::write(&path, "two").unwrap();
        assert_eq!(hash(Some(folder.path())), hash(None));
    }
}
