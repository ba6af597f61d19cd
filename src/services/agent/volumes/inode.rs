//! What an archive keeps of a file, apart from its name and its content.

use crate::path_handle::path_of;
use nix::errno::Errno;
use nix::unistd::{Whence, lseek};
use std::ffi::OsString;
use std::fs::{File, Metadata};
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The rest of a file with more holes counts as data.
const MAX_EXTENTS: usize = 100_000;
/// Linux's limit for the value of an extended attribute, and for the list of their names.
const MAX_ATTRIBUTE_BYTES: usize = 64 << 10;
pub const CAPABILITIES: &str = "security.capability";

/// The numbers of a device and of an inode.
pub type InodeId = (u64, u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    File,
    Folder,
    Link,
    Pipe,
}

/// The result of `stat`. It is much smaller than [`Metadata`], since a volume may have millions of files.
#[derive(Debug, Clone, Copy)]
pub struct Status {
    pub id: InodeId,
    pub kind: Kind,
    pub permissions: u32,
    pub user: u32,
    pub group: u32,
    pub size: u64,
    pub has_other_names: bool,
    has_holes: bool,
    /// Seconds and nanoseconds since 1970.
    pub modified: (i64, u32),
    pub changed: (i64, u32),
}

pub struct Inode {
    pub status: Status,
    /// Empty unless this is a link.
    pub link_target: OsString,
    pub attributes: Vec<(String, Vec<u8>)>,
    /// The parts of a file that are no holes. The last one reaches its end, and may be empty.
    pub extents: Vec<Range<u64>>,
}

impl Status {
    /// `None` for sockets and devices, which have no content.
    pub fn of(metadata: &Metadata) -> Option<Self> {
        let kind = match metadata.mode() & libc::S_IFMT {
            libc::S_IFREG => Kind::File,
            libc::S_IFDIR => Kind::Folder,
            libc::S_IFLNK => Kind::Link,
            libc::S_IFIFO => Kind::Pipe,
            _ => return None,
        };
        Some(Self {
            id: (metadata.dev(), metadata.ino()),
            kind,
            permissions: metadata.mode() & 0o7777,
            user: metadata.uid(),
            group: metadata.gid(),
            size: metadata.len(),
            has_other_names: kind == Kind::File && metadata.nlink() > 1,
            has_holes: metadata.blocks() * 512 < metadata.len(),
            modified: (metadata.mtime(), metadata.mtime_nsec() as u32),
            changed: (metadata.ctime(), metadata.ctime_nsec() as u32),
        })
    }

    /// Whether both are of the same inode, and show no change. A write through a mapping may show none.
    pub fn matches(&self, other: &Self) -> bool {
        (self.id, self.size, self.changed) == (other.id, other.size, other.changed)
    }

    /// Whether each change after the time `now`, in seconds, gives the inode a new time. File systems round their times.
    pub fn is_settled(&self, now: i64) -> bool {
        self.changed.0 < now - 1
    }
}

impl Inode {
    /// For a regular file, also returns the open file.
    pub fn read(handle: &File, status: Status) -> io::Result<(Self, Option<File>)> {
        let (path, mut link_target) = (path_of(handle), OsString::new());
        let mut attributes = Vec::new();
        if status.kind == Kind::Link {
            link_target = nix::fcntl::readlinkat(handle, "")?;
        } else {
            attributes = extended_attributes(&path);
        }
        let file = (status.kind == Kind::File).then(|| File::open(&path)).transpose()?;
        let extents = file.as_ref().map(|file| extents(file, &status)).unwrap_or_default();
        Ok((Self { status, link_target, attributes, extents }, file))
    }
}

/// Labels of SELinux and the like belong to the host.
pub fn is_kept_attribute(name: &str) -> bool {
    name == CAPABILITIES || name.starts_with("user.") || name.starts_with("system.posix_acl_")
}

fn extended_attributes(path: &Path) -> Vec<(String, Vec<u8>)> {
    // Most files have none, and need no large buffer.
    if rustix::fs::listxattr(path, &mut [0u8; 1][..]) == Ok(0) {
        return Vec::new();
    }
    let mut buffer = vec![0u8; MAX_ATTRIBUTE_BYTES];
    let length = rustix::fs::listxattr(path, &mut buffer[..]).unwrap_or(0);
    let names = String::from_utf8_lossy(&buffer[..length]).into_owned();
    let kept =
        names.split('\0').filter(|name| is_kept_attribute(name) && !name.contains(['=', '\n']));
    let read = |name: &str| {
        let length = rustix::fs::getxattr(path, name, &mut buffer[..]).ok()?;
        Some((name.to_owned(), buffer[..length].to_vec()))
    };
    kept.filter_map(read).collect()
}

fn extents(file: &File, status: &Status) -> Vec<Range<u64>> {
    let (size, mut extents, mut offset) = (status.size, Vec::with_capacity(1), 0);
    let seek = |offset: u64, whence| lseek(file, offset as i64, whence).map(|found| found as u64);
    while status.has_holes && offset < size && extents.len() < MAX_EXTENTS {
        match seek(offset, Whence::SeekData)
            .and_then(|start| Ok((start, seek(start, Whence::SeekHole)?)))
        {
            Ok((start, end)) if start < size => {
                offset = end.next_multiple_of(512).min(size);
                extents.push(start - start % 512..offset);
            }
            Ok(_) | Err(Errno::ENXIO) => offset = size,
            Err(_) => break,
        }
    }
    extents.push(offset..size);
    extents
}
