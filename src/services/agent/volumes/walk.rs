//! Visits the files of a folder that a task may change meanwhile. The agent is root, so each file is opened through the
//! descriptor of its folder, and no link is followed.

use super::at;
use super::inode::{Inode, Kind, Status};
use crate::path_handle::path_of;
use nix::fcntl::OFlag;
use nix::sys::stat::Mode;
use std::fs::{self, DirEntry, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

const HANDLE: OFlag = OFlag::O_PATH.union(OFlag::O_NOFOLLOW).union(OFlag::O_CLOEXEC);
/// Each level keeps two descriptors open.
const MAX_DEPTH: usize = 200;

pub struct Entry<'a> {
    /// It begins with `.`.
    pub name: &'a Path,
    pub status: Status,
    place: Place<'a>,
}

/// Most files are unchanged in a later pass, so they are opened only on request.
enum Place<'a> {
    OpenFolder(&'a File),
    InFolder(&'a DirEntry),
}

type Visit<'a> = &'a mut dyn FnMut(&Entry<'_>) -> io::Result<()>;

/// A folder comes before its content. Sockets and devices are left out.
pub fn walk(root: &Path, visit: Visit<'_>) -> io::Result<()> {
    let handle = nix::fcntl::open(root, HANDLE | OFlag::O_DIRECTORY, Mode::empty());
    walk_folder(&handle.map_err(io::Error::from).map_err(at(root))?.into(), Path::new("."), visit)
}

fn walk_folder(handle: &File, name: &Path, visit: Visit<'_>) -> io::Result<()> {
    let status = Status::of(&handle.metadata().map_err(at(name))?);
    let Some(status) = status.filter(|status| status.kind == Kind::Folder) else { return Ok(()) };
    if name.components().count() > MAX_DEPTH {
        return Err(at(name)(io::Error::other(format!("more than {MAX_DEPTH} levels of folders"))));
    }
    visit(&Entry { name, status, place: Place::OpenFolder(handle) }).map_err(at(name))?;
    for child in fs::read_dir(path_of(handle)).map_err(at(name))? {
        let Some(child) = unless_removed(child).map_err(at(name))? else { continue };
        let name = &name.join(child.file_name());
        let metadata = unless_removed(child.metadata()).map_err(at(name))?;
        let Some(status) = metadata.as_ref().and_then(Status::of) else { continue };
        if status.kind != Kind::Folder {
            visit(&Entry { name, status, place: Place::InFolder(&child) }).map_err(at(name))?;
        } else if let Some(handle) = open(&child).map_err(at(name))? {
            walk_folder(&handle, name, visit)?;
        }
    }
    Ok(())
}

impl Entry<'_> {
    /// As [`Inode::read`]. The name may belong to another inode by now. `None` if it is gone, or is of another kind.
    pub fn read(&self) -> io::Result<Option<(Inode, Option<File>)>> {
        let child = match self.place {
            Place::OpenFolder(handle) => return Inode::read(handle, self.status).map(Some),
            Place::InFolder(child) => child,
        };
        let Some(handle) = open(child)? else { return Ok(None) };
        let status = Status::of(&handle.metadata()?).filter(|new| new.kind == self.status.kind);
        status.map(|status| Inode::read(&handle, status)).transpose()
    }
}

/// Fills `buffer`. It gets zeros where the file has shrunk since its size was read.
pub fn read_at(file: &File, mut buffer: &mut [u8], mut offset: u64) -> io::Result<()> {
    while !buffer.is_empty() {
        let length = file.read_at(buffer, offset)?;
        if length == 0 {
            buffer.fill(0);
            break;
        }
        (buffer, offset) = (&mut buffer[length..], offset + length as u64);
    }
    Ok(())
}

fn open(child: &DirEntry) -> io::Result<Option<File>> {
    let handle = nix::fcntl::open(&child.path(), HANDLE, Mode::empty());
    unless_removed(handle.map(File::from).map_err(io::Error::from))
}

fn unless_removed<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
