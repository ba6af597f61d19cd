//! Protects the volumes of a container against changes between their check and their mount.
//!
//! An engine follows symbolic links when it starts a container, which is after the check. In between, a task could
//! replace a writable folder, even one in a sandbox, with a symlink to the cluster's keys. So the executor opens
//! each path, checks the open handle, and bind-mounts it in a folder that only root can write to.
//! The engine mounts the volume from that folder. A running container has its own mounts, so the
//! executor then removes the folder.
//!
//! Only an executor that runs as root needs this protection: a rootless engine can only read files
//! that the tasks of its user can read anyway.

use crate::container::{
    Container, HostPathPolicy, Mount, Source, create_folder_in, open_source, set_mode_755,
};
use crate::path_handle::path_of;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, setns, unshare};
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// The folder for a container's mounts. It is not below the agent's folders: those are deleted recursively, which would
/// delete the mounted files.
fn folder(name: &str) -> PathBuf {
    PathBuf::from(format!("/run/{name}.mounts"))
}

/// Bind mounts of the replaceable volumes of a container that is about to start. Dropping this unmounts them.
#[derive(Debug)]
pub struct CheckedMounts {
    folder: PathBuf,
    /// The mount points, in the order of [`Container::replaceable_mounts`].
    pub paths: Vec<PathBuf>,
}

/// Whether `container` needs checked mounts. It does not need them if it has no replaceable
/// volumes, if it may mount any path of the host, or if this process is not root.
pub fn are_needed(container: &Container) -> bool {
    container.host_paths != HostPathPolicy::Any
        && container.replaceable_mounts().next().is_some()
        && nix::unistd::geteuid().is_root()
}

/// Checks the replaceable volumes of `container` and bind-mounts them, if that is needed.
///
/// # Errors
/// A path is forbidden, or the mount fails. The message is for users.
pub async fn create(
    container: &Container,
    sandbox: &Path,
) -> Result<Option<CheckedMounts>, String> {
    if !are_needed(container) {
        return Ok(None);
    }
    let policy = container.host_paths.clone();
    let volumes: Vec<Mount> = container.replaceable_mounts().cloned().collect();
    // `CheckedMounts::new` creates missing folders before it checks them, so reject forbidden paths first.
    let errors = volumes.iter().filter_map(|volume| match &volume.source {
        Source::Host(path) => policy.check(path, volume.read_only).err(),
        _ => None,
    });
    let errors: Vec<String> = errors.collect();
    if !errors.is_empty() {
        return Err(errors.join("; "));
    }
    let folder = folder(&container.name);
    let sandbox = sandbox.to_owned();
    let work =
        move || in_host_namespace(move || CheckedMounts::new(folder, &volumes, &sandbox, &policy));
    let mounts = tokio::task::spawn_blocking(work).await;
    mounts.map_err(|error| error.to_string())?.map_err(mount_error)?.map(Some)
}

fn mount_error(error: io::Error) -> String {
    format!(
        "volumes cannot be protected from changes by tasks while they are mounted: {error}; set \
         mesoform_container_allow=host-paths to mount them without this protection"
    )
}

/// Runs `work` in the host's mount namespace, where the engine runs. This is needed since systemd
/// may give the executor its own namespace. If root may not open the host's namespace, as in a
/// container, the engine is assumed to run in the executor's namespace.
fn in_host_namespace<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let enter = move || -> io::Result<T> {
        if let Ok(host) = File::open("/proc/1/ns/mnt") {
            // setns(2) refuses a thread that shares its root and working directory with others.
            unshare(CloneFlags::CLONE_FS)?;
            setns(host, CloneFlags::CLONE_NEWNS)?;
        }
        Ok(work())
    };
    let thread = std::thread::Builder::new().name("mounts".into()).spawn(enter)?;
    thread.join().unwrap_or_else(|_| Err(io::Error::other("the thread ended early")))
}

impl CheckedMounts {
    /// Mounts the sources of `volumes` in `folder`.
    fn new(
        folder: PathBuf,
        volumes: &[Mount],
        sandbox: &Path,
        policy: &HostPathPolicy,
    ) -> Result<Self, String> {
        // An executor that was killed may have left the folder.
        unmount(&folder);
        let mut mounts = Self { folder, paths: Vec::new() };
        let mut errors = Vec::new();
        mounts.prepare().map_err(mount_error)?;
        let real_sandbox = sandbox.canonicalize().map_err(mount_error)?;
        for volume in volumes {
            errors.extend(mounts.add(volume.clone(), &real_sandbox, policy).err());
        }
        if errors.is_empty() { Ok(mounts) } else { Err(errors.join("; ")) }
    }

    /// Creates an empty folder whose mounts do not propagate to other namespaces, where they would outlive the unmount.
    fn prepare(&self) -> io::Result<()> {
        let folder = &self.folder;
        // An engine with user namespaces mounts as an unprivileged user, who must be able to traverse the folder. Its
        // entries have random names, so that other users cannot guess them.
        DirBuilder::new().mode(0o711).create(folder)?;
        // Make the folder a private mount, so that mounts in it do not propagate.
        bind(folder, folder)?;
        let options = Some("mode=0711,size=1m");
        Ok(mount(Some("mesoform"), folder, Some("tmpfs"), MsFlags::empty(), options)?)
    }

    /// Checks the source of a volume and mounts it at a new mount point.
    fn add(
        &mut self,
        mut volume: Mount,
        real_sandbox: &Path,
        policy: &HostPathPolicy,
    ) -> Result<(), String> {
        match &mut volume.source {
            Source::Host(path) => create_missing_folders(path)
                .map_err(|error| format!("{}: cannot be created: {error}", path.display()))?,
            Source::Sandbox(path) => *path = create_folder_in(real_sandbox, path)?,
            Source::File(_) | Source::Volume(_) | Source::External(_) | Source::Managed(_) => {}
        }
        let source_handle = open_source(&volume, real_sandbox, policy)?;
        let target = self.folder.join(format!("{:032x}", rand::random::<u128>()));
        let created = match source_handle.metadata() {
            Ok(metadata) if metadata.is_dir() => fs::create_dir(&target),
            _ => File::create_new(&target).map(drop),
        };
        created
            .and_then(|()| bind(&path_of(&source_handle), &target))
            .map_err(|error| format!("{}: cannot be mounted: {error}", volume.target))?;
        self.paths.push(target);
        Ok(())
    }
}

impl Drop for CheckedMounts {
    fn drop(&mut self) {
        let folder = self.folder.clone();
        if let Err(error) = in_host_namespace(move || unmount(&folder)) {
            tracing::warn!(%error, "{}: cannot unmount the container's volumes", self.folder.display());
        }
    }
}

/// Creates `path` and its parents as folders where they are missing, as Docker does.
fn create_missing_folders(path: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = path.ancestors().take_while(|folder| !folder.exists()).collect();
    for folder in missing.into_iter().rev() {
        fs::create_dir(folder)?;
        set_mode_755(folder)?;
    }
    Ok(())
}

/// Bind-mounts `source` with all mounts below it. The copy is private, so that unmounting it does not unmount the
/// original.
fn bind(source: &Path, target: &Path) -> io::Result<()> {
    mount(Some(source), target, None::<&str>, MsFlags::MS_BIND | MsFlags::MS_REC, None::<&str>)?;
    make_private(target)
}

fn make_private(target: &Path) -> io::Result<()> {
    let flags = MsFlags::MS_PRIVATE | MsFlags::MS_REC;
    Ok(mount(None::<&str>, target, None::<&str>, flags, None::<&str>)?)
}

/// Unmounts everything at `folder`, and removes the folder only if it is empty, so that mounted
/// files are never deleted.
fn unmount(folder: &Path) {
    // An executor that was killed may have left a mount that is not private yet, see `bind`.
    while make_private(folder).is_ok() && umount2(folder, MntFlags::MNT_DETACH).is_ok() {}
    let _ = fs::remove_dir(folder);
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    #[test]
    fn a_folder_that_is_replaced_by_a_link_stays_mounted() {
        if !nix::unistd::geteuid().is_root() {
            // Only root can mount.
            return;
        }
        let dir = tempfile::tempdir().unwrap();
        let [sandbox, data, old, keys] =
            ["sandbox", "sandbox/data", "sandbox/old", "keys"].map(|name| dir.path().join(name));
        for folder in [&data, &keys] {
            fs::create_dir_all(folder).unwrap();
            fs::write(folder.join("file"), folder.file_name().unwrap().as_encoded_bytes()).unwrap();
        }
        let policy = HostPathPolicy::Except(vec![keys.clone()]);
        let name = format!("mesoform-test-{}", std::process::id());
        let mount_checked = |source: &Source| {
            let volume = Mount { source: source.clone(), target: "/x".into(), read_only: false };
            let (folder, sandbox, policy) = (folder(&name), sandbox.clone(), policy.clone());
            in_host_namespace(move || CheckedMounts::new(folder, &[volume], &sandbox, &policy))
                .unwrap()
        };
        let new = dir.path().join("new/folder");
        assert_eq!(mount_checked(&Source::Host(new.clone())).unwrap().paths.len(), 1);
        let mode = new.parent().unwrap().metadata().unwrap().permissions().mode();
        assert_eq!(
            (new.is_dir(), mode & 0o777),
            (true, 0o755),
            "a missing folder is created, like Docker does"
        );

        for (source, refusal) in [
            (Source::Host(data.clone()), "must not access"),
            (Source::Sandbox("data".into()), "leads out of the sandbox"),
        ] {
            let mounts = mount_checked(&source).unwrap();
            fs::rename(&data, &old).unwrap();
            symlink(&keys, &data).unwrap();
            let file = mounts.paths[0].join("file");
            let content = in_host_namespace(move || fs::read_to_string(file)).unwrap().unwrap();
            assert_eq!(content, "data");
            let folder = mounts.folder.clone();
            drop(mounts);
            assert!(!folder.exists(), "the folder is removed");
            assert!(old.join("file").exists());
            let error = mount_checked(&source).unwrap_err();
            assert!(error.contains(refusal), "{error}");
            fs::remove_file(&data).unwrap();
            fs::rename(&old, &data).unwrap();
        }
    }
}
