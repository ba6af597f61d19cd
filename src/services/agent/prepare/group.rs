//! Prepares the tasks of a group: its owner, and the members, which use the owner's network and folders.

use super::folders::{self, TaskFolder};
use super::{Prepared, TaskDefaults};
use crate::container::{Container, ManagedFolder, Mount, Source, pause, shared_path};
use crate::core::Group;
use crate::disk;
use crate::engine::containers::container_name;
use crate::executor::SharedNetwork;
use crate::paths::AgentPaths;
use mesoform_mesos::{TaskInfo, Volume, VolumeMode};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

const RESOLV_CONF: &str = "/etc/resolv.conf";

/// # Errors
/// The program for the owner's container is unknown.
pub fn complete_owner(prepared: &mut Prepared, defaults: &TaskDefaults) -> Result<(), String> {
    // The framework's user need not exist if all members have users of their own.
    prepared.file.user = None;
    if let Some(container) = &mut prepared.file.container {
        let program = defaults.executable.as_ref().ok_or("the path of mesoform is unknown")?;
        pause::complete(container, Path::new(program));
    }
    Ok(())
}

/// The folders of the group that `task` mounts.
/// # Errors
/// A folder is missing or cannot be created. The error is a message for users.
pub fn shared_folders(
    task: &TaskInfo,
    group: Option<&Group>,
    paths: &AgentPaths,
    defaults: &TaskDefaults,
) -> Result<Vec<TaskFolder>, String> {
    let mut found = Vec::new();
    for (volume, path) in shared_volumes(task) {
        let group = group.ok_or("only the tasks of a group can mount a folder of their PARENT")?;
        let persistent = folders::persistent_volumes(group.owner.info(), paths)?;
        let mut read_only = volume.mode == VolumeMode::Ro;
        let folder = match persistent.iter().find(|it| path.starts_with(&it.container_path)) {
            Some(TaskFolder { folder, container_path, read_only: is_protected }) => {
                read_only |= is_protected;
                let subfolder =
                    path.components().skip(container_path.components().count()).collect();
                // If each user took the files, they would lock each other out.
                let belongs_to_task = first_writer(group, container_path) == Some(task);
                ManagedFolder { root: folder.root.clone(), subfolder, belongs_to_task }
            }
            None => ephemeral_folder(&paths.task(&group.owner.launch.key()), &path, defaults)?,
        };
        found.push(TaskFolder {
            folder,
            container_path: (&volume.container_path).into(),
            read_only,
        });
    }
    Ok(found)
}

fn shared_volumes(task: &TaskInfo) -> impl Iterator<Item = (&Volume, PathBuf)> {
    let volumes = task.container.iter().flat_map(|container| &container.volumes);
    volumes.filter_map(|volume| Some((volume, shared_path(volume)?)))
}

fn first_writer<'a>(group: &'a Group, folder: &Path) -> Option<&'a TaskInfo> {
    group.members.iter().find(|member| {
        shared_volumes(member)
            .any(|(it, path)| it.mode == VolumeMode::Rw && path.starts_with(folder))
    })
}

/// Creates a folder that all users of the group may write to. No such folder contains another one,
/// so that no task can replace one with a symlink.
fn ephemeral_folder(
    owner_dir: &Path,
    path: &Path,
    defaults: &TaskDefaults,
) -> Result<ManagedFolder, String> {
    let name = path.to_string_lossy().replace('%', "%25").replace('/', "%2F");
    let parent = owner_dir.join("shared");
    let root = parent.join(name);
    // Without systemd, tasks follow a link through the parent.
    let mode = if defaults.containers.supports_command_volumes { 0o700 } else { 0o711 };
    disk::create_directory(&parent, mode).map_err(|error| error.to_string())?;
    let created = match fs::create_dir(&root) {
        Ok(()) => fs::set_permissions(&root, Permissions::from_mode(0o777)),
        Err(_) if root.is_dir() => Ok(()),
        Err(error) => Err(error),
    };
    created.map_err(|error| format!("{}: cannot be created: {error}", root.display()))?;
    Ok(ManagedFolder { root, subfolder: PathBuf::new(), belongs_to_task: false })
}

/// Moves a member into the owner's network, unless that is the host's.
pub fn join_network(prepared: &mut Prepared, group: &Group, paths: &AgentPaths) {
    let Some(running) = group.owner.running.as_ref().filter(|_| group.owner.has_image()) else {
        return;
    };
    let network = SharedNetwork { pid: running.pid, addresses: running.addresses.clone() };
    prepared.file.network = Some(network);
    if let Some(container) = &mut prepared.file.container {
        let owner = group.owner.launch.key();
        join_container(container, &container_name(&owner.short_name()), &paths.task(&owner));
    }
}

fn join_container(container: &mut Container, owner: &str, owner_dir: &Path) {
    let host = container.body.host_config.get_or_insert_default();
    host.network_mode = Some(format!("container:{owner}"));
    // Engines refuse these settings, and use the owner's.
    (host.dns, host.dns_search, host.dns_options, host.extra_hosts) = (None, None, None, None);
    container.body.hostname = None;
    let resolv_conf = owner_dir.join("resolv.conf");
    if resolv_conf.exists() && container.mounts.iter().all(|mount| mount.target != RESOLV_CONF) {
        let (source, target) = (Source::File(resolv_conf), RESOLV_CONF.to_owned());
        container.mounts.push(Mount { source, target, read_only: false });
    }
}
