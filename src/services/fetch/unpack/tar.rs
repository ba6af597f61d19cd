use super::{Extraction, archive_error, display_name};
use crate::Cause;
use crate::root_dir::RelativePath;
use std::cell::Cell;
use std::ffi::OsStr;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::rc::Rc;
use std::time::{Duration, SystemTime};
use tar::{Archive, Entry, EntryType};

/// Maximum size of the headers of an entry, in bytes. Long names and attributes are read into
/// memory.
const MAX_HEADERS: u64 = 1024 * 1024;
/// Maximum length of the padding at the end of an archive, in bytes. Tape archives can have a few megabytes.
const MAX_PADDING: u64 = 16 * 1024 * 1024;

pub fn unpack(source: impl Read, target: &mut Extraction<'_>) -> Result<(), Cause> {
    let remaining = Rc::new(Cell::new(MAX_HEADERS));
    let mut archive = Archive::new(HeaderLimit { source, remaining: remaining.clone() });
    // Permissions are set at the end, since the owner may not have write access to some folders.
    let mut modes = Vec::new();
    for entry in archive.entries().map_err(archive_error)? {
        let mut entry = entry.map_err(archive_error)?;
        remaining.set(u64::MAX);
        if let Some(mode) = unpack_entry(&mut entry, target)? {
            modes.push(mode);
        }
        // Read the rest of the entry's content here, so that it does not count as headers.
        target.skip(&mut entry)?;
        remaining.set(MAX_HEADERS);
    }
    target.set_modes(modes)?;
    // Read to the end, so that the decoder verifies the checksum of a compressed archive.
    remaining.set(u64::MAX);
    io::copy(&mut archive.into_inner().take(MAX_PADDING), &mut io::sink())
        .map(drop)
        .map_err(archive_error)
}

/// Unpacks one entry. For a folder, returns its path and the mode to set at the end.
fn unpack_entry(
    entry: &mut Entry<'_, impl Read>,
    target: &mut Extraction<'_>,
) -> Result<Option<(RelativePath, u32)>, Cause> {
    let name = entry.path_bytes().into_owned();
    let mode = entry.header().mode().map_err(archive_error)?;
    let write = |source| Cause::Write { path: display_name(&name), source };
    let kind = match entry.header().entry_type() {
        // Old formats have no type for folders.
        EntryType::Regular if name.ends_with(b"/") => EntryType::Directory,
        kind => kind,
    };
    match kind {
        EntryType::Directory => {
            let Some(path) = target.begin_entry(&name)? else { return Ok(None) };
            target.folder.create_folder(&path).map_err(write)?;
            return Ok(Some((path, mode)));
        }
        EntryType::Symlink => {
            let link = entry.link_name_bytes().unwrap_or_default().into_owned();
            let Some(path) = target.begin_entry(&name)? else { return Ok(None) };
            target.folder.symlink(&path, OsStr::from_bytes(&link)).map_err(write)?;
        }
        EntryType::Link => {
            let link = entry.link_name_bytes().unwrap_or_default().into_owned();
            let Some(path) = target.begin_entry(&name)? else { return Ok(None) };
            let other = RelativePath::parse(&link)
                .map_err(|_| Cause::Escape { entry: display_name(&name) })?;
            target.folder.hard_link(&path, &other).map_err(write)?;
        }
        EntryType::Char | EntryType::Block => return Err(special(&name, "device")),
        EntryType::Fifo => return Err(special(&name, "named pipe")),
        EntryType::XGlobalHeader => {}
        _ => {
            let time = entry.header().mtime().unwrap_or_default();
            if let Some(file) = target.write_file(&name, mode, entry)? {
                let time = SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(time));
                // An invalid mtime is ignored.
                let _ = time.map(|time| file.set_modified(time));
            }
        }
    }
    Ok(None)
}

fn special(name: &[u8], kind: &'static str) -> Cause {
    Cause::Special { entry: display_name(name), kind }
}

/// A reader that returns an error after `remaining` bytes. [`unpack`] lifts this limit while it reads the content of an
/// entry.
struct HeaderLimit<R> {
    source: R,
    remaining: Rc<Cell<u64>>,
}

impl<R: Read> Read for HeaderLimit<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let remaining = self.remaining.get();
        if remaining == 0 {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the headers of an entry are too long",
            ));
        }
        let length = buffer.len().min(usize::try_from(remaining).unwrap_or(usize::MAX));
        let length = self.source.read(buffer.get_mut(..length).unwrap_or_default())?;
        if remaining != u64::MAX {
            self.remaining.set(remaining.saturating_sub(length as u64));
        }
        Ok(length)
    }
}
