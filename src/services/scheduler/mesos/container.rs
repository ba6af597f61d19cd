//! The container of a task, in the format that Marathon 1.10 sends to Mesos.

use crate::model::{
    AppDefinition, AssignedPort, Container, ContainerKind, DockerImage, MESOS_BRIDGE, NO_NETWORK,
    Network, NetworkMode, Volume, VolumeMode,
};
use crate::secrets::AppSecrets;
use mesoform_mesos::{
    ContainerInfo, ContainerType, DockerInfo, DockerNetwork, Extra, Image, ImageType, MesosInfo,
    NetworkInfo, Parameter, PortMapping, Secret, VolumeSource,
};

/// The container of a task; `None` for a plain command in the host's network.
/// # Errors
/// A secret cannot be read.
pub fn container(
    app: &AppDefinition,
    task_id: &str,
    ports: &[AssignedPort<'_>],
    secrets: AppSecrets<'_>,
) -> Result<Option<ContainerInfo>, String> {
    let Some(container) = &app.container else { return Ok(None) };
    let mut info = match (container.kind, &container.docker) {
        (ContainerKind::Docker, Some(image)) => docker(app, image, task_id, ports),
        _ => mesos(app, container, ports, secrets)?,
    };
    if app.tty == Some(true) {
        info.extra.insert("tty_info".to_owned(), serde_json::json!({}));
    }

    let volumes = container.volumes.iter().filter_map(|v| volume(v, secrets).transpose());
    info.volumes = volumes.collect::<Result<_, _>>()?;
    Ok(Some(info))
}

fn docker(
    app: &AppDefinition,
    image: &DockerImage,
    task_id: &str,
    ports: &[AssignedPort<'_>],
) -> ContainerInfo {
    let pair =
        |p: &crate::model::Parameter| Parameter { key: p.key.clone(), value: p.value.clone() };
    let mut parameters: Vec<Parameter> = image.parameters.iter().map(pair).collect();
    let label = format!("MESOS_TASK_ID={task_id}");
    parameters.push(Parameter { key: "label".to_owned(), value: label });
    let network_name = app.networks.iter().find_map(|network| network.name.clone());
    let network = match app.networks.first().map(|network| network.mode) {
        Some(NetworkMode::Bridge) => DockerNetwork::Bridge,
        Some(NetworkMode::Container) if network_name.as_deref() == Some(NO_NETWORK) => {
            DockerNetwork::None
        }
        Some(NetworkMode::Container) => DockerNetwork::User,
        Some(NetworkMode::Host) | None => DockerNetwork::Host,
    };
    let network_name = network_name.filter(|_| network == DockerNetwork::User);
    let docker = DockerInfo {
        image: image.image.clone(),
        network: Some(network),
        port_mappings: ports.iter().flat_map(mappings).collect(),
        privileged: Some(image.privileged),
        parameters,
        force_pull_image: Some(image.force_pull_image),
        extra: Extra::new(),
    };
    ContainerInfo {
        docker: Some(docker),
        network_infos: network_name
            .map(|name| NetworkInfo { name: Some(name), ..NetworkInfo::default() })
            .into_iter()
            .collect(),
        ..ContainerInfo::new(ContainerType::Docker)
    }
}

fn mesos(
    app: &AppDefinition,
    container: &Container,
    ports: &[AssignedPort<'_>],
    secrets: AppSecrets<'_>,
) -> Result<ContainerInfo, String> {
    let image = container.docker.as_ref().map(|docker| image(docker, secrets)).transpose()?;

    Ok(ContainerInfo {
        mesos: Some(MesosInfo { image, extra: Extra::new() }),
        network_infos: network_infos(app, ports),
        ..ContainerInfo::new(ContainerType::Mesos)
    })
}

pub fn image(docker: &DockerImage, secrets: AppSecrets<'_>) -> Result<Image, String> {
    let config = docker.pull_config.as_ref().map(|config| secrets.bytes(&config.secret));
    let image = mesoform_mesos::DockerImage {
        name: docker.image.clone(),
        config: config.transpose()?.map(Secret::value),
        extra: Extra::new(),
    };
    Ok(Image {
        kind: ImageType::Docker,
        docker: Some(image),
        cached: Some(!docker.force_pull_image),
        extra: Extra::new(),
    })
}

pub fn network_infos(app: &AppDefinition, ports: &[AssignedPort<'_>]) -> Vec<NetworkInfo> {
    let networks = app.networks.iter().filter(|network| network.mode != NetworkMode::Host);
    networks.map(|network| network_info(network, ports)).collect()
}

fn network_info(network: &Network, ports: &[AssignedPort<'_>]) -> NetworkInfo {
    let name = match network.mode {
        NetworkMode::Bridge => MESOS_BRIDGE.to_owned(),
        NetworkMode::Container | NetworkMode::Host => network.name.clone().unwrap_or_default(),
    };
    let is_in_network = |port: &&AssignedPort<'_>| {
        let names = port.port.mapping.map(|m| m.network_names.as_slice()).unwrap_or_default();
        names.is_empty() || names.contains(&name)
    };
    NetworkInfo {
        port_mappings: ports.iter().filter(is_in_network).flat_map(mappings).collect(),
        labels: (!network.labels.is_empty()).then(|| network.labels.iter().collect()),
        name: Some(name),
        extra: Extra::new(),
    }
}

/// Returns one port mapping per protocol. Returns no mappings if the port has no host port, or if
/// the task uses the host's network.
fn mappings(port: &AssignedPort<'_>) -> Vec<PortMapping> {
    let (Some(host), Some(_)) = (port.host, port.port.mapping) else { return Vec::new() };
    let mapping = |protocol: &&str| PortMapping {
        host_port: u32::from(host),
        // If the container port is 0, mesoform's agents use a port that the image exposes.
        container_port: port.container.map_or(0, u32::from),
        protocol: Some((*protocol).to_owned()),
    };
    port.port.protocol.names().iter().map(mapping).collect()
}

/// `None` for a persistent volume, which is a resource of the task.
fn volume(
    volume: &Volume,
    secrets: AppSecrets<'_>,
) -> Result<Option<mesoform_mesos::Volume>, String> {
    Ok(Some(match volume {
        Volume::Persistent { .. } => return Ok(None),
        Volume::Host { container_path, host_path, mode } => mesoform_mesos::Volume {
            mode: volume_mode(*mode),
            container_path: container_path.clone(),
            host_path: Some(host_path.clone()),
            source: None,
            extra: Extra::new(),
        },
        Volume::External { container_path, external, mode } => {
            let options = external.driver_options().into_iter();
            let parameter =
                options.map(|(key, value)| mesoform_mesos::Parameter { key, value }).collect();
            let volume = mesoform_mesos::DockerVolume {
                driver: external.driver().map(str::to_owned),
                name: external.name.clone(),
                driver_options: Some(mesoform_mesos::Parameters { parameter }),
            };
            mesoform_mesos::Volume {
                mode: volume_mode(*mode),
                container_path: container_path.clone(),
                host_path: None,
                source: Some(VolumeSource {
                    kind: "DOCKER_VOLUME".to_owned(),
                    secret: None,
                    docker_volume: Some(volume),
                    extra: Extra::new(),
                }),
                extra: Extra::new(),
            }
        }
        Volume::Secret { container_path, secret } => mesoform_mesos::Volume {
            mode: mesoform_mesos::VolumeMode::Ro,
            container_path: container_path.clone(),
            host_path: None,
            source: Some(VolumeSource {
                kind: "SECRET".to_owned(),
                secret: Some(Secret::value(secrets.bytes(secret)?)),
                docker_volume: None,
                extra: Extra::new(),
            }),
            extra: Extra::new(),
        },
    }))
}

fn volume_mode(mode: VolumeMode) -> mesoform_mesos::VolumeMode {
    match mode {
        VolumeMode::Ro => mesoform_mesos::VolumeMode::Ro,
        VolumeMode::Rw => mesoform_mesos::VolumeMode::Rw,
    }
}
