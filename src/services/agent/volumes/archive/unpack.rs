//! Applies an archive to a folder that no task uses. The archive may come from anywhere, so no link is followed.

use super::{BEGIN, END, REMOVAL, XATTR, XATTR_IN_BASE64, end_record};
use crate::volumes::at;
use crate::volumes::inode::{CAPABILITIES, is_kept_attribute};
use crate::volumes::room::Reserve;
use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use mesoform_streams::transfer::CHUNK_SIZE;
use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{Mode, UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;
use std::cell::RefCell;
use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Read, Write as _};
use std::os::unix::fs::{PermissionsExt as _, lchown, symlink};
use std::path::{Component, Path, PathBuf};
use tar::{Archive, Entry, EntryType};

/// Of the headers of one entry, which the crate `tar` keeps in memory.
const MAX_HEADER_BYTES: u64 = 8 << 20;
const SPACE_CHECK_BYTES: u64 = 16 << 20;
const DEFAULT_ACL: &str = "system.posix_acl_default";

/// Reads the archive, and checks it and the free space meanwhile.
struct Input<'a> {
    source: &'a mut dyn Read,
    root: File,
    state: &'a RefCell<InputState>,
    unchecked_bytes: u64,
}

struct InputState {
    checksum: crc32fast::Hasher,
    allowance: u64,
}

struct Attributes {
    owner: (u32, u32),
    /// `None` for a link.
    mode: Option<u32>,
    modified: TimeSpec,
    extended: Vec<(String, Vec<u8>)>,
}

struct Tree<'a> {
    root: &'a Path,
    /// They get their attributes last, since new entries would change or inherit these.
    folders: Vec<(PathBuf, Attributes)>,
    buffer: Vec<u8>,
}

/// Returns when `source` has ended, and all data is on the disk.
pub fn unpack(source: &mut dyn Read, root: &Path) -> io::Result<()> {
    let state = RefCell::new(InputState {
        checksum: crc32fast::Hasher::new(),
        allowance: MAX_HEADER_BYTES,
    });
    let mut archive =
        Archive::new(Input { source, root: File::open(root)?, state: &state, unchecked_bytes: 0 });
    let mut tree = Tree { root, folders: Vec::new(), buffer: vec![0; CHUNK_SIZE] };
    let (mut lacks_checksum, mut is_empty) = (false, true);
    for entry in archive.entries()? {
        let mut entry = entry
            .map_err(|error| io::Error::other(format!("cannot read the tar archive: {error}")))?;
        if entry.header().entry_type().is_pax_global_extensions() {
            let expected = end_record(&state.borrow().checksum);
            let text = io::read_to_string(&mut entry)?;
            lacks_checksum =
                text == BEGIN || text != expected && (lacks_checksum || text.starts_with(END));
            continue;
        }
        let name = entry.path()?.into_owned();
        state.borrow_mut().allowance = u64::MAX;
        tree.add(&mut entry, &name).map_err(at(&name))?;
        (state.borrow_mut().allowance, is_empty) = (MAX_HEADER_BYTES, false);
    }
    io::copy(source, &mut io::sink())?;
    if lacks_checksum || is_empty {
        return Err(io::Error::other(
            "the archive is damaged: its checksum is wrong, or it has no entries",
        ));
    }
    for (name, attributes) in tree.folders.iter().rev() {
        if let Some(path) = tree.resolve(name, false).ok().filter(|path| is_folder(path)) {
            attributes.apply(&path).map_err(at(name))?;
        }
    }
    Ok(nix::unistd::syncfs(File::open(root)?)?)
}

impl Read for Input<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let (length, mut state) = (self.source.read(buffer)?, self.state.borrow_mut());
        // The crate `tar` would take an end between two entries for the end of the archive.
        if length == 0 && !buffer.is_empty() {
            return Err(io::Error::other("the archive is incomplete"));
        }
        state.checksum.update(&buffer[..length]);
        state.allowance = state
            .allowance
            .checked_sub(length as u64)
            .ok_or_else(|| io::Error::other("a header is too large"))?;
        self.unchecked_bytes += length as u64;
        if self.unchecked_bytes > SPACE_CHECK_BYTES {
            self.unchecked_bytes = 0;
            Reserve::Minimum.check(&self.root, 0)?;
        }
        Ok(length)
    }
}

impl Tree<'_> {
    fn add(&mut self, entry: &mut Entry<'_, Input<'_>>, name: &Path) -> io::Result<()> {
        let kind = entry.header().entry_type();
        if !kind.is_dir() && name.file_name().is_none() {
            return Err(io::Error::other("the volume itself must stay a folder"));
        }
        if kind.as_byte() == REMOVAL {
            // Its folder may have been removed or replaced.
            return self.resolve(name, false).map_or(Ok(()), |path| remove(&path));
        }
        let (path, attributes) = (self.resolve(name, true)?, Attributes::of(entry)?);
        if !(kind.is_dir() && is_folder(&path)) {
            remove(&path)?;
        }
        let target = entry.link_name()?.unwrap_or_default().into_owned();
        match kind {
            EntryType::Directory => {
                fs::create_dir_all(&path)?;
                self.folders.push((name.to_owned(), attributes));
                let _ = rustix::fs::removexattr(&path, DEFAULT_ACL);
                return fs::set_permissions(path, Permissions::from_mode(0o700));
            }
            EntryType::Link => return fs::hard_link(self.resolve(&target, false)?, path),
            EntryType::Symlink => symlink(target, &path)?,
            EntryType::Fifo => nix::unistd::mkfifo(&path, Mode::S_IRUSR)?,
            EntryType::GNUSparse => drop(entry.unpack(&path)?),
            EntryType::Regular | EntryType::Continuous => {
                let mut file = File::create_new(&path)?;
                while let length @ 1.. = entry.read(&mut self.buffer)? {
                    file.write_all(&self.buffer[..length])?;
                }
            }
            _ => {
                return Err(io::Error::other(
                    "a volume takes only files, folders, links and pipes",
                ));
            }
        }
        attributes.apply(&path)
    }

    /// The path of `name`, if all its parents are folders in the volume.
    fn resolve(&self, name: &Path, creates_parents: bool) -> io::Result<PathBuf> {
        let mut path = self.root.to_owned();
        for part in name.components().filter(|part| *part != Component::CurDir) {
            if !matches!(part, Component::Normal(_)) {
                return Err(io::Error::other("the path leads out of the volume"));
            }
            if !is_folder(&path) {
                creates_parents.then_some(()).ok_or(ErrorKind::NotADirectory)?;
                fs::create_dir(&path)?;
                fs::set_permissions(&path, Permissions::from_mode(0o755))?;
            }
            path.push(part);
        }
        Ok(path)
    }
}

fn is_folder(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_dir())
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(_) if is_folder(path) => fs::remove_dir_all(path),
        result => result,
    }
}

impl Attributes {
    fn of(entry: &mut Entry<'_, Input<'_>>) -> io::Result<Self> {
        let (mut extended, mut nanos) = (Vec::new(), 0);
        for record in entry.pax_extensions()?.into_iter().flatten().flatten() {
            let (key, value) = (record.key().unwrap_or_default(), record.value_bytes());
            if key.starts_with("GNU.sparse.") {
                return Err(io::Error::other(
                    "sparse files need GNU's format; use `tar --format=gnu`",
                ));
            }
            if let ("mtime", Some((_, fraction))) =
                (key, record.value().ok().and_then(|it| it.split_once('.')))
            {
                nanos = format!("{fraction:0<9.9}").parse::<u32>().unwrap_or(0);
            }
            let decoded =
                key.strip_prefix(XATTR_IN_BASE64).zip(BASE64_STANDARD_NO_PAD.decode(value).ok());
            let found = key.strip_prefix(XATTR).map(|name| (name, value.to_vec())).or(decoded);
            extended.extend(
                found
                    .filter(|(name, _)| is_kept_attribute(name))
                    .map(|(name, value)| (name.to_owned(), value)),
            );
        }
        let (header, id) = (entry.header(), |id: u64| u32::try_from(id).map_err(io::Error::other));
        let mode = (!header.entry_type().is_symlink()).then_some(header.mode()? & 0o7777);
        Ok(Self {
            owner: (id(header.uid()?)?, id(header.gid()?)?),
            mode,
            modified: TimeSpec::new(header.mtime()?.try_into().unwrap_or(0), nanos.into()),
            extended,
        })
    }

    fn apply(&self, path: &Path) -> io::Result<()> {
        // The agent of a local cluster cannot give files away.
        let is_root = nix::unistd::geteuid().is_root();
        if is_root {
            lchown(path, Some(self.owner.0), Some(self.owner.1))?;
        }
        if let Some(mode) = self.mode {
            for (name, value) in
                self.extended.iter().filter(|(name, _)| is_root || name != CAPABILITIES)
            {
                rustix::fs::lsetxattr(path, name, value, rustix::fs::XattrFlags::empty())?;
            }
            fs::set_permissions(path, Permissions::from_mode(mode))?;
        }
        let time = self.modified;
        Ok(utimensat(AT_FDCWD, path, &time, &time, UtimensatFlags::NoFollowSymlink)?)
    }
}
