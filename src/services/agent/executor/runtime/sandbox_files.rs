//! Changes the owner and the permissions of a task's files.
//!
//! The sandbox belongs to the task's user as soon as files are fetched. Another process of this user could then replace
//! a file or a folder with a symlink to a private key on the host, which the executor would chown
//! as root. So each file is opened with `openat` and `O_NOFOLLOW`, and changed through its file
//! descriptor.

use crate::path_handle::{path_handle, path_of};
use nix::fcntl::{AtFlags, OFlag, openat};
use nix::sys::stat::Mode;
use nix::unistd::{Gid, Uid, fchownat};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// Makes `uid` and `gid` the owner of the files that [`for_each_file`] finds.
pub fn change_owner(sandbox: &Path, with_subfolders: bool, uid: Uid, gid: Gid) -> io::Result<()> {
    // With an empty path, the call changes the opened file itself.
    let flags = AtFlags::AT_EMPTY_PATH | AtFlags::AT_SYMLINK_NOFOLLOW;
    for_each_file(sandbox, with_subfolders, &|file| {
        Ok(fchownat(file, "", Some(uid), Some(gid), flags)?)
    })
}

/// Gives a volume with its content to another user, as Kubernetes' `OnRootMismatch` does: only if the folder itself has
/// another owner. The folder is changed last, so that the next task completes an interrupted change. Root needs no
/// ownership, and its task may have chosen the owners.
pub fn change_owner_of_volume(volume: &Path, uid: Uid, gid: Gid) -> io::Result<()> {
    let folder = path_handle(volume)?;
    if uid.is_root() || folder.metadata()?.uid() == uid.as_raw() {
        return Ok(());
    }
    let flags = AtFlags::AT_EMPTY_PATH | AtFlags::AT_SYMLINK_NOFOLLOW;
    let change =
        |file: &File| -> io::Result<()> { Ok(fchownat(file, "", Some(uid), Some(gid), flags)?) };
    change_recursively(&folder, &change)?;
    change(&folder)
}

/// Calls `change` for the task's secrets, for the files and folders in the sandbox, and for the sandbox itself. The
/// content of subfolders is only included if `with_subfolders` is set. Ends at the first error.
pub fn for_each_file(
    sandbox: &Path,
    with_subfolders: bool,
    change: &dyn Fn(&File) -> io::Result<()>,
) -> io::Result<()> {
    // Only tasks with secrets have this folder.
    if let Ok(secrets) = path_handle(&sandbox.with_file_name("secrets")) {
        for (_, secret) in open_files_in(&secrets)? {
            change(&secret)?;
        }
    }
    let sandbox = path_handle(sandbox)?;
    for (name, file) in open_files_in(&sandbox)? {
        // The executor has created these files, and set their owner.
        if name == "stdout" || name == "stderr" {
            continue;
        }
        if with_subfolders {
            change_recursively(&file, change)?;
        }
        change(&file)?;
    }
    change(&sandbox)
}

/// Calls `change` for everything below `file`, if it is a folder. A folder is changed after its content, since
/// [`open_files_in`] needs the folder's original owner.
fn change_recursively(file: &File, change: &dyn Fn(&File) -> io::Result<()>) -> io::Result<()> {
    if file.metadata()?.is_dir() {
        for (_, file) in open_files_in(file)? {
            change_recursively(&file, change)?;
            change(&file)?;
        }
    }
    Ok(())
}

/// Opens the files and folders in `folder`, one after the other. Leaves out symbolic links, and hard links to files
/// that do not belong to the owner of `folder`: users can create links to files of others.
fn open_files_in(folder: &File) -> io::Result<impl Iterator<Item = (OsString, File)>> {
    let owner = folder.metadata()?.uid();
    let open = move |name: OsString| {
        let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        // Fails if the file was deleted in the meantime.
        let file = File::from(openat(folder, name.as_os_str(), flags, Mode::empty()).ok()?);
        let metadata = file.metadata().ok()?;
        let is_foreign = !metadata.is_dir() && metadata.nlink() > 1 && metadata.uid() != owner;
        (!metadata.is_symlink() && !is_foreign).then_some((name, file))
    };
    // Archives may contain folders that their owner cannot read. Without root, their content is left out.
    let entries = fs::read_dir(path_of(folder)).into_iter().flatten().flatten();
    Ok(entries.map(|entry| entry.file_name()).filter_map(open))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::RefCell;
    use std::os::unix::fs::{chown, symlink};

    #[test]
    fn links_that_replace_folders_are_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().canonicalize().unwrap();
        let (sandbox, keys) = (root.join("sandbox"), root.join("keys"));
        for folder in [&keys, &sandbox.join("a"), &sandbox.join("b")] {
            fs::create_dir_all(folder).unwrap();
            fs::write(folder.join("key"), "").unwrap();
        }
        let changed = RefCell::new(Vec::new());
        let change = |file: &File| -> io::Result<()> {
            if changed.borrow().is_empty() {
                for name in ["a", "b"] {
                    fs::rename(sandbox.join(name), root.join(name))?;
                    symlink(&keys, sandbox.join(name))?;
                }
            }
            changed.borrow_mut().push(fs::read_link(path_of(file))?);
            Ok(())
        };
        for_each_file(&sandbox, true, &change).unwrap();
        let changed = changed.into_inner();
        // The folder that was already open, its file, and the sandbox.
        assert_eq!(changed.len(), 3, "{changed:?}");
        assert!(!changed.iter().any(|path| path.starts_with(&keys)), "{changed:?}");
    }

    #[test]
    fn linked_files_of_other_users_keep_their_owner() {
        if !nix::unistd::geteuid().is_root() {
            // Only root can chown files to other users.
            return;
        }
        const TASK_USER: u32 = 65533;
        const CONTAINER_USER: u32 = 65534;
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        fs::create_dir_all(path("sandbox/app")).unwrap();
        for name in ["key", "sandbox/app/one"] {
            fs::write(path(name), "").unwrap();
        }
        for name in ["sandbox", "sandbox/app", "sandbox/app/one"] {
            chown(path(name), Some(TASK_USER), None).unwrap();
        }
        fs::hard_link(path("sandbox/app/one"), path("sandbox/app/two")).unwrap();
        for folder in ["sandbox", "sandbox/app"] {
            fs::hard_link(path("key"), path(folder).join("hard")).unwrap();
            symlink(path("key"), path(folder).join("symbolic")).unwrap();
        }
        let owner = |name: &str| path(name).metadata().unwrap().uid();
        let change = |with_subfolders| {
            let (uid, gid) = (Uid::from_raw(CONTAINER_USER), Gid::from_raw(CONTAINER_USER));
            change_owner(&path("sandbox"), with_subfolders, uid, gid).unwrap();
        };
        change(false);
        let owners = ["key", "sandbox", "sandbox/app", "sandbox/app/one"].map(owner);
        assert_eq!(owners, [0, CONTAINER_USER, CONTAINER_USER, TASK_USER]);
        chown(path("sandbox/app"), Some(TASK_USER), None).unwrap();
        change(true);
        let owners = ["key", "sandbox/app", "sandbox/app/one", "sandbox/app/two"].map(owner);
        assert_eq!(owners, [0, CONTAINER_USER, CONTAINER_USER, CONTAINER_USER]);
    }
}
