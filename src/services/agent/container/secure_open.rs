//! Opens and creates the sources and targets of volumes, and opens other files in the sandbox. A task may concurrently
//! replace a writable folder with a symlink, for example to the cluster's keys. To avoid this race, each path is
//! checked after it is opened.

use super::paths::resolve;
use super::{HostPathPolicy, Mount, Source};
use crate::path_handle::{path_handle, path_of};
use mesoform_files::normalize;
use mesoform_mesos::DockerVolume;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

/// Opens a file in the sandbox for reading. `real_sandbox` is the sandbox's canonical path. Returns `None` if the file
/// is missing, is not a regular file, resolves to outside the sandbox, or is a hard link to another user's file.
/// # Errors
/// The file cannot be read.
pub fn open_existing_file(path: &Path, real_sandbox: &Path) -> io::Result<Option<File>> {
    let Ok(handle) = path_handle(path) else { return Ok(None) };
    let is_inside = fs::read_link(path_of(&handle))?.starts_with(real_sandbox);
    let metadata = handle.metadata()?;
    let has_sandbox_owner = metadata.uid() == real_sandbox.metadata()?.uid();
    if !(is_inside && has_sandbox_owner && metadata.is_file()) {
        return Ok(None);
    }
    File::open(path_of(&handle)).map(Some)
}

/// Opens the source of a volume. `real_sandbox` is the sandbox's canonical path.
/// # Errors
/// The source must not be mounted, or cannot be opened. The message is for users.
pub fn open_source(
    volume: &Mount,
    real_sandbox: &Path,
    host_paths: &HostPathPolicy,
) -> Result<File, String> {
    let path = match &volume.source {
        Source::Host(path) | Source::File(path) | Source::Sandbox(path) => path.clone(),
        Source::Managed(folder) => folder.resolve()?,
        Source::Volume(name) | Source::External(DockerVolume { name, .. }) => {
            return Err(format!("{name}: only a container engine can mount this volume"));
        }
    };
    let failed = |error: io::Error| format!("{}: cannot be mounted: {error}", path.display());
    let handle = path_handle(&path).map_err(failed)?;
    let real_path = fs::read_link(path_of(&handle)).map_err(failed)?;
    match &volume.source {
        Source::Host(_) => host_paths.check(&real_path, volume.read_only)?,
        Source::Sandbox(_) => check_in_sandbox(&real_path, real_sandbox).map_err(failed)?,
        Source::Managed(folder) => {
            let real_root = folder.root.canonicalize().map_err(failed)?;
            check_in_sandbox(&real_path, &real_root).map_err(failed)?;
        }
        Source::File(_) | Source::Volume(_) | Source::External(_) => {}
    }
    Ok(handle)
}

/// Creates a folder in the sandbox if it is missing, and returns its canonical path. Symlinks, for example from
/// extracted archives, must not point outside the sandbox.
/// # Errors
/// The folder cannot be created, or is outside of the sandbox. The error is a message for
/// users.
pub fn create_folder_in(sandbox: &Path, path: &Path) -> Result<PathBuf, String> {
    let relative = normalize(path);
    let requested_path = sandbox.join(relative.strip_prefix("/").unwrap_or(&relative));
    let failed = |e: io::Error| format!("{}: cannot be created: {e}", requested_path.display());
    let real_sandbox = sandbox.canonicalize().map_err(failed)?;
    let real_path = resolve(&requested_path);
    let Ok(relative) = real_path.strip_prefix(&real_sandbox) else {
        return Err(format!("{}: leads out of the sandbox", requested_path.display()));
    };
    if !real_path.exists() {
        let is_folder = true;
        open_in_sandbox(relative, &real_sandbox, is_folder).map_err(failed)?;
    }
    Ok(real_path)
}

/// Opens a folder or file in the sandbox, and creates it if it is missing. Each path component is opened and checked
/// before its child is created. A new folder gets the owner of its parent, so that the task can write to it.
/// # Errors
/// The path cannot be opened or created, or is outside of the sandbox.
pub fn open_in_sandbox(path: &Path, real_sandbox: &Path, is_folder: bool) -> io::Result<File> {
    let mut handle = path_handle(real_sandbox)?;
    let mut names = path.components().peekable();
    while let Some(name) = names.next() {
        let next = path_of(&handle).join(name);
        let created = if is_folder || names.peek().is_some() {
            create_folder(&next, &handle)
        } else {
            File::create_new(&next).map(drop)
        };
        match created {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => handle = path_handle(&next)?,
        }
        check_in_sandbox(&fs::read_link(path_of(&handle))?, real_sandbox)?;
    }
    Ok(handle)
}

fn create_folder(path: &Path, parent: &File) -> io::Result<()> {
    fs::create_dir(path)?;
    let folder = set_mode_755(path)?;
    // Only root can change the folder's owner.
    if nix::unistd::geteuid().is_root() {
        let owner = parent.metadata()?;
        fchown(&folder, Some(owner.uid()), Some(owner.gid()))?;
    }
    Ok(())
}

/// Both paths must be canonical.
fn check_in_sandbox(real_path: &Path, real_sandbox: &Path) -> io::Result<()> {
    let is_inside = real_path.starts_with(real_sandbox);
    if is_inside { Ok(()) } else { Err(io::Error::other("it leads out of the sandbox")) }
}

/// Sets the mode of a new folder to 0755, regardless of the umask. Does not follow symlinks, since a task may have
/// replaced the folder with a symlink to a private key. Returns the opened folder.
/// # Errors
/// The path is not a folder, or has another owner.
pub fn set_mode_755(folder: &Path) -> io::Result<File> {
    let flags = libc::O_DIRECTORY | libc::O_NOFOLLOW;
    let directory = OpenOptions::new().read(true).custom_flags(flags).open(folder)?;
    directory.set_permissions(Permissions::from_mode(0o755))?;
    Ok(directory)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{chown, symlink};

    #[test]
    fn directories_are_created_only_inside_the_sandbox() {
        let dir = tempfile::tempdir().unwrap();
        let created = create_folder_in(dir.path(), Path::new("../data/x")).unwrap();
        assert_eq!(created, dir.path().canonicalize().unwrap().join("data/x"));
        for folder in [created.as_path(), created.parent().unwrap()] {
            assert_eq!(folder.metadata().unwrap().permissions().mode() & 0o777, 0o755);
        }
        symlink("/etc", dir.path().join("link")).unwrap();
        assert!(create_folder_in(dir.path(), Path::new("link")).unwrap_err().contains("leads out"));
        let outside = tempfile::tempdir().unwrap();
        symlink(outside.path(), dir.path().join("away")).unwrap();
        assert!(
            create_folder_in(dir.path(), Path::new("away/new")).unwrap_err().contains("leads out")
        );
        // Simulates a task that replaces a folder with a symlink after the path was resolved.
        let real_sandbox = dir.path().canonicalize().unwrap();
        let error = open_in_sandbox(Path::new("away/new"), &real_sandbox, true).unwrap_err();
        assert!(error.to_string().contains("leads out"), "{error}");
        assert!(!outside.path().join("new").exists());
    }

    #[test]
    fn only_files_of_the_task_are_opened() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().canonicalize().unwrap();
        let sandbox = root.join("sandbox");
        fs::create_dir_all(sandbox.join("folder")).unwrap();
        for file in [root.join("key"), sandbox.join("file")] {
            fs::write(file, "content").unwrap();
        }
        symlink("file", sandbox.join("link")).unwrap();
        symlink("../key", sandbox.join("link-out")).unwrap();
        fs::hard_link(root.join("key"), sandbox.join("hard-link")).unwrap();
        let open = |name: &str| open_existing_file(&sandbox.join(name), &sandbox).unwrap();
        for name in ["file", "link"] {
            assert_eq!(io::read_to_string(open(name).unwrap()).unwrap(), "content", "{name}");
        }
        for name in ["missing", "folder", "link-out"] {
            assert!(open(name).is_none(), "{name}");
        }
        // Only root can give the sandbox to another user.
        if nix::unistd::geteuid().is_root() {
            chown(&sandbox, Some(65534), None).unwrap();
            assert!(open("hard-link").is_none());
        }
    }

    #[test]
    fn permissions_are_not_changed_through_links() {
        let dir = tempfile::tempdir().unwrap();
        let [key, folder, link] = ["key", "folder", "link"].map(|name| dir.path().join(name));
        fs::write(&key, "secret").unwrap();
        fs::set_permissions(&key, Permissions::from_mode(0o600)).unwrap();
        fs::create_dir(&folder).unwrap();
        fs::set_permissions(&folder, Permissions::from_mode(0o700)).unwrap();
        let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
        for (target, before) in [(&key, 0o600), (&folder, 0o700)] {
            symlink(target, &link).unwrap();
            assert!(set_mode_755(&link).is_err());
            assert_eq!(mode(target), before);
            fs::remove_file(&link).unwrap();
        }
        set_mode_755(&folder).unwrap();
        assert_eq!(mode(&folder), 0o755);
    }
}
