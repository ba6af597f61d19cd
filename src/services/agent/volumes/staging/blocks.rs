//! Keeps the content of all files of a copy in one file without a name, which disappears with the agent.
//!
//! Each block has a hash. So a later pass only reads a file that may have changed, and writes the blocks that have.

use crate::volumes::room::Reserve;
use crate::volumes::walk::read_at;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Instant;
use xxhash_rust::xxh3::xxh3_128;

const BLOCK_BYTES: u64 = 256 << 10;
/// Large files are read by several threads, each of which gets at least this many blocks.
const MIN_BLOCKS_PER_THREAD: usize = 64;
const MAX_THREADS: usize = 8;

pub struct BlockFile {
    file: File,
    length: u64,
    threads: usize,
}

/// A part of a file. It does not cross a multiple of [`BLOCK_BYTES`].
pub struct Block {
    start: u64,
    length: u32,
    /// Where the [`BlockFile`] has it, and how much room it has there.
    position: u64,
    capacity: u32,
    /// Of the stored bytes; `None` until they are stored.
    hash: Option<u128>,
}

impl BlockFile {
    /// Fails unless the disk has room for `expected_bytes`.
    pub fn new(folder: &Path, expected_bytes: u64) -> io::Result<Self> {
        let file = tempfile::tempfile_in(folder)?;
        Reserve::Tenth.check(&file, expected_bytes)?;
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Ok(Self { file, length: 0, threads: cores.min(MAX_THREADS) })
    }

    /// Gives `blocks` the content of `source`. After an error, they can be updated again.
    pub fn update(
        &mut self,
        blocks: &mut Vec<Block>,
        source: &File,
        extents: &[Range<u64>],
        deadline: Option<Instant>,
    ) -> io::Result<()> {
        *blocks = self.lay_out(blocks, extents);
        let share = blocks.len().div_ceil(self.threads).max(MIN_BLOCKS_PER_THREAD);
        let copy = |part: &mut [Block]| self.copy_changes(part, source, deadline);
        if blocks.len() <= share {
            return copy(blocks);
        }
        std::thread::scope(|scope| {
            let start = |part| std::thread::Builder::new().spawn_scoped(scope, move || copy(part));
            let threads = Vec::from_iter(blocks.chunks_mut(share).map(start));
            threads.into_iter().try_for_each(|thread| {
                thread?.join().map_err(|_| io::Error::other("the copy has failed"))?
            })
        })
    }

    /// The range must be within one extent.
    pub fn read(&self, blocks: &[Block], mut buffer: &mut [u8], mut offset: u64) -> io::Result<()> {
        while !buffer.is_empty() {
            let index =
                blocks.partition_point(|block| block.start + u64::from(block.length) <= offset);
            let block =
                blocks.get(index).filter(|block| block.start <= offset && block.hash.is_some());
            let block = block.ok_or_else(|| io::Error::other("the copy is incomplete"))?;
            let skipped = offset - block.start;
            let length = buffer.len().min(block.length as usize - skipped as usize);
            self.file.read_exact_at(&mut buffer[..length], block.position + skipped)?;
            (buffer, offset) = (&mut buffer[length..], offset + length as u64);
        }
        Ok(())
    }

    pub fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    /// Divides the extents into blocks, which take the places of the `old` ones if they fit.
    fn lay_out(&mut self, old: &[Block], extents: &[Range<u64>]) -> Vec<Block> {
        let mut blocks = Vec::with_capacity(old.len().max(1));
        for Range { mut start, end } in extents.iter().cloned() {
            while start < end {
                let length = ((start + 1).next_multiple_of(BLOCK_BYTES).min(end) - start) as u32;
                let index = old.binary_search_by_key(&start, |block| block.start).ok();
                blocks.push(match index.map(|index| &old[index]) {
                    Some(block) if length == block.length => Block { ..*block },
                    Some(block) if length <= block.capacity => {
                        Block { length, hash: None, ..*block }
                    }
                    _ => self.allocate(start, length),
                });
                start += u64::from(length);
            }
        }
        blocks
    }

    fn allocate(&mut self, start: u64, length: u32) -> Block {
        let position = self.length;
        self.length += u64::from(length);
        Block { start, length, position, capacity: length, hash: None }
    }

    fn copy_changes(
        &self,
        blocks: &mut [Block],
        source: &File,
        deadline: Option<Instant>,
    ) -> io::Result<()> {
        let longest = blocks.iter().map(|block| block.length).max().unwrap_or(0);
        let mut buffer = vec![0; longest as usize];
        for block in blocks {
            super::check_time(deadline)?;
            let bytes = &mut buffer[..block.length as usize];
            read_at(source, bytes, block.start)?;
            let hash = Some(xxh3_128(bytes));
            if hash != block.hash {
                Reserve::Tenth.check(&self.file, 0)?;
                block.hash = None;
                self.file.write_all_at(bytes, block.position)?;
                block.hash = hash;
            }
        }
        Ok(())
    }
}
