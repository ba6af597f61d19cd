//! Reads the entries of an archive into memory, one at a time, with limits on their size.

use crate::ModuleError;
use crate::error::Result;
use mesoform_archives::{EntryKind, Format, Owner};
use std::io::{self, Read, Seek};
use std::path::PathBuf;
use std::time::SystemTime;

/// Maximum size of a downloaded archive, and of its unpacked content, in bytes.
pub const MAX_ARCHIVE: u64 = 8 * 1024 * 1024 * 1024;
/// Maximum size of one file in an archive.
const MAX_FILE: u64 = 1024 * 1024 * 1024;
/// The size that each entry counts in addition to its content, which limits the number of entries.
const HEADER_SIZE: u64 = 512;
/// The decoder's memory limit, in bytes: enough for the largest windows of `xz` and `zstd --long`.
const MAX_MEMORY: u64 = 2 * 1024 * 1024 * 1024;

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
pub fn read_entries(archive: &mut dyn Archive, visit: Visit<'_>) -> Result<&'static str> {
    read_entries_within(MAX_ARCHIVE, archive, visit)
}

/// Fails if the unpacked content has more than `limit` bytes.
fn read_entries_within(
    limit: u64,
    archive: &mut dyn Archive,
    visit: Visit<'_>,
) -> Result<&'static str> {
    let mut size = 0;
    let format = mesoform_archives::read_entries(archive, MAX_MEMORY, unpack_error, |entry| {
        let mesoform_archives::Entry { path, mode, owners, modified, kind } = entry;
        let content = match kind {
            EntryKind::File(file) => Some(Content::File(read_all(file).map_err(unpack_error)?)),
            EntryKind::Folder => Some(Content::Folder),
            EntryKind::Symlink(target) => Some(Content::Link(target)),
            EntryKind::HardLink(target) => Some(Content::HardLink(target)),
            EntryKind::Special(_) => None,
        };
        size += match &content {
            Some(Content::File(bytes)) => HEADER_SIZE + bytes.len() as u64,
            _ => HEADER_SIZE,
        };
        if size > limit {
            return Err(unpack_error(io::Error::other("the content is larger than 8 GiB")));
        }
        content.map_or(Ok(()), |content| visit(Entry { path, mode, owners, modified, content }))
    })?;
    Ok(match format {
        Format::Zip => "ZipArchive",
        Format::Tar => "TarArchive",
        Format::TarGzip => "TgzArchive",
        Format::TarBzip2 => "TarBzipArchive",
        Format::TarXz => "TarXzArchive",
        Format::TarZstd => "TarZstdArchive",
    })
}

fn unpack_error(error: io::Error) -> ModuleError {
    ModuleError::new(format!("Failed to unpack: {error}"))
}

fn read_all(file: impl Read) -> io::Result<Vec<u8>> {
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
        for archive in [tar_archive(), zip_archive()] {
            let unpack = |limit| {
                let (mut archive, mut files) = (Cursor::new(&archive), 0);
                let result = read_entries_within(limit, &mut archive, &mut |_| {
                    files += 1;
                    Ok(())
                });
                (files, result.map_err(|error| error.to_string()).err())
            };
            assert_eq!(unpack(3072), (2, None));
            let error = "Failed to unpack: the content is larger than 8 GiB";
            assert_eq!(unpack(3071), (1, Some(error.to_owned())));
        }
    }
}
