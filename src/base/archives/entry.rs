use std::io::Read;
use std::path::PathBuf;
use std::time::SystemTime;

/// A file, folder or link in an archive.
pub struct Entry<'a> {
    /// As in the archive: it may be absolute, or contain `..`.
    pub path: PathBuf,
    pub mode: u32,
    /// The user and the group. `None` in zip archives.
    pub owners: Option<[Owner; 2]>,
    /// `None` if the time is invalid.
    pub modified: Option<SystemTime>,
    pub kind: EntryKind<'a>,
}

pub enum EntryKind<'a> {
    File(&'a mut dyn Read),
    Folder,
    Symlink(PathBuf),
    /// The path of an earlier entry.
    HardLink(PathBuf),
    /// The name of the file type, such as `device`.
    Special(&'static str),
}

/// The user or group that owns an entry.
pub struct Owner {
    pub name: Option<String>,
    pub id: u64,
}
