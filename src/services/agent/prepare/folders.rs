//! Gives a task folders that the agent manages, such as persistent volumes.

use super::{Prepared, TaskDefaults};
use crate::container::{CommandVolumes, ManagedFolder, Mount, SANDBOX, Source};
use crate::executor::TaskFile;
use crate::launcher::Bind;
use crate::paths::AgentPaths;
use crate::volumes;
use mesoform_files::normalize;
use mesoform_mesos::{Fill, FrameworkInfo};
use mesoform_mesos::{PersistentVolume, Resources, TaskInfo, VolumeMode};
use std::path::{Component, Path, PathBuf};

/// A folder of the agent, and where the task sees it.
#[derive(Debug, Clone)]
pub struct TaskFolder {
    pub folder: ManagedFolder,
    /// A relative path starts at the sandbox.
    pub container_path: PathBuf,
    pub read_only: bool,
}

/// The persistent volumes among the task's resources.
/// # Errors
/// A folder is missing. It is not created, since a database would take an empty one for a first start.
pub fn persistent_volumes(task: &TaskInfo, paths: &AgentPaths) -> Result<Vec<TaskFolder>, String> {
    let resources = Resources::read(&task.resources).map_err(|error| error.to_string())?;
    let belongs_to_task = !task.container.iter().any(|it| it.additions().only_holds_volumes);
    let task_folder = |volume: &PersistentVolume| {
        let root = volumes::folder(paths, volume);
        if !root.is_dir() {
            return Err(format!(
                "{}: the folder of the persistent volume '{}' is missing; restore it, or delete the volume",
                root.display(),
                volume.id
            ));
        }
        Ok(TaskFolder {
            folder: ManagedFolder { root, subfolder: PathBuf::new(), belongs_to_task },
            container_path: Path::new(&volume.container_path)
                .components()
                .filter(|c| *c != Component::CurDir)
                .collect(),
            read_only: volume.mode == VolumeMode::Ro,
        })
    };
    resources.volumes().map(task_folder).collect()
}

/// The persistent volumes of another task that this one mounts.
/// # Errors
/// A volume is missing, or has a role that the task's framework lacks.
pub fn shared_volumes(
    task: &TaskInfo,
    framework: &FrameworkInfo,
    paths: &AgentPaths,
) -> Result<Vec<TaskFolder>, String> {
    let all = task.container.iter().flat_map(|container| &container.volumes);
    let task_folder = |((role, id), volume): ((&str, &str), &mesoform_mesos::Volume)| {
        let root = volumes::folder_by_id(paths, role, id);
        if !framework.roles.iter().chain(&framework.role).any(|own| own == role) || !root.is_dir() {
            return Err(format!("this host has no persistent volume '{id}' for the task's role"));
        }
        let folder = ManagedFolder {
            root,
            subfolder: PathBuf::new(),
            belongs_to_task: volume.is_borrowed(),
        };
        Ok(TaskFolder { folder, container_path: (&volume.container_path).into(), read_only: false })
    };
    all.filter_map(|volume| Some((volume.as_shared()?, volume))).map(task_folder).collect()
}

/// Gives a container the parts of `shared` that it mounts, and the `fills` of these and of its `own` volumes.
/// # Errors
/// A fill names no volume.
pub fn share_and_fill(
    own: &[TaskFolder],
    shared: &[TaskFolder],
    fills: Vec<Fill>,
    Prepared { file, launch, .. }: &mut Prepared,
) -> Result<(), String> {
    let Some(container) = &mut file.container else { return Ok(()) };
    container.mounts.iter_mut().for_each(|mount| redirect(mount, shared));
    for TaskFolder { folder, .. } in shared {
        file.format = TaskFile::FORMAT_WITH_VOLUMES;
        launch.binds.push(Bind {
            source: folder.root.clone(),
            target: folder.root.clone(),
            read_only: false,
        });
    }
    for fill in fills.into_iter().filter(Fill::is_valid) {
        let volume =
            own.iter().chain(shared).find(|it| it.container_path == Path::new(&fill.volume));
        let volume = volume.ok_or_else(|| {
            format!(
                "MESOFORM_FILL names '{}', which is none of its persistent volumes",
                fill.volume
            )
        })?;
        container.fills.push((
            ManagedFolder { subfolder: fill.folder.into(), ..volume.folder.clone() },
            fill.source,
        ));
    }
    Ok(())
}

/// Adds the mounts of `folders` to a task. A command of an agent without systemd gets symbolic links instead.
/// # Errors
/// A folder cannot be mounted at its path. The error is a message for users.
pub fn attach(
    folders: &[TaskFolder],
    Prepared { file, launch, .. }: &mut Prepared,
    defaults: &TaskDefaults,
) -> Result<(), String> {
    if folders.is_empty() {
        return Ok(());
    }
    file.format = TaskFile::FORMAT_WITH_VOLUMES;
    let as_links = file.container.is_none() && !defaults.containers.supports_command_volumes;
    let (mounts, sandbox) = match &mut file.container {
        Some(container) => (&mut container.mounts, Path::new(SANDBOX)),
        None => {
            let host_paths = defaults.containers.host_paths.clone();
            let empty = CommandVolumes { mounts: Vec::new(), host_paths, as_links };
            let volumes = file.volumes.get_or_insert(empty);
            volumes.as_links = as_links;
            (&mut volumes.mounts, file.sandbox.as_path())
        }
    };
    mounts.iter_mut().for_each(|mount| redirect(mount, folders));
    for TaskFolder { folder, container_path, read_only } in folders {
        let path = container_path.display().to_string();
        let target = sandbox.join(container_path).display().to_string();
        if path.contains(':') || mounts.iter().any(|mount| mount.target == target) {
            return Err(format!("{path}: the path of a volume must be unique, and have no colon"));
        }
        if as_links && (*read_only || container_path.is_absolute()) {
            return Err(format!(
                "{path}: without systemd, the volume of a command must be writable and have a relative path"
            ));
        }
        mounts.push(Mount {
            source: Source::Managed(folder.clone()),
            target,
            read_only: *read_only,
        });
        // The executor has no access to other folders of the agent.
        let (source, target) = (folder.root.clone(), folder.root.clone());
        launch.binds.push(Bind { source, target, read_only: false });
    }
    // Sort parents first, since a volume may be mounted inside another one.
    mounts.sort_by(|a, b| a.target.cmp(&b.target));
    Ok(())
}

/// If the source of `mount` is the place of a folder in the sandbox, mounts that folder. This is how Marathon's
/// definitions give a persistent volume an absolute path.
fn redirect(mount: &mut Mount, folders: &[TaskFolder]) {
    let Source::Sandbox(path) = &mount.source else { return };
    let path: PathBuf = normalize(path).components().skip(1).collect();
    let containing = folders.iter().filter(|folder| path.starts_with(&folder.container_path));
    let Some(innermost) = containing.max_by_key(|folder| &folder.container_path) else { return };
    let mut folder = innermost.folder.clone();
    folder.subfolder.extend(path.components().skip(innermost.container_path.components().count()));
    mount.source = Source::Managed(folder);
    mount.read_only |= innermost.read_only;
}
