//! Files that are too large to be kept in memory.

use super::{Attributes, FileKind, System, WriteResult};
use crate::checksum::{Sha1Stream, sha1_if_size};
use crate::error::Result;
use crate::operator_files::copy_stream;
use crate::{Diff, ModuleError};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, Read, Seek as _, Write};
use std::path::Path;
use tempfile::NamedTempFile;

/// Larger files are streamed, in bytes.
pub const MAX_INLINE: u64 = 1024 * 1024;
/// The disk starts to write after this many bytes, so that little is left for the final flush.
const WRITEBACK_INTERVAL: u64 = 16 * 1024 * 1024;

/// A file that is read only when a module needs its content.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamedFile {
    pub path: String,
    pub size: u64,
    /// Saves a request, if it is known.
    pub sha1: Option<String>,
    /// The file is on the host (`remote_src`), and not on the operator's machine.
    pub is_on_host: bool,
}

/// New content for a file, in a temporary file beside it.
pub struct StagedFile {
    /// `None` in check mode.
    file: Option<NamedTempFile>,
    size: u64,
    pub sha1: String,
}

impl StagedFile {
    /// `None` in check mode.
    pub fn path(&self) -> Option<&Path> {
        self.file.as_ref().map(NamedTempFile::path)
    }
}

impl System {
    /// # Errors
    /// The file cannot be read, or `to` cannot be written.
    pub fn copy_streamed(&self, file: &StreamedFile, to: &mut dyn Write) -> Result<()> {
        let copied = match file.is_on_host {
            true => File::open(&file.path).and_then(|mut from| copy_stream(&mut from, to)),
            false => self.operator.read(&file.path, file.size, to),
        };
        copied.map_err(ModuleError::io("cannot copy", &file.path))
    }

    /// Reads the content of the streamed attachments into memory.
    pub(crate) fn load_attachments(&mut self) -> Result<()> {
        let mut attachments = std::mem::take(&mut self.attachments);
        for attachment in &mut attachments {
            if let Some(file) = attachment.streamed.take() {
                self.copy_streamed(&file, attachment.content.insert(Vec::new()))?;
            }
        }
        self.attachments = attachments;
        Ok(())
    }

    /// Copies a file to a temporary one without a name.
    pub(crate) fn open_streamed(&self, file: &StreamedFile) -> Result<File> {
        let mut copy = large_temporary_file()?;
        self.copy_streamed(file, &mut copy)?;
        copy.rewind().map_err(ModuleError::io("cannot copy", &file.path))?;
        Ok(copy)
    }

    fn sha1_of(&self, file: &StreamedFile) -> Result<String> {
        let sha1 = match (&file.sha1, file.is_on_host) {
            (Some(sha1), _) => return Ok(sha1.clone()),
            (None, true) => sha1_if_size(Path::new(&file.path), file.size),
            (None, false) => self.operator.checksum(&file.path, file.size),
        };
        let changed = || io::Error::other("it has changed during the task");
        let sha1 = sha1.and_then(|sha1| sha1.ok_or_else(changed));
        sha1.map_err(ModuleError::io("cannot read", &file.path))
    }

    /// The SHA-1 of the regular file at `path`, if it has this size.
    fn sha1_at(&self, path: &Path, size: u64) -> Result<Option<String>> {
        match self.lstat(path)? {
            Some(file) if file.kind == FileKind::File && !file.is_predicted => {
                sha1_if_size(path, size).map_err(ModuleError::io("cannot read", path))
            }
            _ => Ok(None),
        }
    }

    /// The SHA-1 of `file`, if `path` has the same content.
    pub(crate) fn sha1_if_same(&self, path: &Path, file: &StreamedFile) -> Result<Option<String>> {
        match self.sha1_at(path, file.size)? {
            Some(sha1) if sha1 == self.sha1_of(file)? => Ok(Some(sha1)),
            _ => Ok(None),
        }
    }

    /// Prepares to replace `path` with a copy of `file`.
    pub(crate) fn stage_copy(&self, path: &Path, file: &StreamedFile) -> Result<StagedFile> {
        match self.check {
            true => Ok(StagedFile { file: None, size: file.size, sha1: self.sha1_of(file)? }),
            false => self.stage(path, |to| self.copy_streamed(file, to)),
        }
    }

    fn stage(
        &self,
        path: &Path,
        fill: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<StagedFile> {
        let folder = self.existing_parent(path)?;
        let create = || tempfile::Builder::new().prefix(".mesoform-").tempfile_in(folder);
        let file = (!self.check).then(create).transpose();
        let file = file.map_err(ModuleError::io("cannot write", path))?;
        let mut writer = Sha1Stream::new(Staging { file, size: 0 });
        fill(&mut writer)?;
        let (Staging { file, size }, sha1) = writer.finish();
        Ok(StagedFile { file, size, sha1 })
    }

    /// Replaces `path`, and sets its attributes. If `backup` is set, keeps a copy of the old file.
    pub(crate) fn install(
        &mut self,
        staged: StagedFile,
        path: &Path,
        attributes: &Attributes,
        backup: bool,
    ) -> Result<WriteResult> {
        let backup = if backup { self.back_up(path)? } else { None };
        match staged.file {
            Some(file) => self.replace_with_mode(file, path, attributes)?,
            None => drop(self.write_file(path, &[], attributes)?),
        }
        let has_new_attributes = self.set_attributes(path, attributes)?;
        let header = |phase: &str| format!("{phase}: {}", path.display());
        let diff = self.diff.then(|| Diff {
            before: String::new(),
            after: format!("({} bytes, not shown)\n", staged.size),
            before_header: header("before"),
            after_header: header("after"),
        });
        Ok(WriteResult { changed: true, has_new_attributes, diff, backup })
    }

    /// As [`Self::write`], for a streamed file. Returns whether something has changed.
    pub(crate) fn write_streamed(
        &mut self,
        path: &Path,
        file: &StreamedFile,
        attributes: &Attributes,
    ) -> Result<bool> {
        if self.sha1_if_same(path, file)?.is_some() {
            return self.set_attributes(path, attributes);
        }
        let staged = self.stage_copy(path, file)?;
        Ok(self.install(staged, path, attributes, false)?.changed)
    }

    /// As [`Self::write`], for content of any size. Returns whether something has changed.
    pub(crate) fn write_from(
        &mut self,
        path: &Path,
        from: &mut dyn Read,
        attributes: &Attributes,
    ) -> Result<bool> {
        let fail = || ModuleError::io("cannot write", path);
        let mut start = Vec::new();
        if (&mut *from).take(MAX_INLINE + 1).read_to_end(&mut start).map_err(fail())? as u64
            <= MAX_INLINE
        {
            return Ok(self.write(path, &start, attributes)?.changed);
        }
        let mut content = start.as_slice().chain(from);
        let staged = self.stage(path, |to| copy_stream(&mut content, to).map_err(fail()))?;
        if self.sha1_at(path, staged.size)?.as_ref() == Some(&staged.sha1) {
            return self.set_attributes(path, attributes);
        }
        Ok(self.install(staged, path, attributes, false)?.changed)
    }
}

/// A temporary file without a name. Prefers `/var/tmp`, since many hosts keep `/tmp` in memory.
pub fn large_temporary_file() -> Result<File> {
    let file = tempfile::tempfile_in("/var/tmp").or_else(|_| tempfile::tempfile());
    file.map_err(ModuleError::io("cannot write", std::env::temp_dir()))
}

/// Writes the temporary file of a [`StagedFile`].
struct Staging {
    file: Option<NamedTempFile>,
    size: u64,
}

impl Write for Staging {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let intervals = self.size / WRITEBACK_INTERVAL;
        self.size += bytes.len() as u64;
        if let Some(file) = self.file.as_mut().map(NamedTempFile::as_file_mut) {
            file.write_all(bytes)?;
            if self.size / WRITEBACK_INTERVAL > intervals {
                mesoform_platform::start_writeback(file);
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
