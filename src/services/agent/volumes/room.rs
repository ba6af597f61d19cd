//! How much of a disk copies must leave free. The disk may also have a voter and other volumes.

use std::fs::File;
use std::io;

/// What may be written between two checks, and until a task has stopped.
const MARGIN_BYTES: u64 = 128 << 20;
const MIN_FREE_BYTES: u64 = 256 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reserve {
    /// For a copy that is deleted again. The tenth is that of the size that `df` shows.
    Tenth,
    /// For a copy that an app is going to use.
    Minimum,
}

impl Reserve {
    /// Fails if `bytes` more would reach into the reserve of the disk that has `file`.
    pub fn check(self, file: &File, bytes: u64) -> io::Result<()> {
        let disk = rustix::fs::fstatvfs(file)?;
        let [free, used] = [disk.f_bavail, disk.f_blocks.saturating_sub(disk.f_bfree)]
            .map(|blocks| blocks.saturating_mul(disk.f_frsize));
        let (reserve, result) = match self {
            Self::Tenth => {
                (free.saturating_add(used) / 10 + MARGIN_BYTES, "take the last tenth of the disk")
            }
            Self::Minimum => (MIN_FREE_BYTES, "fill the disk"),
        };
        if free.saturating_sub(bytes) > reserve {
            return Ok(());
        }
        let size = if bytes >> 20 > 0 { format!(" of {} MiB", bytes >> 20) } else { String::new() };
        let message =
            format!("a further copy{size} would {result}, which has {} MiB free", free >> 20);
        Err(io::Error::new(io::ErrorKind::StorageFull, message))
    }
}
