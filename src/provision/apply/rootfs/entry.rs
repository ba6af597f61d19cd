use super::RootFs;
use super::walk::OpenParent;
use crate::{ApplyError, Result};
use mesoform_plan::FileKind;
use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag, openat, readlinkat};
use nix::sys::stat::{FileStat, Mode, fstatat};
use ring::digest::{Context, SHA256};
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Metadata of a path, as from `lstat`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub kind: FileKind,
    pub uid: u32,
    pub gid: u32,
    /// Permission bits only.
    pub mode: u32,
}

impl Entry {
    fn new(stat: &FileStat) -> Self {
        #[allow(clippy::useless_conversion, reason = "a mode has 16 bits on macOS")]
        let (uid, gid, mode) = (stat.st_uid, stat.st_gid, u32::from(stat.st_mode));
        Self { kind: FileKind::from_mode(mode), uid, gid, mode: mode & 0o7777 }
    }
}

impl RootFs {
    /// Returns the metadata of the file, folder or symlink at `path`, or `None` if it does not exist.
    pub fn entry(&self, path: &Path) -> Result<Option<Entry>> {
        match self.open_parent(path)? {
            Some(location) => location.entry(),
            None => Ok(None),
        }
    }

    /// Reads the symlink at `path`. Returns `None` if the parent folder does not exist, and fails
    /// if `path` is not a symlink.
    pub fn target(&self, path: &Path) -> Result<Option<PathBuf>> {
        let Some(location) = self.open_parent(path)? else { return Ok(None) };
        let target = readlinkat(&location.folder, location.name.as_os_str());
        target.map(|name| Some(name.into())).map_err(ApplyError::errno("read", path))
    }

    /// Lists the entries of a folder. The list is empty if the folder does not exist.
    pub fn names(&self, path: &Path) -> Result<Vec<String>> {
        let Some(location) = self.open_parent(path)? else { return Ok(Vec::new()) };
        let flags = OFlag::O_RDONLY | OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let fail = ApplyError::errno("read", path);
        let folder = match openat(&location.folder, location.name.as_os_str(), flags, Mode::empty())
        {
            Ok(folder) => folder,
            Err(Errno::ENOENT | Errno::ENOTDIR | Errno::ELOOP) => return Ok(Vec::new()),
            Err(errno) => return Err(fail(errno)),
        };
        let entries = mesoform_platform::path_of(&folder).and_then(std::fs::read_dir);
        let entries = entries.map_err(ApplyError::io("read", path))?;
        Ok(entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect())
    }

    /// Returns the mtime of a folder as a Unix timestamp in seconds, or `None` if `path` is not a folder.
    pub fn modified(&self, path: &Path) -> Result<Option<i64>> {
        let Some(location) = self.open_parent(path)? else { return Ok(None) };
        match fstatat(&location.folder, location.name.as_os_str(), AtFlags::AT_SYMLINK_NOFOLLOW) {
            Ok(stat) if Entry::new(&stat).kind == FileKind::Directory => Ok(Some(stat.st_mtime)),
            Ok(_) | Err(Errno::ENOENT) => Ok(None),
            Err(errno) => Err(ApplyError::errno("read the metadata of", path)(errno)),
        }
    }

    /// Makes [`Self::sha256`] return `sha256` without reading the file, if `path` is the executable of this process.
    /// The executable's hash was verified when it was installed, and Linux does not allow writes to
    /// a running executable.
    pub fn cache_sha256_if_current_exe(&self, path: &Path, sha256: &str) {
        if self.open_for_reading(path).is_ok_and(|file| is_own_executable(&file)) {
            self.own_sha256.get_or_init(|| sha256.to_owned());
        }
    }

    pub fn sha256(&self, path: &Path) -> Result<String> {
        let mut file = self.open_for_reading(path)?;
        if let Some(sha256) = self.own_sha256.get().filter(|_| is_own_executable(&file)) {
            return Ok(sha256.clone());
        }
        let mut hash = Context::new(&SHA256);
        let mut buffer = vec![0; 128 * 1024];
        loop {
            let read = file.read(&mut buffer).map_err(ApplyError::io("read", path))?;
            if read == 0 {
                return Ok(hex::encode(hash.finish()));
            }
            hash.update(&buffer[..read]);
        }
    }

    /// Content of a text file. `None` if the file does not exist, has more than `limit` bytes, or
    /// is not UTF-8.
    pub fn text(&self, path: &Path, limit: u64) -> Result<Option<String>> {
        if self.entry(path)?.is_none_or(|entry| entry.kind != FileKind::File) {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        let read = self.open_for_reading(path)?.take(limit + 1).read_to_end(&mut bytes);
        let read = read.map_err(ApplyError::io("read", path))?;
        let is_complete = u64::try_from(read).is_ok_and(|read| read <= limit);
        Ok(if is_complete { String::from_utf8(bytes).ok() } else { None })
    }

    fn open_for_reading(&self, path: &Path) -> Result<File> {
        let fail = ApplyError::errno("read", path);
        let Some(location) = self.open_parent(path)? else { return Err(fail(Errno::ENOENT)) };
        // O_NONBLOCK, since a FIFO may have replaced the file.
        let flags = OFlag::O_RDONLY | OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
        let fd = openat(&location.folder, location.name.as_os_str(), flags, Mode::empty());
        Ok(fd.map_err(fail)?.into())
    }
}

fn is_own_executable(file: &File) -> bool {
    let (Ok(file), Ok(own)) = (file.metadata(), std::fs::metadata("/proc/self/exe")) else {
        return false;
    };
    (file.dev(), file.ino()) == (own.dev(), own.ino())
}

impl OpenParent {
    pub fn entry(&self) -> Result<Option<Entry>> {
        match fstatat(&self.folder, self.name.as_os_str(), AtFlags::AT_SYMLINK_NOFOLLOW) {
            Ok(stat) => Ok(Some(Entry::new(&stat))),
            Err(Errno::ENOENT) => Ok(None),
            Err(errno) => Err(ApplyError::errno("read the metadata of", &self.path)(errno)),
        }
    }
}
