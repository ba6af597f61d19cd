use rustix::fs::statvfs;
use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Bytes that a voter keeps free on its disk. They are needed to finish the writes in progress when
/// the disk fills up, and to run a compaction.
const RESERVE: u64 = 64 * 1024 * 1024;
/// A small disk reserves a sixth of its size, but at least this much, since the databases can write
/// that much at once.
const MIN_RESERVE: u64 = 16 * 1024 * 1024;

type ReadSpace = dyn Fn(&Path) -> io::Result<Space> + Send + Sync;

/// Reads the free space of a folder's file system. Tests replace it with a fake.
#[derive(Clone)]
pub struct FreeSpace(Arc<ReadSpace>);

#[derive(Debug, Clone, Copy)]
struct Space {
    free: u64,
    total: u64,
}

impl FreeSpace {
    /// A fake disk of `total` bytes, for which `free` returns the free bytes.
    pub fn from_fn(total: u64, free: impl Fn(&Path) -> u64 + Send + Sync + 'static) -> Self {
        Self(Arc::new(move |folder| Ok(Space { free: free(folder), total })))
    }

    /// Like [`Self::from_fn`], for a disk so small that only 16 MiB are reserved.
    pub fn of_small_disk(free: impl Fn(&Path) -> u64 + Send + Sync + 'static) -> Self {
        Self::from_fn(0, free)
    }

    /// How many bytes are free in the file system of `folder`.
    ///
    /// # Errors
    /// The size of the file system cannot be read.
    pub fn free(&self, folder: &Path) -> io::Result<u64> {
        (self.0)(folder).map(|space| space.free)
    }

    /// How many bytes must stay free in the file system of `folder`.
    ///
    /// # Errors
    /// The size of the file system cannot be read.
    pub fn reserve(&self, folder: &Path) -> io::Result<u64> {
        (self.0)(folder).map(|space| (space.total / 6).clamp(MIN_RESERVE, RESERVE))
    }
}

impl Default for FreeSpace {
    fn default() -> Self {
        Self(Arc::new(|folder| {
            let stat = statvfs(folder)?;
            let (free, total, block) = (stat.f_bavail, stat.f_blocks, stat.f_frsize);
            Ok(Space { free: free.saturating_mul(block), total: total.saturating_mul(block) })
        }))
    }
}

impl fmt::Debug for FreeSpace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FreeSpace")
    }
}
