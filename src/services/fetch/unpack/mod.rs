//! Unpacks archives and compressed files. As in Mesos, the file name decides whether to unpack; the
//! format is detected from the content.

mod decode;
mod tar;
mod zip;

use crate::Cause;
use crate::limits::Budget;
use crate::root_dir::{InvalidPath, RelativePath, RootDir};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read, Seek as _, Write as _};
use std::os::unix::ffi::OsStrExt as _;

/// Extensions of archives.
const ARCHIVE_EXTENSIONS: [&str; 9] =
    [".tar", ".tar.gz", ".tgz", ".tar.bz2", ".tbz2", ".tar.xz", ".txz", ".tar.zst", ".zip"];
/// The first bytes of a ZIP archive.
const ZIP_MAGIC: &[u8; 2] = b"PK";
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
    let mut magic = Vec::new();
    file.rewind().map_err(archive_error)?;
    (&file).take(2).read_to_end(&mut magic).map_err(archive_error)?;
    let mut target = Extraction { folder, budget, created: BTreeSet::new() };
    let result = match kind {
        _ if magic.is_empty() => Err(Cause::Archive("the file is empty".to_owned())),
        Kind::Gzip { name } => {
            decode::gzip(&file).map_err(archive_error).and_then(|mut content| {
                target.write_file(name.as_bytes(), 0o644, &mut content).map(drop)
            })
        }
        Kind::Archive if magic == ZIP_MAGIC => zip::unpack(file, &mut target),
        Kind::Archive => decode::decoder(&file, memory)
            .map_err(archive_error)
            .and_then(|content| tar::unpack(content, &mut target)),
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
}

impl Extraction<'_> {
    /// Sets the permissions of folders after their content was written, the innermost first.
    fn set_modes(&mut self, modes: Vec<(RelativePath, u32)>) -> Result<(), Cause> {
        for (path, mode) in modes.into_iter().rev() {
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

fn archive_error(error: impl Into<io::Error>) -> Cause {
    let error = error.into();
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
