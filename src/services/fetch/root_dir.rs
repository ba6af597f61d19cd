//! Creates files below a folder, without following symbolic links or `..` out of it.

use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag, openat};
use nix::sys::stat::{Mode, fchmod, fstatat, mkdirat};
use nix::unistd::{UnlinkatFlags, linkat, symlinkat, unlinkat};
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

/// Maximum length of a path, in bytes: PATH_MAX of Linux.
const MAX_PATH: usize = 4096;
const DIR_FLAGS: OFlag =
    OFlag::O_RDONLY.union(OFlag::O_DIRECTORY).union(OFlag::O_NOFOLLOW).union(OFlag::O_CLOEXEC);

/// A path below a [`RootDir`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RelativePath {
    parents: Vec<OsString>,
    name: OsString,
}

/// The reason why a path is not a [`RelativePath`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InvalidPath {
    /// The path is the root folder itself.
    IsRoot,
    /// The path contains `..` or a zero byte, or is too long.
    Outside,
}

impl RelativePath {
    /// Ignores leading slashes and `.` components, like tar.
    pub fn parse(path: &[u8]) -> Result<Self, InvalidPath> {
        if path.len() > MAX_PATH || path.contains(&0) {
            return Err(InvalidPath::Outside);
        }
        let parts = path.split(|byte| *byte == b'/').filter(|part| !matches!(*part, b"" | b"."));
        let mut parents: Vec<OsString> = parts.map(|part| OsStr::from_bytes(part).into()).collect();
        if parents.iter().any(|part| part == "..") {
            return Err(InvalidPath::Outside);
        }
        let name = parents.pop().ok_or(InvalidPath::IsRoot)?;
        Ok(Self { parents, name })
    }

    /// The first component of the path.
    pub fn top(&self) -> &OsStr {
        self.parents.first().unwrap_or(&self.name)
    }
}

/// An open folder below which files are created. Symbolic links below it are not followed.
#[derive(Debug)]
pub struct RootDir {
    root: OwnedFd,
    /// The last folder that was opened, cached since archives usually list the files of a folder
    /// consecutively.
    recent: Option<(Vec<OsString>, OwnedFd)>,
}

impl RootDir {
    pub fn open(path: &Path) -> io::Result<Self> {
        let root = nix::fcntl::open(path, DIR_FLAGS, Mode::empty())?;
        Ok(Self { root, recent: None })
    }

    pub fn root(&self) -> &OwnedFd {
        &self.root
    }

    /// Whether the folder directly contains `name`.
    pub fn has(&self, name: &OsStr) -> bool {
        fstatat(&self.root, name, AtFlags::AT_SYMLINK_NOFOLLOW).is_ok()
    }

    /// Removes `name` from the folder, recursively.
    pub fn remove(&mut self, name: &OsStr) -> io::Result<()> {
        self.recent = None;
        match unlinkat(&self.root, name, UnlinkatFlags::NoRemoveDir) {
            Err(Errno::EISDIR) => {
                let root = Path::new("/proc/self/fd").join(self.root.as_raw_fd().to_string());
                std::fs::remove_dir_all(root.join(name))
            }
            removed => Ok(removed?),
        }
    }

    /// Creates a file for reading and writing, and missing parent folders. Replaces an existing
    /// file.
    pub fn create_file(&mut self, path: &RelativePath, mode: u32) -> io::Result<File> {
        let flags =
            OFlag::O_RDWR | OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let folder = self.open_dir(&path.parents, Missing::Create)?;
        let name = path.name.as_os_str();
        let file = replace(folder, name, || openat(folder, name, flags, Mode::S_IRWXU))?;
        fchmod(&file, permissions(mode))?;
        Ok(file.into())
    }

    /// Creates a folder unless it exists.
    pub fn create_folder(&mut self, path: &RelativePath) -> io::Result<()> {
        let names: Vec<OsString> = path.parents.iter().chain([&path.name]).cloned().collect();
        self.open_dir(&names, Missing::Create).map(drop)
    }

    /// Sets the permissions of an existing folder.
    pub fn set_mode(&mut self, path: &RelativePath, mode: u32) -> io::Result<()> {
        let folder = self.open_dir(&path.parents, Missing::Fail)?;
        let folder = openat(folder, path.name.as_os_str(), DIR_FLAGS, Mode::empty())?;
        Ok(fchmod(&folder, permissions(mode))?)
    }

    /// Creates a symbolic link, which may have any target: only the task follows it, with its own
    /// permissions.
    pub fn symlink(&mut self, path: &RelativePath, target: &OsStr) -> io::Result<()> {
        let folder = self.open_dir(&path.parents, Missing::Create)?;
        let name = path.name.as_os_str();
        Ok(replace(folder, name, || symlinkat(target, folder, name))?)
    }

    /// Creates a hard link to the file `target`, which is also below this folder.
    pub fn hard_link(&mut self, path: &RelativePath, target: &RelativePath) -> io::Result<()> {
        if path == target {
            return Ok(());
        }
        let from = self.open_dir(&target.parents, Missing::Fail)?.try_clone()?;
        let folder = self.open_dir(&path.parents, Missing::Create)?;
        let (old, name) = (target.name.as_os_str(), path.name.as_os_str());
        // Without AT_SYMLINK_FOLLOW, a hard link to a symbolic link does not follow it.
        Ok(replace(folder, name, || linkat(&from, old, folder, name, AtFlags::empty()))?)
    }

    /// Opens the folder with this path.
    fn open_dir(&mut self, names: &[OsString], missing: Missing) -> io::Result<&OwnedFd> {
        if names.is_empty() {
            return Ok(&self.root);
        }
        let recent = self.recent.take().filter(|(path, _)| path == names);
        let dir = match recent {
            Some(recent) => recent,
            None => {
                let mut folder = self.root.try_clone()?;
                for name in names {
                    folder = open_child(&folder, name, missing)
                        .map_err(|errno| open_error(errno, name))?;
                }
                (names.to_vec(), folder)
            }
        };
        Ok(&self.recent.insert(dir).1)
    }
}

/// What to do if a folder does not exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Missing {
    Create,
    Fail,
}

fn open_child(folder: &OwnedFd, name: &OsStr, missing: Missing) -> nix::Result<OwnedFd> {
    match openat(folder, name, DIR_FLAGS, Mode::empty()) {
        Err(Errno::ENOENT) if missing == Missing::Create => {}
        opened => return opened,
    }
    mkdirat(folder, name, Mode::S_IRWXU)?;
    let created = openat(folder, name, DIR_FLAGS, Mode::empty())?;
    // Set the mode explicitly, so that it does not depend on the umask.
    fchmod(&created, permissions(0o755))?;
    Ok(created)
}

fn open_error(errno: Errno, name: &OsStr) -> io::Error {
    match errno {
        Errno::ENOTDIR | Errno::ELOOP => io::Error::new(
            io::ErrorKind::NotADirectory,
            format!("{} exists, and is a link or a file, not a folder", name.display()),
        ),
        _ => errno.into(),
    }
}

/// Calls `create`. If the name exists, unlinks it and tries again.
fn replace<T>(
    folder: &OwnedFd,
    name: &OsStr,
    create: impl Fn() -> nix::Result<T>,
) -> nix::Result<T> {
    match create() {
        Err(Errno::EEXIST) => {
            unlinkat(folder, name, UnlinkatFlags::NoRemoveDir)?;
            create()
        }
        created => created,
    }
}

/// Clears the setuid, setgid and sticky bits.
fn permissions(mode: u32) -> Mode {
    Mode::from_bits_truncate(mode & 0o777)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::io::Write as _;
    use std::os::unix::fs::PermissionsExt as _;

    fn relative(path: &str) -> RelativePath {
        RelativePath::parse(path.as_bytes()).unwrap()
    }

    #[test]
    fn files_and_links_are_created_and_replaced_in_the_root() {
        let dir = tempfile::tempdir().unwrap();
        let mut folder = RootDir::open(dir.path()).unwrap();
        folder.create_file(&relative("/a/./b/run"), 0o4755).unwrap().write_all(b"1").unwrap();
        folder.create_file(&relative("a/b/run"), 0o4755).unwrap().write_all(b"2").unwrap();
        folder.hard_link(&relative("a/same"), &relative("a/b/run")).unwrap();
        folder.symlink(&relative("a/link"), OsStr::new("b/run")).unwrap();
        folder.hard_link(&relative("a/same"), &relative("a/same")).unwrap();
        let read = |name: &str| std::fs::read_to_string(dir.path().join(name)).unwrap();
        assert_eq!([read("a/b/run"), read("a/same"), read("a/link")], ["2", "2", "2"]);
        let mode = dir.path().join("a/b/run").metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o7777, 0o755, "no setuid");
        let mode = dir.path().join("a").metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o7777, 0o755, "the mode does not depend on the umask");
    }

    #[test]
    fn links_are_not_followed() {
        let outside = tempfile::tempdir().unwrap();
        std::fs::write(outside.path().join("file"), "mine").unwrap();
        let dir = tempfile::tempdir().unwrap();
        let mut folder = RootDir::open(dir.path()).unwrap();
        folder.symlink(&relative("out"), outside.path().as_os_str()).unwrap();
        folder.symlink(&relative("file"), outside.path().join("file").as_os_str()).unwrap();
        let error = folder.create_file(&relative("out/new"), 0o644).unwrap_err();
        assert!(error.to_string().starts_with("out exists, and is a link"), "{error}");
        folder.create_folder(&relative("out/new")).unwrap_err();
        folder.hard_link(&relative("in"), &relative("out/file")).unwrap_err();
        folder.set_mode(&relative("out"), 0o777).unwrap_err();
        folder.create_file(&relative("file"), 0o644).unwrap().write_all(b"new").unwrap();
        assert_eq!(std::fs::read(outside.path().join("file")).unwrap(), b"mine");
        assert_eq!(std::fs::read(dir.path().join("file")).unwrap(), b"new");
        assert_eq!(std::fs::read_dir(outside.path()).unwrap().count(), 1);
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

        #[test]
        fn no_path_leaves_the_root(path in "[./a\0]{0,16}") {
            let Ok(relative) = RelativePath::parse(path.as_bytes()) else { return Ok(()) };
            for part in relative.parents.iter().chain([&relative.name]) {
                prop_assert!(part != ".." && part != "." && !part.is_empty());
                prop_assert!(!part.as_bytes().contains(&b'/'));
            }
        }

        #[test]
        fn everything_created_is_inside_the_root(
            steps in prop::collection::vec((0..4_u8, "(\\.\\./|/|a/|b/|c/){0,3}[abc]", "(\\.\\./|/|a/|b/){0,3}[abc]"), 1..20)
        ) {
            let outer = tempfile::tempdir().unwrap();
            let inner = outer.path().join("inner");
            std::fs::create_dir(&inner).unwrap();
            std::fs::write(outer.path().join("a"), "mine").unwrap();
            let mut folder = RootDir::open(&inner).unwrap();
            for (kind, path, target) in steps {
                let Ok(path) = RelativePath::parse(path.as_bytes()) else { continue };
                // Each of these may fail: the test only checks that nothing outside the root has changed.
                let _ = match kind {
                    0 => folder.create_file(&path, 0o644).and_then(|mut file| file.write_all(b"x")),
                    1 => folder.create_folder(&path),
                    2 => folder.symlink(&path, OsStr::new(&target)),
                    _ => match RelativePath::parse(target.as_bytes()) {
                        Ok(target) => folder.hard_link(&path, &target),
                        Err(_) => Ok(()),
                    },
                };
            }
            prop_assert_eq!(std::fs::read_dir(outer.path()).unwrap().count(), 2);
            prop_assert_eq!(std::fs::read(outer.path().join("a")).unwrap(), b"mine");
        }
    }
}
