//! Writes, links and removes files. Check mode only predicts these changes.

use super::attributes::{Attributes, Mode};
use super::replacement::diff;
use super::xattrs::{Xattrs, default_acl_mode};
use super::{FileKind, FileState, System};
use crate::error::Result;
use crate::{Diff, ModuleError};
use mesoform_apply::{ApplyError, OwnerIds};
use nix::errno::Errno;
use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;
use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use tempfile::NamedTempFile;

/// The result of a write.
#[derive(Debug, Default)]
pub struct WriteResult {
    pub changed: bool,
    /// Whether owner, group, mode or context differ from the previous ones or, for a new file, from the defaults.
    pub has_new_attributes: bool,
    pub diff: Option<Diff>,
    pub backup: Option<PathBuf>,
}

impl System {
    /// Writes a file if its content differs, and sets its attributes.
    ///
    /// # Errors
    /// The folder is missing, or the file cannot be written.
    pub fn write(
        &mut self,
        path: &Path,
        content: &[u8],
        attributes: &Attributes,
    ) -> Result<WriteResult> {
        self.write_with_backup(path, content, attributes, false)
    }

    /// As [`Self::write`]. If `backup` is set, keeps a copy of the old file.
    ///
    /// # Errors
    /// As [`Self::write`], or the copy cannot be written.
    pub fn write_with_backup(
        &mut self,
        path: &Path,
        content: &[u8],
        attributes: &Attributes,
        backup: bool,
    ) -> Result<WriteResult> {
        let old = self.read(path)?;
        let is_same =
            old.as_deref() == Some(content) && self.replaced_file(path, attributes)?.is_some();
        let mut write_result = WriteResult { changed: !is_same, ..WriteResult::default() };
        if !is_same {
            if self.diff {
                write_result.diff = Some(diff(path, old.as_deref(), content));
            }
            if backup && old.is_some() {
                write_result.backup = self.back_up(path)?;
            }
            write_result.has_new_attributes = self.write_file(path, content, attributes)?;
        }
        write_result.has_new_attributes |= self.set_attributes(path, attributes)?;
        write_result.changed |= write_result.has_new_attributes;
        Ok(write_result)
    }

    /// Writes the content unconditionally. A symlink at `path` is replaced by a regular file. Returns whether the mode
    /// in `attributes` differs from the existing or default mode.
    ///
    /// # Errors
    /// As [`Self::write`].
    pub fn write_file(
        &mut self,
        path: &Path,
        content: &[u8],
        attributes: &Attributes,
    ) -> Result<bool> {
        self.existing_parent(path)?;
        let existing = self.replaced_file(path, attributes)?;
        let default_mode = existing.as_ref().map_or(0o666 & !umask(), |file| file.mode);
        let mode = match &attributes.mode {
            Some(wanted) => wanted.apply(default_mode, false, umask()),
            None => default_mode,
        };
        if self.check {
            let uid = existing.as_ref().map_or_else(own_uid, |file| file.uid);
            let gid = existing.as_ref().map_or_else(own_gid, |file| file.gid);
            let size = content.len() as u64;
            let file = FileState { kind: FileKind::File, mode, uid, gid, size, is_predicted: true };
            self.predicted.insert(path, file, Some(content.to_owned()));
            return Ok(mode != default_mode);
        }
        if existing.is_some() && !Xattrs::of(path).is_empty() {
            match self.replace_with_content(path, content, mode) {
                Err(_) if attributes.can_overwrite => {}
                replaced => return replaced.map(|()| mode != default_mode),
            }
        }
        let context = if existing.is_some() { self.context(path)? } else { None };
        let owner = existing.as_ref().map(kept_owner).unwrap_or_default();
        match self.tree.write_unflushed(path, content, mode, owner) {
            Err(ApplyError::Io { source, .. })
                if attributes.can_overwrite && is_irreplaceable(&source) =>
            {
                fs::write(path, content).map_err(ModuleError::io("cannot write", path))?;
            }
            write_result => write_result?,
        }
        self.restore_context(path, context.as_deref());
        self.unflushed.insert(path.to_owned());
        Ok(mode != default_mode)
    }

    /// The file whose mode and owner the new content of `path` gets.
    fn replaced_file(&self, path: &Path, attributes: &Attributes) -> Result<Option<FileState>> {
        let file = match self.lstat(path)? {
            Some(FileState { kind: FileKind::Link(_), .. }) if !attributes.ignores_link => {
                // Another user may have pointed the link at a set-user-ID program.
                self.stat(path)?.map(|target| FileState { mode: target.mode & 0o777, ..target })
            }
            other => other,
        };
        Ok(file.filter(|file| file.kind == FileKind::File))
    }

    fn replace_with_content(&mut self, path: &Path, content: &[u8], mode: u32) -> Result<()> {
        let fail = || ModuleError::io("cannot write", path);
        let mut temp_file = NamedTempFile::new_in(self.existing_parent(path)?).map_err(fail())?;
        temp_file.write_all(content).map_err(fail())?;
        let mode = Some(Mode::Exact(mode));
        self.replace_with_mode(temp_file, path, &Attributes { mode, ..Attributes::default() })
    }

    /// The folder of a file that is to be written.
    pub(super) fn existing_parent<'p>(&self, path: &'p Path) -> Result<&'p Path> {
        let folder = path.parent().unwrap_or(Path::new("/"));
        if self.stat(folder)?.is_none_or(|file| file.kind != FileKind::Folder) {
            let message = format!("Destination directory {} does not exist", folder.display());
            return Err(ModuleError::new(message));
        }
        self.refuse_foreign_links(path)?;
        Ok(folder)
    }

    /// For the changes that do not go through the tree, such as temporary files and check mode.
    fn refuse_foreign_links(&self, path: &Path) -> Result<()> {
        if path.ancestors().skip(1).all(|folder| self.predicted.lstat(folder).is_none()) {
            self.tree.entry(path)?;
        }
        Ok(())
    }

    /// Sets the attributes of a path. Returns whether they have changed.
    ///
    /// # Errors
    /// The user or group does not exist, or the attributes cannot be changed.
    pub fn set_attributes(&mut self, path: &Path, attributes: &Attributes) -> Result<bool> {
        let Some(file) = self.lstat(path)? else { return Ok(false) };
        let mut changed = self.set_owner_and_mode(path, &file, attributes)?;
        changed |= self.set_context(path, &file, &attributes.context)?;
        if let Some(flags) = &attributes.flags {
            changed |= self.set_flags(path, &file, flags)?;
        }
        Ok(changed)
    }

    fn set_owner_and_mode(
        &mut self,
        path: &Path,
        file: &FileState,
        attributes: &Attributes,
    ) -> Result<bool> {
        let uid = attributes.owner.as_ref().map(|name| self.uid(name)).transpose()?;
        let gid = attributes.group.as_ref().map(|name| self.gid(name)).transpose()?;
        let is_link = matches!(file.kind, FileKind::Link(_));
        let mut wanted = file.clone();
        wanted.uid = uid.unwrap_or(file.uid);
        wanted.gid = gid.unwrap_or(file.gid);
        let is_other_owner = wanted != *file;
        if is_other_owner && file.kind == FileKind::File {
            // As with `chown`, a program does not get the rights of its new owner or group.
            wanted.mode &= if file.mode & 0o010 == 0 { !0o4000 } else { !0o6000 };
        }
        if let Some(mode) = attributes.mode.as_ref().filter(|_| !is_link) {
            wanted.mode = mode.apply(wanted.mode, file.kind == FileKind::Folder, umask());
        }
        if wanted == *file {
            return Ok(false);
        }
        if self.check {
            self.predicted.set_state(path, wanted);
            return Ok(true);
        }
        let fail = ModuleError::io("cannot change the attributes of", path);
        if is_link {
            self.refuse_foreign_links(path)?;
            std::os::unix::fs::lchown(path, uid, gid).map_err(fail)?;
            return Ok(true);
        }
        let owner = if is_other_owner { OwnerIds { uid, gid } } else { OwnerIds::default() };
        self.tree.set_mode_and_owner(path, wanted.mode, owner)?;
        Ok(true)
    }

    /// Creates a folder and its parents. The new folders get the attributes. Returns whether a folder is new.
    ///
    /// # Errors
    /// A file exists at the path.
    pub fn make_folders(&mut self, path: &Path, attributes: &Attributes) -> Result<bool> {
        let mut missing = Vec::new();
        for folder in path.ancestors() {
            match self.stat(folder)? {
                None => missing.push(folder.to_owned()),
                Some(file) if file.kind == FileKind::Folder => break,
                Some(_) => {
                    let message = format!(
                        "There was an issue creating {} as requested: {} is not a directory",
                        path.display(),
                        folder.display()
                    );
                    return Err(ModuleError::new(message));
                }
            }
        }
        for folder in missing.iter().rev() {
            self.make_folder(folder)?;
            self.set_attributes(folder, attributes)?;
        }
        Ok(!missing.is_empty())
    }

    fn make_folder(&mut self, path: &Path) -> Result<()> {
        // As with `mkdir`, the folder inherits the set-group-ID bit.
        let parent = self.stat(path.parent().unwrap_or(path))?;
        let mode = (0o777 & mode_limit(path)) | parent.map_or(0, |parent| parent.mode & 0o2000);
        if self.check {
            let (uid, gid) = (own_uid(), own_gid());
            let file =
                FileState { kind: FileKind::Folder, mode, uid, gid, size: 0, is_predicted: true };
            self.predicted.insert(path, file, None);
            return Ok(());
        }
        Ok(self.tree.create_folder(path, mode, OwnerIds::default())?)
    }

    /// Creates a symbolic link at `path`, in place of an existing file.
    ///
    /// # Errors
    /// The existing file cannot be removed.
    pub fn link(&mut self, path: &Path, target: &Path) -> Result<()> {
        if self.check {
            let (uid, gid, kind) = (own_uid(), own_gid(), FileKind::Link(target.to_owned()));
            let file = FileState { kind, mode: 0o777, uid, gid, size: 0, is_predicted: true };
            self.predicted.insert(path, file, None);
            return Ok(());
        }
        Ok(self.tree.link(path, target)?)
    }

    /// Creates a hard link at `path`, in place of an existing file.
    ///
    /// # Errors
    /// The target does not exist, or is on another file system.
    pub fn hard_link(&mut self, path: &Path, target: &Path) -> Result<()> {
        if self.check {
            if let Some(mut file) = self.lstat(target)? {
                file.is_predicted = true;
                let content = self.read(target)?;
                self.predicted.insert(path, file, content);
            }
            return Ok(());
        }
        let folder = self.existing_parent(path)?;
        let temp_file =
            tempfile::Builder::new().make_in(folder, |temp_file| fs::hard_link(target, temp_file));
        temp_file
            .and_then(|temp_file| temp_file.persist(path).map_err(|error| error.error))
            .map_err(ModuleError::io("cannot link", path))
    }

    /// Removes a file, or a folder with its contents.
    ///
    /// # Errors
    /// The file or folder cannot be removed.
    pub fn remove(&mut self, path: &Path) -> Result<()> {
        if self.check {
            self.predicted.remove(path);
            return Ok(());
        }
        Ok(self.tree.remove_recursively(path)?)
    }

    /// Renames `temp_file`, such as a finished download in the same folder, to `path`. Must not be
    /// called in check mode.
    ///
    /// # Errors
    /// The temporary file cannot be renamed.
    pub fn replace(&mut self, temp_file: NamedTempFile, path: &Path) -> Result<()> {
        self.replace_with_mode(temp_file, path, &Attributes::default())
    }

    /// As [`Self::replace`]. The file has the mode of `attributes` before others can see it.
    pub(crate) fn replace_with_mode(
        &mut self,
        temp_file: NamedTempFile,
        path: &Path,
        attributes: &Attributes,
    ) -> Result<()> {
        let existing = self.replaced_file(path, attributes)?;
        let mode = existing.as_ref().map_or(0o666 & !umask(), |file| file.mode);
        let mode =
            attributes.mode.as_ref().map_or(mode, |wanted| wanted.apply(mode, false, umask()));
        let fail = || ModuleError::io("cannot write", path);
        let context = if existing.is_some() { self.context(path)? } else { None };
        let file = temp_file.as_file();
        if let Some(owner) =
            existing.as_ref().map(kept_owner).filter(|it| *it != OwnerIds::default())
        {
            std::os::unix::fs::fchown(file, owner.uid, owner.gid).map_err(fail())?;
        }
        Xattrs::of(path).copy_to(file).map_err(fail())?;
        file.set_permissions(fs::Permissions::from_mode(mode)).map_err(fail())?;
        temp_file.persist(path).map_err(|error| fail()(error.error))?;
        self.restore_context(path, context.as_deref());
        self.unflushed.insert(path.to_owned());
        Ok(())
    }
}

/// The owner for the file that replaces `old`, as far as this process may set it.
fn kept_owner(old: &FileState) -> OwnerIds {
    if (old.uid, old.gid) == (own_uid(), own_gid()) {
        // In a set-group-ID folder, a new file would get another group.
        return OwnerIds { uid: None, gid: Some(old.gid) };
    }
    let is_root = own_uid() == 0;
    let groups = rustix::process::getgroups().unwrap_or_default();
    let is_member = groups.iter().any(|group| group.as_raw() == old.gid);
    OwnerIds { uid: is_root.then_some(old.uid), gid: (is_root || is_member).then_some(old.gid) }
}

/// Whether the error means that the file cannot be replaced by a rename. An example is `/etc/hosts` in a
/// container, which is a mount point.
fn is_irreplaceable(error: &io::Error) -> bool {
    let errno = error.raw_os_error().map(Errno::from_raw);
    matches!(errno, Some(Errno::EACCES | Errno::EBUSY | Errno::EPERM | Errno::EXDEV))
}

/// Sets a file's atime and mtime. Does not open the file, since opening a FIFO would block.
///
/// # Errors
/// The file belongs to another user.
pub fn set_file_times(path: &Path, accessed: TimeSpec, modified: TimeSpec) -> Result<()> {
    utimensat(AT_FDCWD, path, &accessed, &modified, UtimensatFlags::FollowSymlink)
        .map_err(|errno| ModuleError::io("cannot change the times of", path)(errno.into()))
}

/// Converts a time for [`set_file_times`]. Times before 1970 lose their fractions of a second.
pub fn time_spec(time: SystemTime) -> TimeSpec {
    match time.duration_since(SystemTime::UNIX_EPOCH) {
        Ok(since) => TimeSpec::from_duration(since),
        Err(before) => TimeSpec::new(-before.duration().as_secs().cast_signed(), 0),
    }
}

/// The permissions that the kernel allows for a new file or folder. A default ACL replaces the umask.
pub fn mode_limit(path: &Path) -> u32 {
    path.parent().and_then(default_acl_mode).unwrap_or_else(|| !umask())
}

fn own_uid() -> u32 {
    nix::unistd::geteuid().as_raw()
}

fn own_gid() -> u32 {
    nix::unistd::getegid().as_raw()
}

/// The umask of this process. Reads it from `/proc`, since the system call `umask` can only read
/// the umask by changing it, for all threads.
pub fn umask() -> u32 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("Umask:"));
    line.and_then(|mask| u32::from_str_radix(mask.trim(), 8).ok()).unwrap_or(0o022)
}
