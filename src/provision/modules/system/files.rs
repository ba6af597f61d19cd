//! Reads files and their metadata. In check mode, predicted changes take precedence over the disk.

use super::{System, accounts};
use crate::ModuleError;
use crate::error::Result;
use mesoform_apply::{ApplyError, RootFs};
use mesoform_value::text::from_bytes;
use nix::errno::Errno;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Size limit for files whose content a module reads.
const MAX_FILE: u64 = 1024 * 1024 * 1024;
/// Maximum length of a symlink chain, as in the kernel.
const MAX_LINKS: usize = 40;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileKind {
    File,
    Folder,
    /// A symbolic link with its target.
    Link(PathBuf),
    /// A device, socket or pipe.
    Other,
}

/// A file's metadata. In check mode, it may include the changes that earlier tasks would have made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileState {
    pub kind: FileKind,
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    pub size: u64,
    /// Whether this state is only a prediction of check mode: an earlier task would have created or
    /// rewritten the file.
    pub is_predicted: bool,
}

/// The path of a symlink, and the id of its owner.
type OwnedLink = (PathBuf, u32);

fn too_many_links(path: &Path) -> ModuleError {
    ModuleError::new(format!("too many levels of symbolic links: {}", path.display()))
}

impl System {
    /// The file at a path. Does not follow symlinks.
    ///
    /// # Errors
    /// The folder cannot be read.
    pub fn lstat(&self, path: &Path) -> Result<Option<FileState>> {
        if let Some(predicted) = self.predicted.lstat(path) {
            return Ok(predicted.cloned());
        }
        match fs::symlink_metadata(path) {
            Ok(found) => {
                file_state(path, &found).map(Some).map_err(ModuleError::io("cannot read", path))
            }
            Err(error) if is_missing(&error) => Ok(None),
            Err(error) => Err(ModuleError::io("cannot stat", path)(error)),
        }
    }

    /// The file at a path. Follows symlinks. Returns `None` for a missing file or a symlink loop.
    ///
    /// # Errors
    /// As [`Self::lstat`].
    pub fn stat(&self, path: &Path) -> Result<Option<FileState>> {
        match self.target(path)? {
            Some(target) => self.lstat(&target),
            None => Ok(None),
        }
    }

    /// Resolves symlinks in the last component of a path, but not in its parent folders.
    ///
    /// # Errors
    /// The symlinks form a loop, or one belongs neither to root nor to the owner of the target.
    pub fn real_path(&self, path: &Path) -> Result<PathBuf> {
        let (target, links) = self.follow(path)?.ok_or_else(|| too_many_links(path))?;
        // A missing target would be created in its folder.
        let existing = target.ancestors().find_map(|it| self.stat(it).ok().flatten());
        let is_foreign = |(_, owner): &(PathBuf, u32)| {
            existing.as_ref().is_some_and(|it| !RootFs::may_follow(*owner, it.uid))
        };
        match links.into_iter().find(is_foreign) {
            Some((link, _)) => Err(ApplyError::ForeignLink { path: path.to_owned(), link }.into()),
            None => Ok(target),
        }
    }

    /// As [`Self::real_path`], for a file that is only read: it follows the links of all users.
    ///
    /// # Errors
    /// The symlinks form a loop.
    pub fn real_path_for_reading(&self, path: &Path) -> Result<PathBuf> {
        self.target(path)?.ok_or_else(|| too_many_links(path))
    }

    /// `None` if the symlinks form a loop.
    fn target(&self, path: &Path) -> Result<Option<PathBuf>> {
        Ok(self.follow(path)?.map(|(target, _)| target))
    }

    /// As [`Self::target`], with the links on the way.
    fn follow(&self, path: &Path) -> Result<Option<(PathBuf, Vec<OwnedLink>)>> {
        let (mut path, mut links) = (path.to_owned(), Vec::new());
        for _ in 0..MAX_LINKS {
            match self.lstat(&path)? {
                Some(FileState { kind: FileKind::Link(target), uid, .. }) => {
                    links.push((path.clone(), uid));
                    let folder = path.parent().unwrap_or(Path::new("/"));
                    // The kernel resolves `..` from the canonical folder, which differs from
                    // `folder` if a parent is a symlink, such as `/lib`.
                    let real_folder = target.starts_with("..").then(|| fs::canonicalize(folder));
                    let folder = real_folder.and_then(io::Result::ok).unwrap_or(folder.to_owned());
                    path = super::absolute(&folder.join(target));
                }
                _ => return Ok(Some((path, links))),
            }
        }
        Ok(None)
    }

    /// The content of a file. `None` if it does not exist.
    ///
    /// # Errors
    /// The path is not a regular file, or the file is too large or cannot be read.
    pub fn read(&self, path: &Path) -> Result<Option<Vec<u8>>> {
        let Some(target) = self.target(path)? else { return Ok(None) };
        let path = target.as_path();
        if let Some(content) = self.predicted.content(path) {
            return Ok(content);
        }
        let fail = ModuleError::io("cannot read", path);
        let file = match fs::metadata(path) {
            Ok(found) if found.is_file() => fs::File::open(path),
            Ok(_) => Err(io::Error::other("it is not a regular file")),
            Err(error) if is_missing(&error) => return Ok(None),
            Err(error) => Err(error),
        };
        let mut bytes = Vec::new();
        match file.and_then(|file| file.take(MAX_FILE + 1).read_to_end(&mut bytes)) {
            Ok(read) if read as u64 > MAX_FILE => {
                Err(fail(io::Error::other("it is larger than 1 GiB")))
            }
            Ok(_) => Ok(Some(bytes)),
            Err(error) => Err(fail(error)),
        }
    }

    /// The text of a file that a module edits, and writes with `to_bytes`. `None` if it does not exist.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn read_text(&self, path: &Path) -> Result<Option<String>> {
        Ok(self.read(path)?.map(|bytes| from_bytes(&bytes).into_owned()))
    }

    /// The names in a folder, sorted. Those that are not UTF-8 are omitted.
    ///
    /// # Errors
    /// The folder cannot be read.
    pub fn names(&self, folder: &Path) -> Result<Vec<String>> {
        let paths = self.paths(folder)?;
        let names = paths.iter().filter_map(|path| path.file_name()?.to_str().map(str::to_owned));
        Ok(names.collect())
    }

    /// The paths of everything in a folder, sorted.
    ///
    /// # Errors
    /// The folder cannot be read.
    pub fn paths(&self, folder: &Path) -> Result<Vec<PathBuf>> {
        let found: io::Result<BTreeSet<PathBuf>> = fs::read_dir(folder)
            .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let mut paths = match found {
            Ok(paths) => paths,
            // Check mode: an earlier task would have created the folder.
            Err(_) if self.predicted.lstat(folder).flatten().is_some() => BTreeSet::new(),
            Err(error) => return Err(ModuleError::io("cannot read", folder)(error)),
        };
        // `Some(None)` means that an earlier task would have removed the file.
        paths.retain(|path| self.predicted.lstat(path) != Some(None));
        paths.extend(self.predicted.paths(folder).cloned());
        Ok(paths.into_iter().collect())
    }

    /// The fields that Ansible adds to all results about a file, such as `owner` and `mode`.
    pub fn result_fields(&self, path: &Path) -> Map<String, Value> {
        let mut fields = Map::new();
        let Ok(Some(file)) = self.lstat(path) else {
            fields.insert("state".into(), "absent".into());
            return fields;
        };
        let state = match &file.kind {
            FileKind::File if has_hard_links(path) => "hard",
            FileKind::File | FileKind::Other => "file",
            FileKind::Folder => "directory",
            FileKind::Link(_) => "link",
        };
        let name = |known: Option<String>, number: u32| known.unwrap_or_else(|| number.to_string());
        for (key, value) in [
            ("uid", json!(file.uid)),
            ("gid", json!(file.gid)),
            ("owner", json!(name(accounts::user_name(file.uid), file.uid))),
            ("group", json!(name(accounts::group_name(file.gid), file.gid))),
            ("mode", json!(format!("0{:03o}", file.mode))),
            ("state", json!(state)),
            ("size", json!(file.size)),
        ] {
            fields.insert(key.into(), value);
        }
        fields
    }
}

fn file_state(path: &Path, found: &Metadata) -> io::Result<FileState> {
    let kind = match found.file_type() {
        kind if kind.is_file() => FileKind::File,
        kind if kind.is_dir() => FileKind::Folder,
        kind if kind.is_symlink() => FileKind::Link(fs::read_link(path)?),
        _ => FileKind::Other,
    };
    let (mode, uid, gid) = (found.mode() & 0o7777, found.uid(), found.gid());
    Ok(FileState { kind, mode, uid, gid, size: found.size(), is_predicted: false })
}

/// The device and inode of a file. They are the same for all of its hard links.
pub fn file_id(found: &Metadata) -> (u64, u64) {
    (found.dev(), found.ino())
}

fn has_hard_links(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|found| found.nlink() > 1)
}

/// Whether the error means that there is no such file. A symlink loop counts as missing.
fn is_missing(error: &io::Error) -> bool {
    let errno = error.raw_os_error().map(Errno::from_raw);
    matches!(errno, Some(Errno::ENOENT | Errno::ENOTDIR | Errno::ELOOP))
}
