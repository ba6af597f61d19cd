//! Unpacks archives and compressed files. As in Mesos, the file name decides whether to unpack; the
//! format is detected from the content.

use crate::Cause;
use crate::limits::Budget;
use crate::root_dir::{InvalidPath, RelativePath, RootDir};
use mesoform_archives::{Entry, EntryKind, gunzip, read_entries};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read, Seek as _, Write as _};
use std::os::unix::ffi::OsStrExt as _;

/// Extensions of archives.
const ARCHIVE_EXTENSIONS: [&str; 9] =
    [".tar", ".tar.gz", ".tgz", ".tar.bz2", ".tbz2", ".tar.xz", ".txz", ".tar.zst", ".zip"];
/// Buffer size, in bytes.
const BUFFER_SIZE: usize = 128 * 1024;

/// How to unpack a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    /// An archive with several files.
    Archive,
    /// A single compressed file, which is decompressed to `name`.
    Gzip { name: String },
}

impl Kind {
    /// `None` if the file is not unpacked.
    pub fn of(name: &str) -> Option<Self> {
        if ARCHIVE_EXTENSIONS.iter().any(|end| name.ends_with(end)) {
            return Some(Self::Archive);
        }
        let name = name.strip_suffix(".gz").filter(|name| !name.is_empty())?;
        Some(Self::Gzip { name: name.to_owned() })
    }
}

/// Unpacks `file` into `folder`. If that fails, the unpacked files are removed.
pub fn unpack(
    mut file: File,
    kind: &Kind,
    folder: &mut RootDir,
    budget: &mut Budget,
) -> Result<(), Cause> {
    let memory = budget.limits().memory_bytes;
    file.rewind().map_err(archive_error)?;
    let mut target = Extraction { folder, budget, created: BTreeSet::new(), modes: Vec::new() };
    let result = match kind {
        Kind::Gzip { name } => {
            target.write_file(name.as_bytes(), 0o644, &mut gunzip(file)).map(drop)
        }
        Kind::Archive => read_entries(file, memory, archive_error, |entry| target.write(entry))
            .and_then(|_| target.set_modes()),
    };
    if result.is_err() {
        target.clean_up();
    }
    result
}

/// Writes the entries of an archive to `folder`, and counts them against `budget`.
struct Extraction<'a> {
    folder: &'a mut RootDir,
    budget: &'a mut Budget,
    /// The names that this archive has added directly in `folder`. They are removed on failure.
    created: BTreeSet<OsString>,
    /// The permissions of folders. They are set at the end, since the owner may not have write access to some.
    modes: Vec<(RelativePath, u32)>,
}

impl Extraction<'_> {
    fn write(&mut self, entry: Entry<'_>) -> Result<(), Cause> {
        let name = entry.path.as_os_str().as_bytes();
        let written = match entry.kind {
            EntryKind::File(content) => {
                let Some(file) = self.write_file(name, entry.mode, content)? else {
                    return self.skip(content);
                };
                // An invalid mtime is ignored. So is 0, with which web servers would take a changed file for the old one.
                // The same goes for zip archives, which have no owners: build tools give their entries a fixed time.
                let _ = entry
                    .modified
                    .filter(|time| *time != std::time::UNIX_EPOCH && entry.owners.is_some())
                    .map(|time| file.set_modified(time));
                Ok(())
            }
            EntryKind::Folder => {
                let Some(path) = self.begin_entry(name)? else { return Ok(()) };
                self.folder.create_folder(&path).map(|_| self.modes.push((path, entry.mode)))
            }
            EntryKind::Symlink(target) => {
                let Some(path) = self.begin_entry(name)? else { return Ok(()) };
                self.folder.symlink(&path, target.as_os_str())
            }
            EntryKind::HardLink(target) => {
                let Some(path) = self.begin_entry(name)? else { return Ok(()) };
                let target = RelativePath::parse(target.as_os_str().as_bytes())
                    .map_err(|_| Cause::Escape { entry: display_name(name) })?;
                self.folder.hard_link(&path, &target)
            }
            EntryKind::Special(kind) => {
                return Err(Cause::Special { entry: display_name(name), kind });
            }
        };
        written.map_err(|source| Cause::Write { path: display_name(name), source })
    }

    /// Sets the permissions of folders after their content was written, the innermost first.
    fn set_modes(&mut self) -> Result<(), Cause> {
        for (path, mode) in self.modes.drain(..).rev() {
            self.folder.set_mode(&path, mode).map_err(|source| {
                let path = display_name(path.top().as_bytes());
                Cause::Write { path, source }
            })?;
        }
        Ok(())
    }

    /// Counts an entry against the budget, and parses its path. `None` if the entry is the target
    /// folder itself, such as `./`.
    fn begin_entry(&mut self, entry: &[u8]) -> Result<Option<RelativePath>, Cause> {
        self.budget.take_entry()?;
        match RelativePath::parse(entry) {
            Ok(path) => {
                if !self.created.contains(path.top()) && !self.folder.has(path.top()) {
                    self.created.insert(path.top().to_owned());
                }
                Ok(Some(path))
            }
            Err(InvalidPath::IsRoot) => Ok(None),
            Err(InvalidPath::Outside) => Err(Cause::Escape { entry: display_name(entry) }),
        }
    }

    fn write_file(
        &mut self,
        entry: &[u8],
        mode: u32,
        content: &mut dyn Read,
    ) -> Result<Option<File>, Cause> {
        let Some(path) = self.begin_entry(entry)? else { return Ok(None) };
        let write = |source| Cause::Write { path: display_name(entry), source };
        let mut file = self.folder.create_file(&path, mode).map_err(write)?;
        let mut buffer = vec![0; BUFFER_SIZE];
        loop {
            let length = match content.read(&mut buffer) {
                Ok(0) => return Ok(Some(file)),
                Ok(length) => length,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(archive_error(error)),
            };
            self.budget.take_bytes(length)?;
            file.write_all(buffer.get(..length).unwrap_or_default()).map_err(write)?;
        }
    }

    /// Reads and discards the rest of an entry.
    fn skip(&mut self, content: &mut dyn Read) -> Result<(), Cause> {
        let mut buffer = vec![0; BUFFER_SIZE];
        while let length @ 1.. = content.read(&mut buffer).map_err(archive_error)? {
            self.budget.take_bytes(length)?;
        }
        Ok(())
    }

    /// Removes the unpacked files to free the disk space, since the task will not start.
    fn clean_up(&mut self) {
        for name in &self.created {
            if let Err(error) = self.folder.remove(name) {
                tracing::warn!(name = %name.display(), %error, "cannot remove a file of an archive that failed to unpack");
            }
        }
    }
}

fn archive_error(error: io::Error) -> Cause {
    match error.kind() {
        io::ErrorKind::OutOfMemory => Cause::Memory,
        _ => Cause::Archive(error.to_string()),
    }
}

/// The name of an entry, for messages.
fn display_name(entry: &[u8]) -> String {
    let text = String::from_utf8_lossy(entry);
    text.chars().take(200).flat_map(char::escape_debug).collect()
}

#[cfg(test)]
mod tests;
