//! A copy of a volume on the same disk. It is made in passes while the app runs, so that the app must pause or stop
//! only for the last changes, and runs during the upload.

mod blocks;
#[cfg(test)]
mod tests;

use super::archive::Writer;
use super::inode::{Inode, InodeId};
use super::monitor::used_bytes;
use super::walk::{Entry, walk};
use crate::paths::AgentPaths;
use blocks::{Block, BlockFile};
use std::collections::{HashMap, HashSet};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Instant;

/// Each needs about 400 bytes of memory.
const MAX_FILES: usize = 5_000_000;

/// Dropping it deletes the copy.
pub struct StagedCopy {
    volume: PathBuf,
    content: BlockFile,
    files: HashMap<InodeId, CopiedFile>,
    /// As the last complete pass has found them.
    names: Vec<(PathBuf, InodeId)>,
}

struct CopiedFile {
    inode: Inode,
    blocks: Vec<Block>,
    /// Whether the status of the inode will show any change since it was copied.
    is_settled: bool,
}

/// What one pass must know.
pub struct Pass {
    /// Seconds since 1970.
    pub now: i64,
    /// The numbers of the inodes that processes can write through a mapping, which may not change their times.
    pub mapped: HashSet<u64>,
    /// The pass then fails with [`io::ErrorKind::TimedOut`].
    pub deadline: Option<Instant>,
}

impl StagedCopy {
    /// The copy is kept in `folder`.
    pub fn new(folder: &Path, volume: PathBuf) -> io::Result<Self> {
        let content = BlockFile::new(folder, used_bytes(&volume))?;
        Ok(Self { volume, content, files: HashMap::new(), names: Vec::new() })
    }

    /// Copies what may have changed since the last call. Returns false if there is nothing. Then the copy is the volume
    /// at the moment between the two passes.
    pub fn update(&mut self, pass: &Pass) -> io::Result<bool> {
        let (mut names, mut may_differ) = (Vec::with_capacity(self.names.len()), false);
        walk(&self.volume.clone(), &mut |entry| {
            check_time(pass.deadline)?;
            if names.len() >= MAX_FILES {
                let message = format!("the volume has more than {MAX_FILES} files");
                return Err(io::Error::new(io::ErrorKind::StorageFull, message));
            }
            let is_unchanged = self
                .files
                .get(&entry.status.id)
                .is_some_and(|file| file.is_settled && file.inode.status.matches(&entry.status));
            may_differ |= !is_unchanged;
            let id = if is_unchanged { Some(entry.status.id) } else { self.copy(entry, pass)? };
            names.extend(id.map(|id| (entry.name.to_owned(), id)));
            Ok(())
        })?;
        may_differ |= names != self.names;
        self.names = names;
        Ok(may_differ)
    }

    /// Whether the names and the times in the volume are still those of the last pass.
    pub fn is_current(&self, deadline: Instant) -> io::Result<bool> {
        let (mut names, mut is_current) = (self.names.iter(), true);
        walk(&self.volume, &mut |entry| {
            let copied =
                names.next().filter(|(name, _)| name.as_os_str() == entry.name.as_os_str());
            let file = copied.and_then(|(_, id)| self.files.get(id));
            is_current &= file.is_some_and(|file| file.inode.status.matches(&entry.status));
            check_time(Some(deadline))
        })?;
        Ok(is_current && names.next().is_none())
    }

    /// Waits until the copy is on the disk. The kernel slows down a process that has much unwritten data.
    pub fn sync(&self) -> io::Result<()> {
        self.content.sync()
    }

    pub fn pack(&self, output: &mut dyn Write) -> io::Result<()> {
        let mut writer = Writer::begin(output)?;
        for (name, id) in &self.names {
            let CopiedFile { inode, blocks, .. } =
                self.files.get(id).ok_or_else(|| io::Error::other("the copy is incomplete"))?;
            if !writer.link_to_first_name(name, &inode.status)? {
                writer.add(name, inode, &|buffer, offset| {
                    self.content.read(blocks, buffer, offset)
                })?;
            }
        }
        writer.finish()
    }

    /// Returns `None` if the file is gone.
    fn copy(&mut self, entry: &Entry<'_>, pass: &Pass) -> io::Result<Option<InodeId>> {
        let Some((inode, source)) = entry.read()? else { return Ok(None) };
        let (status, mut result) = (inode.status, Ok(()));
        let mut blocks = self.files.remove(&status.id).map(|old| old.blocks).unwrap_or_default();
        if let Some(source) = source {
            result = self.content.update(&mut blocks, &source, &inode.extents, pass.deadline);
        }
        let is_settled =
            result.is_ok() && status.is_settled(pass.now) && !pass.mapped.contains(&status.id.1);
        self.files.insert(status.id, CopiedFile { inode, blocks, is_settled });
        result.map(|()| Some(status.id))
    }
}

fn check_time(deadline: Option<Instant>) -> io::Result<()> {
    if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
        return Err(io::ErrorKind::TimedOut.into());
    }
    Ok(())
}

/// Version 0.5 has kept its copies in a folder, and may have left some.
pub(super) fn discard_old_copies(paths: &AgentPaths) {
    let folder = paths.volumes().join(".staging");
    if folder.exists()
        && let Err(error) = super::discard(paths, &folder)
    {
        tracing::warn!(%error, "cannot delete the copies of an interrupted backup");
    }
}
