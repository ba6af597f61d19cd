//! The container of a task with an image.

use super::defaults::ContainerDefaults;
use crate::container::{
    self, Container, ContainerInputs, HostResolver, SANDBOX, SLICE, SecretFile,
};
use crate::core::{Task, TaskKey};
use crate::engine::EngineInfo;
use crate::engine::containers::container_name;
use crate::executor::TaskFile;
use crate::launcher::LaunchSettings;
use bollard::models::{EndpointSettings, NetworkingConfig};
use mesoform_mesos::GroupNames;
use mesoform_mesos::{CommandInfo, ContainerInfo, ContainerType};
use mesoform_subnets::ENGINE_NETWORK;
use sha2::{Digest as _, Sha256};

/// The settings of the task's container, and files with its secrets.
/// # Errors
/// The container is invalid or forbidden. The error is a message for users.
pub fn build_container(
    key: &TaskKey,
    task: &Task,
    info: &ContainerInfo,
    file: &TaskFile,
    launch: &LaunchSettings,
    engine: &EngineInfo,
    containers: &ContainerDefaults,
) -> Result<(Container, Vec<SecretFile>), String> {
    let image_command = CommandInfo { shell: Some(false), ..CommandInfo::default() };
    let command = task.info().command.as_ref().unwrap_or(&image_command);
    let mut environment = file.environment.clone();
    let mut variables = command.environment.iter().flat_map(|e| &e.variables);
    if !variables.any(|variable| variable.name == "PATH") {
        // The image has its own PATH.
        environment.remove("PATH");
    }
    environment.remove(super::command::EXECUTABLE);
    for name in ["MESOS_SANDBOX", "MESOS_DIRECTORY"] {
        environment.insert(name.into(), SANDBOX.into());
    }
    let name = container_name(&key.short_name());
    environment.insert("MESOS_CONTAINER_NAME".into(), name.clone());
    let (mut container, secrets) = container::from_mesos(&ContainerInputs {
        info,
        command,
        name,
        labels: containers.labels.of_task(&key.short_name()).into(),
        environment,
        dir: &launch.dir,
        cpus: launch.cpus,
        cpu_limit: launch.cpu_limit,
        mem: launch.mem,
        engine,
        allow_privileged: containers.allow_privileged,
        host_paths: containers.host_path_policy(Some(engine)),
        agent_registry_config: containers.registry_config.as_deref(),
    })?;
    let host = container.body.host_config.get_or_insert_default();
    if launch.forbids_swap {
        // The sum of memory and swap.
        host.memory_swap = host.memory_swap.or(host.memory);
    }
    // Weights count only among the units of one slice.
    if engine.uses_system_slices
        && containers.supports_command_volumes
        && host.cgroup_parent.is_none()
    {
        host.cgroup_parent = Some(SLICE.to_owned());
    }
    if let Some(network_file) = &containers.overlay {
        container::join_overlay(&mut container, network_file);
    }
    // Only the command's user gets a fallback. A user from the Docker `parameters` must exist in
    // the image.
    if let Some(user) = command.user.as_ref().filter(|_| container.body.user == command.user) {
        container.fallback_user = fallback_user(user, info.kind);
    }
    if let Some(names) = info.additions().names {
        give_group_names(&mut container, names, containers)?;
        let lacks_resolver = engine.is_podman() && container.overlay.is_some();
        container.dns_relay =
            containers.dns.as_ref().filter(|_| lacks_resolver).map(|dns| dns.address);
    }
    if let Some(resolver) = containers.dns.as_ref().and_then(HostResolver::read) {
        resolver.configure(&mut container, &launch.dir)?;
    }
    Ok((container, secrets))
}

/// With the overlay network, the DNS service has the names. In a local cluster, a network of the engine has them.
fn give_group_names(
    container: &mut Container,
    names: GroupNames,
    containers: &ContainerDefaults,
) -> Result<(), String> {
    containers.names_obstacle().map_or(Ok(()), Err)?;
    let host = container.body.host_config.get_or_insert_default();
    let has_own_name = host.uts_mode.is_none()
        && matches!(host.network_mode.as_deref(), Some("bridge" | ENGINE_NETWORK));
    if has_own_name && container.body.hostname.is_none() {
        container.body.hostname.clone_from(&names.host_name);
    }
    if containers.overlay.is_some() {
        // Without the zone of all containers, in which another group may have the same name.
        host.dns_search
            .get_or_insert_default()
            .splice(..0, names.own_domain.into_iter().chain([names.domain]));
    } else if host.network_mode.as_deref() == Some("bridge") {
        let network = format!(
            "mesoform-{}-{}",
            &hex::encode(Sha256::digest(&containers.labels.agent))[..8],
            names.domain
        );
        let endpoint = EndpointSettings {
            aliases: Some(names.own.into_iter().chain(names.host_name).collect()),
            ..EndpointSettings::default()
        };
        host.network_mode = Some(network.clone());
        container.body.networking_config =
            Some(NetworkingConfig { endpoints_config: Some([(network.clone(), endpoint)].into()) });
        container.group_network = Some(network);
    }
    Ok(())
}

/// The user of the container in case the image lacks the task's user. In Mesos, the task's user is
/// a user of the host. A container of type DOCKER then runs as the image's default user, and one of
/// type MESOS with the host user's uid and gid.
pub(super) fn fallback_user(name: &str, kind: ContainerType) -> Option<String> {
    let user = nix::unistd::User::from_name(name).ok().flatten()?;
    Some(match kind {
        ContainerType::Docker => String::new(),
        ContainerType::Mesos => format!("{}:{}", user.uid, user.gid),
    })
}
