use super::container::container;
use super::environment::environment;
use super::health::health_check;
use crate::core::Launch;
use crate::model::ROLE;
use crate::model::{AppDefinition, Artifact, AssignedPort, Instance, ResourceLimits};
use crate::secrets::Secrets;
use mesoform_mesos::Volume;
use mesoform_mesos::{
    AgentId, CommandInfo, CommandUri, DiscoveryInfo, Environment, Extra, KillPolicy, Limit, Port,
    Ports, Resource, TaskInfo, Visibility,
};
use std::collections::BTreeMap;
use std::time::Duration;

/// The task for the agent.
/// # Errors
/// A secret cannot be read.
pub fn task_info(launch: &Launch, secrets: &Secrets) -> Result<TaskInfo, String> {
    let (app, instance) = (&*launch.app, &*launch.instance);
    let secrets = secrets.of(app, &launch.secrets);
    let task_id = instance.task_id();
    let ports = app.assigned_ports(instance);
    let mut container = container(app, &task_id, &ports, secrets)?;
    let shared = launch.shared_volumes.iter().map(|it| {
        match app.borrowed_paths().any(|path| path == it.container_path) {
            true => Volume::borrowed(ROLE, &it.persistence_id, &it.container_path),
            false => Volume::shared(ROLE, &it.persistence_id, &it.container_path),
        }
    });
    if let Some(container) = &mut container {
        container.volumes.extend(shared);
        add_lasting_parts(container, launch);
    }
    let environment = environment(app, instance, secrets)?;
    let mut task = TaskInfo::command(
        task_id,
        AgentId::new(&instance.agent_id),
        command(app, environment),
        resources(app, instance),
    );
    task.name = app.id.discovery_name();
    task.limits = limits(app.resource_limits);
    task.extra = super::task_list::takeover_fields(app, instance);
    task.container = container;
    task.health_check = health_check(app, &ports);
    task.discovery = Some(discovery(app, &ports));
    if let Some(job) = app.job_name() {
        (task.name, task.discovery) = (format!("ChronosTask:{job}"), None);
    }
    task.labels = (!app.labels.is_empty()).then(|| app.labels.iter().collect());
    let grace = app.task_kill_grace_period_seconds.map(Duration::from_secs);
    task.kill_policy = grace.map(|grace| KillPolicy { grace_period: Some(grace.into()) });
    Ok(task)
}

/// The host name and the image that the instance's predecessors had.
fn add_lasting_parts(
    container: &mut mesoform_mesos::ContainerInfo,
    Launch { app, instance, service, .. }: &Launch,
) {
    let mut additions = app.additions();
    if let Some(names) = &mut additions.names {
        names.host_name = instance.number.map(|number| service.host_name(&app.id, number));
    }
    container.set_additions(&additions);
    if let Some(docker) = container.docker.as_mut().filter(|it| it.force_pull_image != Some(true))
        && let Some(image) = service.image_for(&docker.image)
    {
        docker.image.clone_from(image);
    }
}

fn command(app: &AppDefinition, environment: BTreeMap<String, String>) -> CommandInfo {
    let base = match &app.cmd {
        Some(cmd) => CommandInfo::shell(cmd),
        None => CommandInfo {
            shell: Some(false),
            // An image may have an entry point, which gets the arguments.
            value: app.args.first().filter(|_| !app.needs_image()).cloned(),
            arguments: app.args.clone(),
            ..CommandInfo::default()
        },
    };
    let environment = Some(environment.into_iter().collect::<Environment>());
    let uris = app.fetch.iter().map(uri).collect();
    CommandInfo { environment, uris, user: app.user.clone(), ..base }
}

pub fn uri(artifact: &Artifact) -> CommandUri {
    CommandUri {
        value: artifact.uri.clone(),
        executable: Some(artifact.executable),
        extract: Some(artifact.extract),
        cache: Some(artifact.cache),
        output_file: artifact.dest_path.clone(),
        extra: Extra::new(),
    }
}

pub fn resources(app: &AppDefinition, instance: &Instance) -> Vec<Resource> {
    let mut resources = instance.apply_reservation(app.task_resources(&instance.ports));
    resources.add(&instance.volume_resources());
    resources.to_message()
}

pub fn limits(limits: Option<ResourceLimits>) -> BTreeMap<String, Limit> {
    let limits = limits.unwrap_or_default();
    let limits = [("cpus", limits.cpus), ("mem", limits.mem)].into_iter();
    limits
        .filter_map(|(name, limit)| Some((name.to_owned(), Limit::new(limit?.amount()))))
        .collect()
}

/// The discovery info has one entry for each port and protocol. For container networks, an entry
/// also names the port's network.
pub fn discovery(app: &AppDefinition, ports: &[AssignedPort<'_>]) -> DiscoveryInfo {
    let discovery_ports = ports.iter().flat_map(|assigned| {
        let protocols = assigned.port.protocol.names();
        protocols.iter().flat_map(move |protocol| discovery_entries(app, assigned, protocol))
    });
    DiscoveryInfo {
        visibility: Visibility::Framework,
        name: Some(app.id.discovery_name()),
        ports: Some(Ports { ports: discovery_ports.collect() }),
        labels: None,
        extra: Extra::new(),
    }
}

/// The entries of one port: one for each container network in which it is reachable, or one for the
/// host.
fn discovery_entries(
    app: &AppDefinition,
    assigned: &AssignedPort<'_>,
    protocol: &str,
) -> Vec<Port> {
    let Some(number) = assigned.client_port() else { return Vec::new() };
    let port = |scope: &[(&str, &str)]| {
        let mut all = assigned.port.labels.clone();
        all.extend(scope.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        Port {
            number: u32::from(number),
            name: assigned.port.name.map(str::to_owned),
            protocol: Some(protocol.to_owned()),
            labels: (!all.is_empty()).then(|| all.iter().collect()),
            extra: Extra::new(),
        }
    };
    let Some(mapping) = assigned.port.mapping else { return vec![port(&[])] };
    if assigned.host.is_some() {
        return vec![port(&[("network-scope", "host")])];
    }
    let names = app.networks.iter().filter_map(|network| network.name.as_ref());
    let names = names
        .filter(|name| mapping.network_names.is_empty() || mapping.network_names.contains(name));
    let in_network =
        |name: &String| port(&[("network-scope", "container"), ("network-name", name.as_str())]);
    names.map(in_network).collect()
}
