//! Reads the entries of an archive as streams.

use crate::ModuleError;
use crate::error::Result;
use mesoform_archives::{EntryKind, Format, Owner};
use std::io::{self, Read, Seek};
use std::path::PathBuf;
use std::time::SystemTime;

/// The decoder's memory limit, in bytes: enough for the largest windows of `xz` and `zstd --long`.
const MAX_MEMORY: u64 = 2 * 1024 * 1024 * 1024;

/// An archive: a file on the host, a download, or a file from the machine that runs the playbook.
pub trait Archive: Read + Seek {}
impl<T: Read + Seek> Archive for T {}

/// A file, folder or link in an archive.
pub struct Entry<'a> {
    pub path: PathBuf,
    pub mode: u32,
    /// The user and the group. `None` for zip archives.
    pub owners: Option<[Owner; 2]>,
    pub modified: Option<SystemTime>,
    pub content: Content<'a>,
}

pub enum Content<'a> {
    File(&'a mut dyn Read),
    Folder,
    Link(PathBuf),
    /// The link's target. This is a path within the archive until `unarchive` rewrites it to the path on the host.
    HardLink(PathBuf),
}

/// Called for each entry of an archive.
pub type Visit<'a> = &'a mut dyn FnMut(Entry<'_>) -> Result<()>;

/// Passes all entries of an archive to `visit`. Returns the name of Ansible's handler for the format.
pub fn read_entries(archive: &mut dyn Archive, visit: Visit<'_>) -> Result<&'static str> {
    let format = mesoform_archives::read_entries(archive, MAX_MEMORY, unpack_error, |entry| {
        let mesoform_archives::Entry { path, mode, owners, modified, kind } = entry;
        let visit = |content: Content<'_>| visit(Entry { path, mode, owners, modified, content });
        match kind {
            EntryKind::File(file) => {
                visit(Content::File(&mut *file))?;
                // The checksum of a zip entry is verified at its end.
                io::copy(file, &mut io::sink()).map(drop).map_err(unpack_error)
            }
            EntryKind::Folder => visit(Content::Folder),
            EntryKind::Symlink(target) => visit(Content::Link(target)),
            EntryKind::HardLink(target) => visit(Content::HardLink(target)),
            EntryKind::Special(_) => Ok(()),
        }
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
