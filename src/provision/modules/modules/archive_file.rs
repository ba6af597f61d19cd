//! Reads the entries of tar and zip archives.

use crate::ModuleError;
use crate::error::Result;
use std::io::{self, BufReader, Read, Seek};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

/// Maximum size of a downloaded archive, and of its unpacked content, in bytes.
pub const MAX_ARCHIVE: u64 = 8 * 1024 * 1024 * 1024;
/// Maximum size of one file in an archive.
const MAX_FILE: u64 = 1024 * 1024 * 1024;

/// An archive: a file on the host, a download, or a file from the machine that runs the playbook.
pub trait Archive: Read + Seek {}
impl<T: Read + Seek> Archive for T {}

/// A file, folder or link in an archive.
pub struct Entry {
    pub path: PathBuf,
    pub mode: u32,
    /// The user and the group. `None` for zip archives.
    pub owners: Option<[Owner; 2]>,
    pub modified: Option<SystemTime>,
    pub content: Content,
}

/// The user or group that owns an entry.
pub struct Owner {
    pub name: Option<String>,
    pub id: u64,
}

pub enum Content {
    File(Vec<u8>),
    Folder,
    Link(PathBuf),
    /// The link's target. This is a path within the archive until `unarchive` rewrites it to the path on the host.
    HardLink(PathBuf),
}

/// Called for each entry of an archive.
pub type Visit<'a> = &'a mut dyn FnMut(Entry) -> Result<()>;

/// Passes all entries of an archive to `visit`. Returns the name of Ansible's handler for the format.
pub fn read_entries(archive: Box<dyn Archive>, visit: Visit<'_>) -> Result<&'static str> {
    read_entries_within(MAX_ARCHIVE, archive, visit)
}

/// Fails if the unpacked content has more than `limit` bytes.
fn read_entries_within(
    limit: u64,
    archive: Box<dyn Archive>,
    visit: Visit<'_>,
) -> Result<&'static str> {
    let mut archive = BufReader::new(archive);
    let mut magic = Vec::new();
    archive.by_ref().take(6).read_to_end(&mut magic).map_err(unpack_error)?;
    archive.rewind().map_err(unpack_error)?;
    let (handler, reader): (_, Box<dyn Read>) = match &magic[..] {
        [b'P', b'K', ..] => return zip(archive, limit, visit).map(|()| "ZipArchive"),
        [0x1f, 0x8b, ..] => ("TgzArchive", Box::new(flate2::read::MultiGzDecoder::new(archive))),
        [b'B', b'Z', b'h', ..] => {
            ("TarBzipArchive", Box::new(bzip2::read::MultiBzDecoder::new(archive)))
        }
        [0xfd, b'7', b'z', b'X', b'Z', 0] => {
            ("TarXzArchive", Box::new(lzma_rust2::XzReader::new(archive, true)))
        }
        [0x28, 0xb5, 0x2f, 0xfd, ..] => {
            let decoder = ruzstd::decoding::StreamingDecoder::new(archive);
            let decoder = decoder.map_err(|error| ModuleError::new(error.to_string()))?;
            ("TarZstdArchive", Box::new(decoder))
        }
        [] => return Err(ModuleError::new("the archive is empty")),
        _ => ("TarArchive", Box::new(archive)),
    };
    tar(SizeLimit { source: reader, remaining: limit }, visit).map(|()| handler)
}

fn unpack_error(error: io::Error) -> ModuleError {
    ModuleError::new(format!("Failed to unpack: {error}"))
}

/// A reader that returns an error after `remaining` bytes.
struct SizeLimit<R> {
    source: R,
    remaining: u64,
}

impl<R: Read> Read for SizeLimit<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer)?;
        let remaining = self.remaining.checked_sub(length as u64);
        self.remaining =
            remaining.ok_or_else(|| io::Error::other("the content is larger than 8 GiB"))?;
        Ok(length)
    }
}

fn tar(reader: impl Read, visit: Visit<'_>) -> Result<()> {
    let mut archive = tar::Archive::new(reader);
    for entry in archive.entries().map_err(unpack_error)? {
        let entry = entry.and_then(tar_entry).map_err(unpack_error)?;
        if let Some(entry) = entry {
            visit(entry)?;
        }
    }
    Ok(())
}

/// `None` for devices, pipes and other special files.
fn tar_entry<R: Read>(mut entry: tar::Entry<'_, R>) -> io::Result<Option<Entry>> {
    let header = entry.header();
    let owner = |name: Option<&[u8]>, id: io::Result<u64>| {
        let name = name.map(|name| String::from_utf8_lossy(name).into_owned());
        Owner { name: name.filter(|name| !name.is_empty()), id: id.unwrap_or_default() }
    };
    let owners = Some([
        owner(header.username_bytes(), header.uid()),
        owner(header.groupname_bytes(), header.gid()),
    ]);
    let (mode, kind) = (header.mode()? & 0o7777, header.entry_type());
    let modified =
        SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(header.mtime().unwrap_or_default()));
    let path = entry.path()?.into_owned();
    let target = entry.link_name()?.map(|target| target.into_owned()).unwrap_or_default();
    let content = match kind {
        tar::EntryType::Directory => Content::Folder,
        tar::EntryType::Symlink => Content::Link(target),
        tar::EntryType::Link => Content::HardLink(target),
        tar::EntryType::Regular | tar::EntryType::Continuous | tar::EntryType::GNUSparse => {
            Content::File(read_all(&mut entry)?)
        }
        _ => return Ok(None),
    };
    Ok(Some(Entry { path, mode, owners, modified, content }))
}

fn zip(archive: BufReader<Box<dyn Archive>>, limit: u64, visit: Visit<'_>) -> Result<()> {
    let mut remaining = limit;
    let mut archive =
        zip::ZipArchive::new(archive).map_err(|error| unpack_error(io::Error::other(error)))?;
    for index in 0..archive.len() {
        let mut file =
            archive.by_index(index).map_err(|error| unpack_error(io::Error::other(error)))?;
        let name = file.name().map_err(|error| unpack_error(io::Error::other(error)))?;
        let path = PathBuf::from(name.into_owned());
        let is_folder = file.is_dir();
        // Like unzip, clear the setuid, setgid and sticky bits.
        let mode = file.unix_mode().map(|mode| mode & 0o777).filter(|mode| *mode != 0);
        let mode = mode.unwrap_or(if is_folder { 0o755 } else { 0o644 });
        let is_link = file.is_symlink();
        let content = match is_folder {
            true => Content::Folder,
            false => {
                let mut limited = SizeLimit { source: &mut file, remaining };
                let bytes = read_all(&mut limited).map_err(unpack_error)?;
                remaining = limited.remaining;
                Content::File(bytes)
            }
        };
        let content = match content {
            Content::File(target) if is_link => {
                Content::Link(String::from_utf8_lossy(&target).into_owned().into())
            }
            other => other,
        };
        visit(Entry { path, mode, owners: None, modified: None, content })?;
    }
    Ok(())
}

fn read_all(file: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    match file.take(MAX_FILE + 1).read_to_end(&mut bytes)? as u64 {
        0..=MAX_FILE => Ok(bytes),
        _ => Err(io::Error::other("a file is larger than 1 GiB")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Cursor, Write as _};

    const CONTENT: [u8; 1024] = [b'x'; 1024];

    fn tar_archive() -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for name in ["a", "b"] {
            let mut header = tar::Header::new_gnu();
            header.set_mode(0o644);
            header.set_size(CONTENT.len() as u64);
            archive.append_data(&mut header, name, &CONTENT[..]).unwrap();
        }
        archive.into_inner().unwrap()
    }

    fn zip_archive() -> Vec<u8> {
        let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for name in ["a", "b"] {
            archive.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
            archive.write_all(&CONTENT).unwrap();
        }
        archive.finish().unwrap().into_inner()
    }

    #[test]
    fn total_size_of_unpacked_files_is_limited() {
        // The size of a tar archive includes its headers. In both cases, the first file is within the limit.
        for (archive, size, limit) in [(tar_archive(), 4096, 2048), (zip_archive(), 2048, 2047)] {
            let unpack = |limit| {
                let (archive, mut files) = (Box::new(Cursor::new(archive.clone())), 0);
                let result = read_entries_within(limit, archive, &mut |_| {
                    files += 1;
                    Ok(())
                });
                (files, result.map_err(|error| error.to_string()).err())
            };
            assert_eq!(unpack(size), (2, None));
            let error = "Failed to unpack: the content is larger than 8 GiB";
            assert_eq!(unpack(limit), (1, Some(error.to_owned())));
        }
    }
}
