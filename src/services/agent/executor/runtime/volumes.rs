//! Mounts the volumes of a task without a container image.
//!
//! systemd could mount the volumes when it starts the executor's unit, but systemd follows symbolic
//! links. Between the agent's check of the paths and the mount, a task could replace a writable
//! folder with a symlink, for example to the cluster's keys. So the executor opens each path,
//! checks the open handle, and mounts that handle.

use crate::container::{
    CommandVolumes, HostPathPolicy, Mount, Source, create_folder_in, open_in_sandbox, open_source,
};
use crate::path_handle::{path_handle, path_of};
use mesoform_hostfiles::unescape_mount_field;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::sys::statvfs::{FsFlags, statvfs};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// Mounts `volumes` for this thread and all processes that it starts later. The host does not see the mounts.
///
/// # Errors
/// A path is forbidden, or the mount fails. The message is for users.
pub fn mount_volumes(volumes: &CommandVolumes, sandbox: &Path) -> Result<(), String> {
    if volumes.mounts.is_empty() {
        return Ok(());
    }
    if volumes.as_links {
        return volumes.mounts.iter().try_for_each(|volume| link(volume, sandbox));
    }
    let failed = |error: io::Error| format!("volumes cannot be mounted on this host: {error}");
    enter_new_namespace().map_err(failed)?;
    let real_sandbox = sandbox.canonicalize().map_err(failed)?;
    let mut mounts = volumes.mounts.clone();
    // Create the source folders before the first mount, which may hide folders of the sandbox.
    for volume in &mut mounts {
        if let Source::Sandbox(path) = &mut volume.source {
            *path = create_folder_in(&real_sandbox, path)?;
        }
    }
    let mounter = Mounter { sandbox, real_sandbox, host_paths: &volumes.host_paths };
    mounts.iter().try_for_each(|volume| mounter.mount(volume))
}

/// Creates a symbolic link to a folder of the agent. The removal of the sandbox does not follow it.
fn link(volume: &Mount, sandbox: &Path) -> Result<(), String> {
    let target = Path::new(&volume.target).strip_prefix(sandbox).unwrap_or(Path::new(""));
    let (Source::Managed(folder), Some(parent), Some(name)) =
        (&volume.source, target.parent(), target.file_name())
    else {
        return Err(format!("{}: cannot be mounted without systemd", volume.target));
    };
    let path = create_folder_in(sandbox, parent)?.join(name);
    // A fetched archive may contain an empty folder for the volume.
    let _ = fs::remove_dir(&path);
    std::os::unix::fs::symlink(folder.resolve()?, path)
        .map_err(|error| format!("{}: cannot be linked to its volume: {error}", volume.target))
}

pub fn enter_new_namespace() -> io::Result<()> {
    unshare(CloneFlags::CLONE_NEWNS)?;
    // Later mounts on the host appear in the new namespace, but not the other way round.
    let flags = MsFlags::MS_SLAVE | MsFlags::MS_REC;
    Ok(mount(None::<&str>, "/", None::<&str>, flags, None::<&str>)?)
}

struct Mounter<'a> {
    sandbox: &'a Path,
    /// The canonical path of the sandbox.
    real_sandbox: PathBuf,
    /// The paths of the host that may be mounted, or hidden by a mount.
    host_paths: &'a HostPathPolicy,
}

impl Mounter<'_> {
    fn mount(&self, volume: &Mount) -> Result<(), String> {
        let failed = |error: io::Error| format!("{}: cannot be mounted: {error}", volume.target);
        let source = open_source(volume, &self.real_sandbox, self.host_paths)?;
        let is_folder = source.metadata().map_err(failed)?.is_dir();
        let target = Path::new(&volume.target);
        let target = match target.strip_prefix(self.sandbox) {
            Ok(path) => open_in_sandbox(path, &self.real_sandbox, is_folder).map_err(failed)?,
            Err(_) => self.open_on_host(target)?,
        };
        let (source, target) = (path_of(&source), path_of(&target));
        let mounted = if volume.read_only {
            let staging = self.real_sandbox.with_file_name("staging");
            bind_read_only(&source, &target, &staging, is_folder)
        } else {
            bind(&source, &target)
        };
        mounted.map_err(failed)
    }

    /// Opens a mount point outside of the sandbox.
    fn open_on_host(&self, path: &Path) -> Result<File, String> {
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::NotFound => format!(
                "{}: the task has no image, so this path must exist on the host; create it, or use a relative one, which \
                 is in the sandbox",
                path.display()
            ),
            _ => format!("{}: cannot be mounted: {error}", path.display()),
        };
        let handle = path_handle(path).map_err(failed)?;
        // The mount hides the host's files at this path from the executor, which may be root. So the path must be
        // one that tasks may change.
        let read_only = false;
        self.host_paths.check(&fs::read_link(path_of(&handle)).map_err(failed)?, read_only)?;
        Ok(handle)
    }
}

/// Mounts `source` with all mounts below it.
pub fn bind(source: &Path, target: &Path) -> io::Result<()> {
    let flags = MsFlags::MS_BIND | MsFlags::MS_REC;
    Ok(mount(Some(source), target, None::<&str>, flags, None::<&str>)?)
}

/// A bind mount needs a remount by path to become read-only. So `source` is first mounted at
/// `staging`, a path that tasks cannot change.
fn bind_read_only(source: &Path, target: &Path, staging: &Path, is_folder: bool) -> io::Result<()> {
    if is_folder {
        fs::create_dir(staging)?;
    } else {
        File::create_new(staging)?;
    }
    bind(source, staging)?;
    for path in mounts_below(staging)? {
        let flags = MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY | options(&path)?;
        mount(None::<&str>, &path, None::<&str>, flags, None::<&str>)?;
    }
    bind(staging, target)?;
    umount2(staging, MntFlags::MNT_DETACH)?;
    if is_folder { fs::remove_dir(staging) } else { fs::remove_file(staging) }
}

/// The mount points at and below `path`, which must be canonical.
fn mounts_below(path: &Path) -> io::Result<Vec<PathBuf>> {
    let table = fs::read("/proc/thread-self/mountinfo")?;
    let table = String::from_utf8_lossy(&table);
    // The fifth field is the mount point.
    let points = table.lines().filter_map(|line| line.split(' ').nth(4));
    let points = points.map(|point| PathBuf::from(unescape_mount_field(point)));
    Ok(points.filter(|point| point.starts_with(path)).collect())
}

/// The present options of the mount at `path`. A remount clears the options that it does not pass.
fn options(path: &Path) -> io::Result<MsFlags> {
    let current = statvfs(path)?.flags();
    let options = [
        (FsFlags::ST_NOSUID, MsFlags::MS_NOSUID),
        (FsFlags::ST_NODEV, MsFlags::MS_NODEV),
        (FsFlags::ST_NOEXEC, MsFlags::MS_NOEXEC),
    ];
    let set = options.into_iter().filter(|(option, _)| current.contains(*option));
    Ok(set.map(|(_, flag)| flag).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    /// A sandbox, a folder with data, and one with keys, which must not be mounted.
    struct Folders {
        root: tempfile::TempDir,
        sandbox: PathBuf,
        data: PathBuf,
        keys: PathBuf,
    }

    impl Folders {
        fn create() -> Self {
            let root = tempfile::tempdir().unwrap();
            let [sandbox, data, keys] =
                ["task/sandbox", "data", "keys"].map(|name| root.path().join(name));
            for folder in [&sandbox, &data, &keys] {
                fs::create_dir_all(folder).unwrap();
            }
            fs::write(data.join("file"), "data").unwrap();
            Self { root, sandbox, data, keys }
        }

        /// Mounts the volumes (source, target, read-only) and calls `check`, in a new thread, so that other threads do
        /// not see the mounts.
        fn mount<T: Send>(
            &self,
            volumes: &[(&Path, &str, bool)],
            check: impl FnOnce() -> T + Send,
        ) -> Result<T, String> {
            let mount = |(source, target, read_only): &(&Path, &str, bool)| Mount {
                source: Source::Host(source.to_path_buf()),
                target: self.sandbox.join(target).display().to_string(),
                read_only: *read_only,
            };
            let mounts = volumes.iter().map(mount).collect();
            let host_paths = HostPathPolicy::Except(vec![self.keys.clone()]);
            let volumes = CommandVolumes { mounts, host_paths, as_links: false };
            let work = || mount_volumes(&volumes, &self.sandbox).map(|()| check());
            std::thread::scope(|scope| scope.spawn(work).join().unwrap())
        }
    }

    #[test]
    fn volumes_are_mounted_only_for_the_task() {
        if !nix::unistd::geteuid().is_root() {
            // Only root can mount.
            return;
        }
        let folders = Folders::create();
        let (sandbox, data) = (&folders.sandbox, folders.data.as_path());
        let file = data.join("file");
        let volumes = [(data, "a", false), (file.as_path(), "a/inner", true), (data, "b/c", true)];
        let check = || {
            assert_eq!(fs::read_to_string(sandbox.join("a/inner")).unwrap(), "data");
            assert_eq!(fs::read_to_string(sandbox.join("b/c/file")).unwrap(), "data");
            fs::write(sandbox.join("a/new"), "").unwrap();
            for read_only in ["a/inner", "b/c/new"] {
                let error = fs::write(sandbox.join(read_only), "").unwrap_err();
                assert_eq!(error.kind(), io::ErrorKind::ReadOnlyFilesystem, "{read_only}");
            }
        };
        folders.mount(&volumes, check).unwrap();
        assert!(data.join("new").exists());
        assert!(!sandbox.join("a/new").exists() && !sandbox.join("b/c/file").exists());
        assert_eq!(fs::read_dir(sandbox.parent().unwrap()).unwrap().count(), 1);
    }

    #[test]
    fn links_do_not_lead_to_forbidden_paths() {
        if !nix::unistd::geteuid().is_root() {
            return;
        }
        let folders = Folders::create();
        let data = folders.data.as_path();
        let link = folders.root.path().join("link");
        symlink("keys", &link).unwrap();
        symlink(data, folders.sandbox.join("out")).unwrap();
        let to_keys = link.display().to_string();
        for (source, target, cause) in [
            (link.as_path(), "a", "must not access"),
            (data, to_keys.as_str(), "must not access"),
            (data, "out/new", "leads out of the sandbox"),
            (data, "../new", "leads out of the sandbox"),
            (data, "/no/such/place", "must exist on the host"),
        ] {
            let error = folders.mount(&[(source, target, false)], || ()).unwrap_err();
            assert!(error.contains(cause), "{target}: {error}");
        }
        assert!(!data.join("new").exists());
    }
}
