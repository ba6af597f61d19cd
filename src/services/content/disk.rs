//! The files of one scheduler: `blobs/HEX`, each verified and synced, and `uploads/HEX`.
//!
//! The time of a blob's file is that of its last upload or confirmation, which protects it from pruning.

use crate::error::{ContentError, Result};
use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use mesoform_oci::{Digest, Hasher};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};
use tokio::io::{AsyncWriteExt as _, BufWriter};

const UPLOAD_LIFETIME: Duration = Duration::from_secs(3600);
/// The voter usually shares the disk. A tenth of it stays free, within these limits.
const MIN_FREE: u64 = 256 << 20;
const MAX_FREE: u64 = 5 << 30;
const BUFFER_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub(crate) struct Disk {
    blobs: PathBuf,
    uploads: PathBuf,
    limit: u64,
    /// Also held while files are renamed, confirmed or removed.
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The bytes of all blobs and uploads.
    used: u64,
    open_uploads: BTreeSet<Digest>,
}

/// The exclusive use of an upload. Its id has the form of a digest.
pub(crate) struct Upload {
    disk: Arc<Disk>,
    id: Digest,
    path: PathBuf,
    pub size: u64,
}

impl Disk {
    pub fn open(dir: &Path, limit: u64) -> io::Result<Self> {
        let (blobs, uploads, mut state) =
            (dir.join("blobs"), dir.join("uploads"), State::default());
        for folder in [&blobs, &uploads] {
            fs::create_dir_all(folder)?;
            state.used += list(folder)?.iter().map(|(_, size)| size).sum::<u64>();
        }
        Ok(Self { blobs, uploads, limit, state: Mutex::new(state) })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn path(&self, digest: Digest) -> PathBuf {
        self.blobs.join(digest.hex())
    }

    pub fn size(&self, digest: Digest) -> Option<u64> {
        Some(self.path(digest).metadata().ok()?.len())
    }

    /// Renews the blob's time. Returns whether it exists.
    pub fn confirm(&self, digest: Digest) -> bool {
        let _state = self.state();
        File::open(self.path(digest)).and_then(|file| file.set_modified(SystemTime::now())).is_ok()
    }

    /// All blobs with their sizes.
    pub fn blobs(&self) -> io::Result<Vec<(Digest, u64)>> {
        list(&self.blobs)
    }

    /// The bytes in use, and how many there may be.
    pub fn usage(&self) -> io::Result<(u64, u64)> {
        let disk = nix::sys::statvfs::statvfs(&self.blobs)?;
        let [total, free] = [disk.blocks(), disk.blocks_available()]
            .map(|blocks| u128::from(blocks) * u128::from(disk.fragment_size()));
        let room = free.saturating_sub((total / 10).clamp(MIN_FREE.into(), MAX_FREE.into()));
        let used = self.state().used;
        Ok((used, self.limit.min(used.saturating_add(room.try_into().unwrap_or(u64::MAX)))))
    }

    /// Removes the blob unless its time is after `cutoff`. Returns whether it is old enough.
    pub fn remove_if_older(
        &self,
        digest: Digest,
        cutoff: SystemTime,
        is_dry_run: bool,
    ) -> io::Result<bool> {
        let (mut state, path) = (self.state(), self.path(digest));
        let is_old = path.metadata()?.modified()? < cutoff;
        if is_old && !is_dry_run {
            state.remove(&path)?;
        }
        Ok(is_old)
    }

    pub fn remove_abandoned_uploads(&self) -> io::Result<()> {
        for (id, _) in list(&self.uploads)? {
            let (mut state, path) = (self.state(), self.uploads.join(id.hex()));
            let age = path
                .metadata()
                .and_then(|file| file.modified())
                .ok()
                .and_then(|time| time.elapsed().ok());
            if age > Some(UPLOAD_LIFETIME) && !state.open_uploads.contains(&id) {
                state.remove(&path)?;
            }
        }
        Ok(())
    }

    pub fn upload(self: &Arc<Self>, id: Digest, may_create: bool) -> Result<Upload> {
        let (mut state, path) = (self.state(), self.uploads.join(id.hex()));
        let size = match File::options().append(true).create(may_create).open(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound && !may_create => {
                return Err(ContentError::UnknownUpload);
            }
            file => file?.metadata()?.len(),
        };
        if !state.open_uploads.insert(id) {
            return Err(ContentError::Busy);
        }
        Ok(Upload { disk: self.clone(), id, path, size })
    }

    /// Takes the blobs that the operator has copied to the folder `incoming`, from a scheduler that was then removed.
    pub fn take_in_copies(&self) -> io::Result<()> {
        let incoming = self.blobs.with_file_name("incoming");
        for (digest, size) in list(&incoming).unwrap_or_default() {
            let mut state = self.state();
            let replaced = self.size(digest).unwrap_or(0);
            fs::rename(incoming.join(digest.hex()), self.path(digest))?;
            state.used += size.saturating_sub(replaced);
        }
        Ok(())
    }
}

impl State {
    fn remove(&mut self, path: &Path) -> io::Result<()> {
        let size = path.metadata()?.len();
        fs::remove_file(path)?;
        self.used = self.used.saturating_sub(size);
        Ok(())
    }
}

impl Upload {
    /// Deletes the upload if `bytes` more do not fit.
    pub fn require_room(&self, bytes: u64) -> Result<()> {
        let (used, limit) = self.disk.usage()?;
        if bytes == 0 || used.saturating_add(bytes) <= limit {
            return Ok(());
        }
        self.delete()?;
        Err(ContentError::Full { used: self.disk.state().used, limit })
    }

    /// Keeps what has arrived if `body` fails. The caller must not cancel it, or the count of bytes would be wrong.
    pub async fn append<E>(
        &mut self,
        body: impl Stream<Item = std::result::Result<Bytes, E>>,
    ) -> Result<()> {
        let file = tokio::fs::File::options().append(true).open(&self.path).await?;
        let (mut file, mut body) = (BufWriter::with_capacity(BUFFER_BYTES, file), pin!(body));
        let (mut limit, mut is_cut, mut excess) = (self.disk.usage()?.1, false, 0);
        while let Some(chunk) = body.next().await {
            let Ok(chunk) = chunk else {
                is_cut = true;
                break;
            };
            let count = chunk.len() as u64;
            // Other programs may fill the disk meanwhile.
            if (self.size + count) / BUFFER_BYTES as u64 > self.size / BUFFER_BYTES as u64 {
                limit = self.disk.usage()?.1;
            }
            if self.disk.state().used + count > limit {
                excess = u64::MAX;
                break;
            }
            self.disk.state().used += count;
            self.size += count;
            file.write_all(&chunk).await?;
        }
        file.flush().await?;
        self.require_room(excess)?;
        if is_cut { Err(ContentError::Cut(self.size)) } else { Ok(()) }
    }

    /// Makes the upload a blob, or deletes it if it has another digest.
    pub async fn finish(self, expected: Digest) -> Result<()> {
        let finish = move || {
            let (file, mut hasher) = (File::open(&self.path)?, Hasher::new(io::sink()));
            io::copy(&mut BufReader::with_capacity(BUFFER_BYTES, &file), &mut hasher)?;
            let (found, ..) = hasher.finish();
            if found != expected {
                self.delete()?;
                return Err(ContentError::Damaged { expected, found });
            }
            file.set_modified(SystemTime::now())?;
            file.sync_all()?;
            let mut state = self.disk.state();
            let replaced = self.disk.size(found).unwrap_or(0);
            fs::rename(&self.path, self.disk.path(found))?;
            state.used = state.used.saturating_sub(replaced);
            drop(state);
            Ok(File::open(&self.disk.blobs)?.sync_all()?)
        };
        tokio::task::spawn_blocking(finish).await.map_err(io::Error::other)?
    }

    pub fn delete(&self) -> io::Result<()> {
        self.disk.state().remove(&self.path)
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.disk.state().open_uploads.remove(&self.id);
    }
}

fn list(folder: &Path) -> io::Result<Vec<(Digest, u64)>> {
    let describe = |entry: fs::DirEntry| {
        Some((Digest::from_hex(entry.file_name().to_str()?)?, entry.metadata().ok()?.len()))
    };
    Ok(folder.read_dir()?.flatten().filter_map(describe).collect())
}
