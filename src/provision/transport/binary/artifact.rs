use std::io::{ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use flate2::Compression;
use flate2::write::GzEncoder;
use ring::digest::{Context, SHA256, digest};
use tokio::sync::OnceCell;

use super::cksum::Cksum;
use crate::{Result, TransportError};

/// Folder of the mesoform versions on a host. The folder of a version is named after the start of
/// its hash.
pub const VERSIONS_DIR: &str = "/opt/mesoform/versions";
/// Chunk size in bytes. Chunks are compressed in parallel into separate gzip members, which gunzip concatenates.
const MEMBER_SIZE: usize = 4 * 1024 * 1024;
/// Maximum size of a binary in bytes. A typical binary is about 30 MB.
const MAX_SIZE: u64 = 1 << 30;
/// Bytes that are read and hashed at once.
const BUFFER_SIZE: usize = 256 * 1024;

/// A binary to upload to hosts. Clones share the compressed form.
#[derive(Debug, Clone)]
pub struct Artifact {
    inner: Arc<Inner>,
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
        let path = path.to_path_buf();
        blocking(path.clone(), move || {
            let Checksums { sha256, cksum, size } = Checksums::of(&path)?;
            let compressed = OnceCell::new();
            Ok(Self { inner: Arc::new(Inner { path, sha256, cksum, size, compressed }) })
        })
        .await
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

    /// Compresses the binary in advance, so that no host has to wait for it.
    pub async fn prepare(&self) -> Result<()> {
        self.compressed().await.map(drop)
    }

    /// Deletes the cached gzip form after a failed upload, since the cache file may be damaged.
    pub(super) fn delete_cache(&self) {
        let _ = std::fs::remove_file(cache_path(&self.inner.path, &self.inner.sha256));
    }

    /// Returns the gzip form. It is cached in a file beside the binary.
    pub(crate) async fn compressed(&self) -> Result<Arc<Vec<u8>>> {
        let inner = self.inner.clone();
        let read_or_compress = || {
            blocking(inner.path.clone(), move || {
                let cache = cache_path(&inner.path, &inner.sha256);
                if let Ok(cached) = std::fs::read(&cache) {
                    return Ok(Arc::new(cached));
                }
                let content = read(&inner.path)?;
                if hex::encode(digest(&SHA256, &content)) != inner.sha256 {
                    return Err("the file changed during this run".to_owned());
                }
                let gz = compress(&content).map_err(|error| error.to_string())?;
                save(&inner.path, &cache, &gz);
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
    /// Reads the file in chunks, without loading all of it into memory.
    fn of(path: &Path) -> Result<Self, String> {
        let to_text = |error: std::io::Error| error.to_string();
        let mut file = std::fs::File::open(path).map_err(to_text)?.take(MAX_SIZE + 1);
        let (mut sha256, mut cksum) = (Context::new(&SHA256), Cksum::new());
        let mut buffer = vec![0; BUFFER_SIZE];
        loop {
            let length = match file.read(&mut buffer) {
                Ok(0) => break,
                Ok(length) => length,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => return Err(to_text(error)),
            };
            let chunk = &mut buffer[..length];
            sha256.update(chunk);
            // Must be last, since it changes the bytes of `chunk`.
            cksum.update_and_reverse(chunk);
        }
        let size = cksum.length();
        check_size(size)?;
        Ok(Self { sha256: hex::encode(sha256.finish()), cksum: cksum.finish(), size })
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

/// Path of the cached gzip form. The file name contains the hash, so that a new build does not use
/// an old cache file.
fn cache_path(path: &Path, sha256: &str) -> PathBuf {
    // `set_extension` would cut off the last part of a version number.
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{}.gz", &sha256[..16]));
    path.with_file_name(name)
}

/// Caches the gzip form. If that fails, the next run compresses the binary again. Does not use the
/// crate `files`, because the temporary file needs a name that [`remove_old_caches`] recognises
/// after a run was killed.
fn save(path: &Path, cache: &Path, gz: &[u8]) {
    let temporary = cache.with_extension(format!("gz.{}", std::process::id()));
    let write = || {
        let mut file = std::fs::File::create(&temporary)?;
        file.write_all(gz)?;
        // Without the sync, the cache file could be incomplete after a power failure, and hosts
        // would refuse each upload.
        file.sync_all()?;
        std::fs::rename(&temporary, cache)
    };
    if let Err(error) = write() {
        tracing::debug!(path = %cache.display(), %error, "the compressed binary cannot be cached");
        let _ = std::fs::remove_file(&temporary);
        return;
    }
    remove_old_caches(path, cache);
}

/// Removes the cache files of earlier builds, and the temporary files of runs that were killed.
fn remove_old_caches(path: &Path, cache: &Path) {
    let Some((folder, name)) = path.parent().zip(path.file_name()) else { return };
    let stem = format!("{}.", name.to_string_lossy());
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let parts = name.strip_prefix(&stem).and_then(|rest| rest.split_once(".gz"));
        let is_cache_file = parts.is_some_and(|(hash, pid)| {
            let pid = pid.strip_prefix('.').unwrap_or(pid);
            hash.len() == 16
                && hex::decode(hash).is_ok()
                && pid.bytes().all(|digit| digit.is_ascii_digit())
        });
        if is_cache_file && entry.path() != cache {
            let _ = std::fs::remove_file(entry.path());
        }
    }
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
