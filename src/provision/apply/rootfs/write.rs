use super::walk::{OpenParent, is_link};
use super::{OwnerIds, RootFs};
use crate::{ApplyError, Result};
use mesoform_plan::FileKind;
use mesoform_platform::{OPEN_AS_REFERENCE, path_of, start_writeback};
use nix::errno::Errno;
use nix::fcntl::{OFlag, openat, renameat};
use nix::sys::stat::{Mode, fstat, mkdirat};
use nix::unistd::{UnlinkatFlags, symlinkat, unlinkat};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{PermissionsExt, chown, fchown};
use std::path::{Path, PathBuf};

impl RootFs {
    /// Replaces a file atomically, with mode and owner, and flushes it to the disk. Readers see the
    /// old or the new content, also after a crash. If an error occurs, the old file stays.
    pub fn write(&self, path: &Path, bytes: &[u8], mode: u32, owner: OwnerIds) -> Result<()> {
        let location = self.open_existing_parent(path)?;
        let temp_name = location.temp_name();
        let temp_file = self.write_temp_file(&location, &temp_name, bytes, mode, owner);
        temp_file
            .and_then(|file| file.sync_all())
            .and_then(|()| self.inject_fault("rename", path))
            .and_then(|()| location.install(&temp_name))
            .inspect_err(|_| location.discard(&temp_name))
            .map_err(ApplyError::io("write", path))
    }

    /// Same as [`RootFs::write`], but does not flush. If the files must survive a crash, the
    /// caller flushes them all at once with [`RootFs::flush`], which is much faster.
    pub fn write_unflushed(
        &self,
        path: &Path,
        bytes: &[u8],
        mode: u32,
        owner: OwnerIds,
    ) -> Result<()> {
        let location = self.open_existing_parent(path)?;
        let temp_name = location.temp_name();
        let temp_file = self.write_temp_file(&location, &temp_name, bytes, mode, owner);
        temp_file
            .and_then(|_| Ok(location.replace(&temp_name)?))
            .inspect_err(|_| location.discard(&temp_name))
            .map_err(ApplyError::io("write", path))
    }

    /// Flushes files and their folders to the disk.
    pub fn flush(&self, paths: &BTreeSet<PathBuf>) -> Result<()> {
        // All files share a few commits of the file system's journal if their writeback starts together.
        for path in paths {
            if let Some(location) = self.open_parent(path)?
                && let Ok(file) = location.open_file()
            {
                start_writeback(&file);
            }
        }
        let mut folders = BTreeMap::new();
        for path in paths {
            let Some(location) = self.open_parent(path)? else { continue };
            let flushed = match location.open_file() {
                Ok(file) => file.sync_all(),
                // The file was removed, or replaced with a symlink.
                Err(Errno::ENOENT | Errno::ELOOP) => Ok(()),
                Err(errno) => Err(errno.into()),
            };
            flushed.map_err(ApplyError::io("flush", path))?;
            folders.insert(path.parent(), location);
        }
        let flush =
            |location: OpenParent| location.sync().map_err(ApplyError::io("flush", &location.path));
        folders.into_values().try_for_each(flush)
    }

    fn write_temp_file(
        &self,
        location: &OpenParent,
        temp_name: &OsString,
        bytes: &[u8],
        mode: u32,
        owner: OwnerIds,
    ) -> io::Result<File> {
        location.discard(temp_name);
        let flags = OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_CLOEXEC;
        let owner_only = Mode::from_bits_truncate(0o600);
        let mut file: File =
            openat(&location.folder, temp_name.as_os_str(), flags, owner_only)?.into();
        // Write in two parts, so that tests can simulate a write that fails in the middle.
        let half = bytes.len() / 2;
        file.write_all(&bytes[..half])?;
        self.inject_fault("write", &location.path)?;
        file.write_all(&bytes[half..])?;
        if owner != OwnerIds::default() {
            fchown(&file, owner.uid, owner.gid)?;
        }
        file.set_permissions(Permissions::from_mode(mode))?;
        Ok(file)
    }

    /// Creates a symlink, atomically replacing an existing symlink or file.
    pub fn link(&self, path: &Path, target: &Path) -> Result<()> {
        let location = self.open_existing_parent(path)?;
        let temp_name = location.temp_name();
        location.discard(&temp_name);
        symlinkat(target, &location.folder, temp_name.as_os_str())
            .map_err(io::Error::from)
            .and_then(|()| self.inject_fault("rename", path))
            .and_then(|()| location.install(&temp_name))
            .inspect_err(|_| location.discard(&temp_name))
            .map_err(ApplyError::io("link", path))
    }

    /// Creates a folder if it does not exist, and sets its mode and owner.
    pub fn create_folder(&self, path: &Path, mode: u32, owner: OwnerIds) -> Result<()> {
        let location = self.open_existing_parent(path)?;
        let fail = ApplyError::io("create", path);
        match mkdirat(&location.folder, location.name.as_os_str(), Mode::from_bits_truncate(0o700))
        {
            Ok(()) => {}
            Err(Errno::EEXIST) => {
                if location.entry()?.is_none_or(|entry| entry.kind != FileKind::Directory) {
                    return Err(fail(Errno::ENOTDIR.into()));
                }
            }
            Err(errno) => return Err(fail(errno.into())),
        }
        self.inject_fault("folder", path)
            .and_then(|()| location.set_mode_and_owner(mode, owner))
            .and_then(|()| location.sync())
            .map_err(fail)
    }

    /// Sets mode and owner of a file or folder.
    pub fn set_mode_and_owner(&self, path: &Path, mode: u32, owner: OwnerIds) -> Result<()> {
        self.open_existing_parent(path)?
            .set_mode_and_owner(mode, owner)
            .map_err(ApplyError::io("change", path))
    }

    /// Renames a file within its folder, replacing an existing one.
    pub fn rename(&self, from: &Path, to: &Path) -> Result<()> {
        let location = self.open_existing_parent(to)?;
        let old_name = from.file_name().unwrap_or_default().to_owned();
        self.inject_fault("rename", to)
            .and_then(|()| location.install(&old_name))
            .map_err(ApplyError::io("rename", to))
    }

    pub(super) fn open_existing_parent(&self, path: &Path) -> Result<OpenParent> {
        let location = self.open_parent(path)?;
        location.ok_or_else(|| ApplyError::errno("write", path)(Errno::ENOENT))
    }
}

impl OpenParent {
    /// A fixed name, so that a killed run leaves at most one temporary file, which the next run
    /// replaces.
    fn temp_name(&self) -> OsString {
        let mut temp_name = OsString::from(".");
        temp_name.push(&self.name);
        temp_name.push(".mesoform");
        temp_name
    }

    /// Gives a temporary file its final name, and flushes the folder.
    fn install(&self, temp_name: &OsString) -> io::Result<()> {
        self.replace(temp_name)?;
        self.sync()
    }

    /// Opens the file, so that the caller can flush it.
    fn open_file(&self) -> nix::Result<File> {
        let flags = OFlag::O_RDONLY | OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
        openat(&self.folder, self.name.as_os_str(), flags, Mode::empty()).map(File::from)
    }

    fn replace(&self, temp_name: &OsString) -> nix::Result<()> {
        renameat(&self.folder, temp_name.as_os_str(), &self.folder, self.name.as_os_str())
    }

    fn discard(&self, temp_name: &OsString) {
        let _ = unlinkat(&self.folder, temp_name.as_os_str(), UnlinkatFlags::NoRemoveDir);
    }

    /// Fsyncs the folder, so that a new directory entry survives a crash.
    pub fn sync(&self) -> io::Result<()> {
        let flags = OFlag::O_RDONLY | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC;
        File::from(openat(&self.folder, ".", flags, Mode::empty())?).sync_all()
    }

    /// Sets the owner first, since chown clears some mode bits.
    fn set_mode_and_owner(&self, mode: u32, owner: OwnerIds) -> io::Result<()> {
        let flags = OPEN_AS_REFERENCE | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let file = openat(&self.folder, self.name.as_os_str(), flags, Mode::empty())?;
        if is_link(&fstat(&file)?) {
            return Err(Errno::ELOOP.into());
        }
        let path = path_of(&file)?;
        if owner != OwnerIds::default() {
            chown(&path, owner.uid, owner.gid)?;
        }
        std::fs::set_permissions(path, Permissions::from_mode(mode))
    }
}
