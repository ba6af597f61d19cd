//! A copy of a volume on the same disk. Its app stops only for the last changes, and runs again during the upload.

use super::archive::{Packer, unpack};
use super::monitor::used_bytes;
use crate::paths::AgentPaths;
use mesoform_api::Timestamp;
use mesoform_streams::transfer::CHUNK_SIZE;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// What may be written between two checks, and until a task has stopped.
const MARGIN_BYTES: u64 = 128 << 20;

/// Dropping it deletes the copy.
pub struct StagedCopy {
    source: Packer,
    copy: TempDir,
}

impl StagedCopy {
    pub fn new(paths: &AgentPaths, volume: PathBuf) -> io::Result<Self> {
        check_room(&paths.volumes(), used_bytes(&volume))?;
        crate::disk::create_directory(&folder(paths), 0o700).map_err(io::Error::other)?;
        Ok(Self { source: Packer::new(volume), copy: TempDir::new_in(folder(paths))? })
    }

    /// Copies what has changed since the last call.
    pub fn update(&mut self) -> io::Result<()> {
        let ((mut reader, pipe), copy) = (io::pipe()?, self.copy.path());
        std::thread::scope(|scope| {
            let unpacking = std::thread::Builder::new()
                .spawn_scoped(scope, move || unpack(&mut reader, copy))?;
            let mut output = BufWriter::with_capacity(CHUNK_SIZE, Guarded { pipe, disk: copy });
            let packed = self
                .source
                .pack(&mut output, Timestamp::now().millis() / 1000)
                .and_then(|()| output.flush());
            drop(output);
            packed.and(unpacking.join().map_err(|_| io::Error::other("the copy has failed"))?)
        })
    }

    pub fn pack(&self, output: &mut dyn Write) -> io::Result<()> {
        Packer::new(self.copy.path().to_owned()).pack(output, Timestamp::now().millis() / 1000)
    }
}

struct Guarded<'a> {
    pipe: io::PipeWriter,
    disk: &'a Path,
}

impl Write for Guarded<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        check_room(self.disk, 0).and_then(|()| self.pipe.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Fails if `bytes` more would reach into the last tenth of the disk, as `df` counts it.
pub fn check_room(path: &Path, bytes: u64) -> io::Result<()> {
    let disk = rustix::fs::statvfs(path)?;
    let [free, used] = [disk.f_bavail, disk.f_blocks.saturating_sub(disk.f_bfree)]
        .map(|it| it.saturating_mul(disk.f_frsize));
    match free.saturating_sub(bytes.saturating_add(MARGIN_BYTES)) > free.saturating_add(used) / 10 {
        true => Ok(()),
        false => Err(io::Error::other("a further copy would take the last tenth of the disk")),
    }
}

/// For the copies that an earlier process has left.
pub(super) fn discard_all(paths: &AgentPaths) {
    if folder(paths).exists()
        && let Err(error) = super::discard(paths, &folder(paths))
    {
        tracing::warn!(%error, "cannot delete the copies of an interrupted backup");
    }
}

fn folder(paths: &AgentPaths) -> PathBuf {
    paths.volumes().join(".staging")
}
