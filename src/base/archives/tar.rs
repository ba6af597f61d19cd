use crate::decompress::TrailingData;
use crate::{Entry, EntryKind, Owner};
use std::cell::Cell;
use std::io::{self, Read};
use std::time::{Duration, SystemTime};
use tar::{Archive, EntryType};

/// Maximum size of the headers of an entry, in bytes. Long names and attributes are read into
/// memory.
const MAX_HEADERS: u64 = 1024 * 1024;
/// Maximum length of the padding at the end of an archive, in bytes. Tape archives can have a few megabytes.
const MAX_PADDING: u64 = 16 * 1024 * 1024;
const BLOCK_SIZE: u64 = 512;

pub fn read_entries<E>(
    source: impl Read,
    to_error: fn(io::Error) -> E,
    visit: &mut dyn FnMut(Entry<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let remaining = Cell::new(MAX_HEADERS);
    let mut archive = Archive::new(CheckedSource { source, remaining: &remaining });
    for entry in archive.entries().map_err(to_error)? {
        let mut entry = entry.map_err(to_error)?;
        if entry.header().entry_type().is_pax_global_extensions() {
            continue;
        }
        let converted = convert(&mut entry).map_err(to_error)?;
        let is_file = matches!(converted.kind, EntryKind::File(_));
        remaining.set(u64::MAX);
        visit(converted)?;
        if is_file {
            // Read the rest of the content here, so that it does not count as headers.
            io::copy(&mut entry, &mut io::sink()).map_err(to_error)?;
        }
        remaining.set(MAX_HEADERS);
    }
    read_end(archive.into_inner().source).map_err(to_error)
}

fn convert<'a>(entry: &'a mut tar::Entry<'_, impl Read>) -> io::Result<Entry<'a>> {
    let header = entry.header();
    let owner = |name: Option<&[u8]>, id: io::Result<u64>| {
        let name = name.map(|name| String::from_utf8_lossy(name).into_owned());
        Owner { name: name.filter(|name| !name.is_empty()), id: id.unwrap_or_default() }
    };
    let owners = Some([
        owner(header.username_bytes(), header.uid()),
        owner(header.groupname_bytes(), header.gid()),
    ]);
    let mode = header.mode()? & 0o7777;
    let modified =
        SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(header.mtime().unwrap_or_default()));
    let path = entry.path()?.into_owned();
    let target = entry.link_name()?.unwrap_or_default().into_owned();
    let kind = match header.entry_type() {
        EntryType::Directory => EntryKind::Folder,
        EntryType::Symlink => EntryKind::Symlink(target),
        EntryType::Link => EntryKind::HardLink(target),
        EntryType::Char | EntryType::Block => EntryKind::Special("device"),
        EntryType::Fifo => EntryKind::Special("named pipe"),
        // Old formats have no type for folders.
        _ if entry.path_bytes().ends_with(b"/") => EntryKind::Folder,
        _ => EntryKind::File(entry),
    };
    Ok(Entry { path, mode, owners, modified, kind })
}

/// Reads what follows the first of the two blocks of zeros that end an archive.
fn read_end(mut source: impl Read) -> io::Result<()> {
    let mut block = Vec::new();
    let read = source.by_ref().take(BLOCK_SIZE).read_to_end(&mut block);
    if block.iter().any(|byte| *byte != 0) {
        return Err(io::Error::other("the archive is corrupt: a header has only zeros"));
    }
    // Read to the end, so that the decoder verifies the checksum of a compressed archive.
    match read.and_then(|_| io::copy(&mut source.take(MAX_PADDING), &mut io::sink())) {
        // The archive is complete, so data such as an appended signature does not matter.
        Err(error) if error.get_ref().is_some_and(|cause| cause.is::<TrailingData>()) => Ok(()),
        result => result.map(drop),
    }
}

/// Returns an error after `remaining` bytes, and at the end of `source`. The crate `tar` would accept that end between
/// two entries and within a file, although a complete archive ends with zeros.
struct CheckedSource<'a, R> {
    source: R,
    remaining: &'a Cell<u64>,
}

impl<R: Read> Read for CheckedSource<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let remaining = self.remaining.get();
        if remaining == 0 {
            return Err(io::Error::other("the headers of an entry are too long"));
        }
        let length = self.source.by_ref().take(remaining).read(buffer)?;
        if length == 0 && !buffer.is_empty() {
            return Err(io::Error::other("the archive is incomplete, or not a tar or zip file"));
        }
        self.remaining.set(remaining - length as u64);
        Ok(length)
    }
}
