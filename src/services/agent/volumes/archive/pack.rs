//! Writes archives of a folder that a task may change meanwhile. The agent is root, so each file is opened through the
//! descriptor of its folder, and no link is followed.

use super::{BEGIN, REMOVAL, XATTR, XATTR_IN_BASE64, at, end_record, is_kept_attribute};
use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use mesoform_streams::transfer::CHUNK_SIZE;
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::sys::stat::Mode;
use nix::unistd::{Whence, lseek};
use std::collections::HashMap;
use std::fs::{self, File, Metadata};
use std::io::{self, Write};
use std::ops::Range;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileExt as _, FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use tar::{Builder, EntryType, GnuExtSparseHeader, GnuSparseHeader, Header};

const HANDLE: OFlag = OFlag::O_PATH.union(OFlag::O_NOFOLLOW).union(OFlag::O_CLOEXEC);
/// Each level keeps two descriptors open.
const MAX_DEPTH: usize = 200;
/// The rest of a file with more holes is sent as data.
const MAX_EXTENTS: usize = 100_000;

/// Inode, size and change time. `None`: the entry is sent again in any case.
type Stamp = Option<(u64, u64, i64, i64)>;

pub struct Packer {
    root: PathBuf,
    /// What the receiver has.
    sent: HashMap<PathBuf, Stamp>,
}

struct Pass<'a> {
    archive: Builder<Checksummed<'a>>,
    earlier: HashMap<PathBuf, Stamp>,
    sent: &'a mut HashMap<PathBuf, Stamp>,
    /// The first name of each inode with several.
    names: HashMap<(u64, u64), PathBuf>,
    /// A file that has changed in this second or later may change again without getting a new time.
    recent: i64,
    buffer: Vec<u8>,
}

struct Checksummed<'a>(&'a mut dyn Write, crc32fast::Hasher);

impl Write for Checksummed<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.1.update(bytes);
        self.0.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl Packer {
    pub fn new(root: PathBuf) -> Self {
        Self { root, sent: HashMap::new() }
    }

    /// Writes all files, or what has changed since the last call. `now` is in seconds since 1970.
    pub fn pack(&mut self, output: &mut dyn Write, now: i64) -> io::Result<()> {
        let root = nix::fcntl::open(
            &self.root,
            OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC | OFlag::O_DIRECTORY,
            Mode::empty(),
        );
        let root = File::from(root.map_err(io::Error::from).map_err(at(&self.root))?);
        // A write to a mapped page changes the time of its file only if the page was clean.
        nix::unistd::syncfs(&root)?;
        let mut pass = Pass {
            archive: Builder::new(Checksummed(output, crc32fast::Hasher::new())),
            earlier: std::mem::take(&mut self.sent),
            sent: &mut self.sent,
            names: HashMap::new(),
            recent: now - 1,
            buffer: vec![0; CHUNK_SIZE],
        };
        pass.add_comment(|_| BEGIN.to_owned())?;
        pass.add_tree(&root, Path::new("."))?;
        for name in std::mem::take(&mut pass.earlier).keys() {
            let mut header = header(&root.metadata()?, EntryType::new(REMOVAL));
            pass.archive.append_data(&mut header, name, io::empty())?;
        }
        pass.add_comment(end_record)?;
        pass.archive.finish()
    }
}

fn path_of(handle: &File) -> PathBuf {
    format!("/proc/self/fd/{}", handle.as_raw_fd()).into()
}

fn header(metadata: &Metadata, kind: EntryType) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_size(0);
    header.set_mode(metadata.mode() & 0o7777);
    header.set_uid(metadata.uid().into());
    header.set_gid(metadata.gid().into());
    header.set_mtime(metadata.mtime().try_into().unwrap_or(0));
    header
}

impl Pass<'_> {
    /// The length of `record` must not depend on the checksum.
    fn add_comment(&mut self, record: impl Fn(&crc32fast::Hasher) -> String) -> io::Result<()> {
        let (mut header, output) = (Header::new_ustar(), self.archive.get_mut());
        header.set_path("pax_global_header")?;
        header.set_entry_type(EntryType::XGlobalHeader);
        header.set_size(record(&output.1).len() as u64);
        header.set_cksum();
        output.write_all(header.as_bytes())?;
        output.write_all(format!("{:\0<512}", record(&output.1)).as_bytes())
    }

    fn add_tree(&mut self, handle: &File, name: &Path) -> io::Result<()> {
        let metadata = handle.metadata().map_err(at(name))?;
        self.add_entry(handle, &metadata, name).map_err(at(name))?;
        if !metadata.is_dir() {
            return Ok(());
        }
        if name.components().count() > MAX_DEPTH {
            return Err(at(name)(io::Error::other(format!(
                "more than {MAX_DEPTH} levels of folders"
            ))));
        }
        for entry in fs::read_dir(path_of(handle)).map_err(at(name))? {
            let open = |entry: fs::DirEntry| {
                Ok((
                    File::from(nix::fcntl::open(&entry.path(), HANDLE, Mode::empty())?),
                    entry.file_name(),
                ))
            };
            match entry.and_then(open) {
                Ok((child, own_name)) => self.add_tree(&child, &name.join(own_name))?,
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(at(name)(error)),
            }
        }
        Ok(())
    }

    /// Sockets and devices have no content, and are left out.
    fn add_entry(&mut self, handle: &File, metadata: &Metadata, name: &Path) -> io::Result<()> {
        let (kind, inode) = (metadata.file_type(), (metadata.dev(), metadata.ino()));
        if kind.is_socket() || kind.is_char_device() || kind.is_block_device() {
            return Ok(());
        }
        let first_name =
            self.names.get(&inode).filter(|_| kind.is_file() && metadata.nlink() > 1).cloned();
        if kind.is_file() && metadata.nlink() > 1 && first_name.is_none() {
            self.names.insert(inode, name.to_owned());
        }
        let is_settled = !kind.is_dir() && first_name.is_none() && metadata.ctime() < self.recent;
        let stamp = is_settled
            .then(|| (metadata.ino(), metadata.len(), metadata.ctime(), metadata.ctime_nsec()));
        self.sent.insert(name.to_owned(), stamp);
        if self.earlier.remove(name) == Some(stamp) && is_settled {
            return Ok(());
        }
        if let Some(first_name) = first_name {
            return self.archive.append_link(
                &mut header(metadata, EntryType::Link),
                name,
                first_name,
            );
        }
        if kind.is_symlink() {
            let (mut header, target) =
                (header(metadata, EntryType::Symlink), nix::fcntl::readlinkat(handle, "")?);
            // `append_link` would normalise a short target.
            return match header.set_link_name_literal(target.as_encoded_bytes()) {
                Ok(()) => self.archive.append_data(&mut header, name, io::empty()),
                Err(_) => self.archive.append_link(&mut header, name, target),
            };
        }
        self.add_attributes(&path_of(handle), metadata)?;
        if kind.is_file() {
            return self.add_file(&File::open(path_of(handle))?, metadata, name);
        }
        let kind = if kind.is_dir() { EntryType::Directory } else { EntryType::Fifo };
        self.archive.append_data(&mut header(metadata, kind), name, io::empty())
    }

    fn add_attributes(&mut self, path: &Path, metadata: &Metadata) -> io::Result<()> {
        let length = rustix::fs::listxattr(path, &mut self.buffer[..]).unwrap_or(0);
        let (names, mut records) =
            (String::from_utf8_lossy(&self.buffer[..length]).into_owned(), Vec::new());
        for name in
            names.split('\0').filter(|name| is_kept_attribute(name) && !name.contains(['=', '\n']))
        {
            let Ok(length) = rustix::fs::getxattr(path, name, &mut self.buffer[..]) else {
                continue;
            };
            records.push(match &self.buffer[..length] {
                value if value.contains(&b'\n') => (
                    format!("{XATTR_IN_BASE64}{name}"),
                    BASE64_STANDARD_NO_PAD.encode(value).into_bytes(),
                ),
                value => (format!("{XATTR}{name}"), value.to_vec()),
            });
        }
        if metadata.mtime_nsec() > 0 && metadata.mtime() > 0 {
            records.push((
                "mtime".to_owned(),
                format!("{}.{:09}", metadata.mtime(), metadata.mtime_nsec()).into_bytes(),
            ));
        }
        self.archive
            .append_pax_extensions(records.iter().map(|(key, value)| (key.as_str(), &value[..])))
    }

    fn add_file(&mut self, file: &File, metadata: &Metadata, name: &Path) -> io::Result<()> {
        let (extents, mut header) = (extents(file, metadata), header(metadata, EntryType::Regular));
        let size = extents.iter().map(|extent| extent.end - extent.start).sum();
        header.set_size(size);
        let map = if size < metadata.len() {
            sparse_map(&mut header, &extents, metadata.len())
        } else {
            Vec::new()
        };
        self.archive.append_data(&mut header, name, &map[..])?;
        for Range { mut start, end } in extents {
            while start < end {
                let part = &mut self.buffer[..(end - start).min(CHUNK_SIZE as u64) as usize];
                let mut length = file.read_at(part, start)?;
                if length == 0 {
                    // The file has shrunk since its header was written.
                    part.fill(0);
                    length = part.len();
                }
                self.archive.get_mut().write_all(&part[..length])?;
                start += length as u64;
            }
        }
        self.archive.get_mut().write_all(&[0; 512][..(size.next_multiple_of(512) - size) as usize])
    }
}

/// The parts of a file that are no holes. The last one reaches its end, and may be empty.
fn extents(file: &File, metadata: &Metadata) -> Vec<Range<u64>> {
    let (size, mut extents, mut offset) = (metadata.len(), Vec::new(), 0);
    let seek = |offset: u64, whence| lseek(file, offset as i64, whence).map(|found| found as u64);
    while metadata.blocks() * 512 < size && offset < size && extents.len() < MAX_EXTENTS {
        match seek(offset, Whence::SeekData)
            .and_then(|start| Ok((start, seek(start, Whence::SeekHole)?)))
        {
            Ok((start, end)) if start < size => {
                offset = end.next_multiple_of(512).min(size);
                extents.push(start - start % 512..offset);
            }
            Ok(_) | Err(Errno::ENXIO) => offset = size,
            Err(_) => break,
        }
    }
    extents.push(offset..size);
    extents
}

/// Puts the first extents into `header`, and returns the blocks with the others.
fn sparse_map(header: &mut Header, extents: &[Range<u64>], size: u64) -> Vec<u8> {
    let mut extents = extents.iter();
    let mut fill = |slots: &mut [GnuSparseHeader]| {
        for (slot, extent) in slots.iter_mut().zip(&mut extents) {
            slot.set_offset(extent.start);
            slot.set_length(extent.end - extent.start);
        }
        extents.len() > 0
    };
    header.set_entry_type(EntryType::GNUSparse);
    let Some(gnu) = header.as_gnu_mut() else { return Vec::new() };
    let (mut has_more, mut blocks) = (fill(&mut gnu.sparse), Vec::new());
    gnu.set_real_size(size);
    gnu.set_is_extended(has_more);
    while has_more {
        let mut block = GnuExtSparseHeader::new();
        has_more = fill(block.sparse_mut());
        block.set_is_extended(has_more);
        blocks.extend(block.as_bytes());
    }
    blocks
}
