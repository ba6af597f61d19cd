//! Converts a task from Mesos' format to the executor's settings.

mod command;
mod container;
mod custom_executor;
mod defaults;
mod folders;
mod group;
mod names;
#[cfg(test)]
pub mod tests;
mod volumes;

pub use defaults::{ContainerDefaults, TaskDefaults};
pub use names::refresh_ca;

use crate::container::SecretFile;
use crate::core::{Group, Task, TaskKey};
use crate::disk;
use crate::engine::EngineInfo;
use crate::executor::TaskFile;
use crate::launcher::{Bind, LaunchSettings};
use crate::paths::AgentPaths;
use command::{launch_settings, task_file};
use container::build_container;
use mesoform_mesos::AgentId;
use volumes::command_volumes;

/// Everything that is needed to start a task.
pub struct Prepared {
    pub file: TaskFile,
    pub launch: LaunchSettings,
    /// Files that must be created before the executor starts.
    pub secrets: Vec<SecretFile>,
}

/// Prepares the start of a task. `group` is set for a member of one.
/// # Errors
/// The task is invalid, forbidden, or not possible on this host. The error is a message
/// for users.
pub fn prepare(
    key: &TaskKey,
    task: &Task,
    group: Option<&Group>,
    agent: Option<&AgentId>,
    paths: &AgentPaths,
    defaults: &TaskDefaults,
    engine: Option<&EngineInfo>,
) -> Result<Prepared, String> {
    let mut prepared = prepare_program(key, task, agent, paths, defaults, engine)?;
    if task.launch.group.is_some() {
        prepared.file.format = TaskFile::FORMAT_WITH_VOLUMES;
    }
    names::provide(&mut prepared, defaults)?;
    if task.is_owner() {
        return group::complete_owner(&mut prepared, defaults).map(|()| prepared);
    }
    let mut folders = folders::persistent_volumes(task.info(), paths)?;
    folders.extend(group::shared_folders(task.info(), group, paths, defaults)?);
    if let Some(group) = group {
        group::join_network(&mut prepared, group, paths);
    }
    let mut shared = folders::shared_volumes(task.info(), &task.launch.framework, paths)?;
    folders.extend(shared.extract_if(.., |it| it.folder.belongs_to_task));
    let fills =
        task.info().container.iter().flat_map(|container| container.additions().fills).collect();
    folders::share_and_fill(&folders, &shared, fills, &mut prepared)?;
    folders::attach(&folders, &mut prepared, defaults)?;
    Ok(prepared)
}

/// Prepares the command or the container, without the folders that the agent manages.
fn prepare_program(
    key: &TaskKey,
    task: &Task,
    agent: Option<&AgentId>,
    paths: &AgentPaths,
    defaults: &TaskDefaults,
    engine: Option<&EngineInfo>,
) -> Result<Prepared, String> {
    let mut file = task_file(key, task, agent, paths, defaults);
    let mut launch = launch_settings(key, task, paths);
    launch.forbids_swap = defaults.forbids_swap;
    if task.is_custom_executor() {
        custom_executor::set_variables(&mut file.environment, task, defaults)?;
        // Podman's API cannot raise the limit for further tasks.
        if task.has_image() && engine.is_some_and(EngineInfo::is_podman) {
            launch.mem = 0.0;
        }
    }
    if file.uris.iter().any(|uri| uri.cache == Some(true)) {
        let cache = paths.fetch_cache();
        disk::create_directory(&cache, 0o700).map_err(|error| error.to_string())?;
        // The executor has no access to other folders of the agent.
        let bind = Bind { source: cache.clone(), target: cache.clone(), read_only: false };
        launch.binds.push(bind);
        file.fetch_cache = Some(cache);
    }
    let Some(info) = &task.info().container else {
        return Ok(Prepared { file, launch, secrets: Vec::new() });
    };
    if info.image().is_none() {
        let containers = &defaults.containers;
        let host_paths = containers.host_path_policy(engine);
        let supports_volumes = containers.supports_command_volumes;
        let (volumes, secrets) = command_volumes(info, &mut launch, host_paths, supports_volumes)?;
        file.volumes = Some(volumes);
        return Ok(Prepared { file, launch, secrets });
    }
    let engine = engine.ok_or(
        "this host cannot run containers: it has neither Docker nor Podman (mesoform_docker=true \
         installs Docker)",
    )?;
    let (container, secrets) =
        build_container(key, task, info, &file, &launch, engine, &defaults.containers)?;
    file.format = TaskFile::format_of(Some(&container));
    file.container = Some(container);
    launch.needs_engine = true;
    launch.hides_agent_files = !file.uris.is_empty();
    Ok(Prepared { file, launch, secrets })
}
