use super::network::DockerNetwork;
use super::read::{MISSING_FIELD, Object};
use super::unknown_fields::warn_unknown;
use super::{PortMapping, Problems, Volume};
use serde::{Deserialize, Serialize};

/// The containerizer that the app requests. In mesoform, both containerizers can run images.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum ContainerKind {
    #[default]
    Docker,
    Mesos,
}

/// The container of an app, in the format of Marathon 1.5 and later.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Container {
    #[serde(rename = "type")]
    pub kind: ContainerKind,
    /// `None`: a plain command without an image, which only type MESOS allows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub docker: Option<DockerImage>,
    #[serde(default)]
    pub volumes: Vec<Volume>,
    /// `None` if the app uses the host's network, or if defaults have not been applied yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port_mappings: Option<Vec<PortMapping>>,
}

/// An image and its options.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DockerImage {
    pub image: String,
    /// Pull the image even if the host has it.
    #[serde(default)]
    pub force_pull_image: bool,
    #[serde(default)]
    pub privileged: bool,
    /// Options of `docker run`: `--key=value`.
    #[serde(default)]
    pub parameters: Vec<Parameter>,
    /// Credentials of the registry; only with type MESOS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_config: Option<PullConfig>,
}

/// An option of `docker run`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parameter {
    pub key: String,
    pub value: String,
}

/// The name of a secret that contains a Docker `config.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullConfig {
    pub secret: String,
}

/// A container in a request. Before Marathon 1.5, the network was a field of the container; since
/// then, networks are a field of the app.
#[derive(Debug, Clone, PartialEq)]
pub struct RequestedContainer {
    pub container: Container,
    pub network: Option<DockerNetwork>,
}

/// The fields of a container. `image` and `options` are from Marathon 0.6 (`container_2014.rs`).
const FIELDS: [&str; 7] =
    ["type", "docker", "volumes", "portMappings", "linuxInfo", "image", "options"];
const DOCKER_FIELDS: [&str; 8] = [
    "image",
    "network",
    "portMappings",
    "parameters",
    "privileged",
    "forcePullImage",
    "pullConfig",
    "credential",
];

impl Container {
    pub(super) fn of(kind: ContainerKind) -> Self {
        Self { kind, docker: None, volumes: Vec::new(), port_mappings: None }
    }

    /// Reads a container in the formats of Marathon 0.7 and later.
    pub(super) fn read(
        object: &Object<'_>,
        mounts_other_app: bool,
        problems: &mut Problems,
    ) -> RequestedContainer {
        warn_unknown(object, &FIELDS, problems);
        if object.get("linuxInfo").is_some() {
            problems.warn(
                &object.path("linuxInfo"),
                "has no effect: Docker's or Podman's defaults apply",
            );
        }
        let kind = object.choice("type", problems).unwrap_or_default();
        let volumes = Volume::read_all(object, problems).unwrap_or_default();
        if !mounts_other_app {
            super::persistent::warn_lost_mounts(object, &volumes, problems);
        }
        let mut port_mappings = PortMapping::read_all(object, problems);
        let docker = object.object("docker", problems);
        let mut network = None;
        if let Some(docker) = &docker {
            warn_unknown(docker, &DOCKER_FIELDS, problems);
            check_options(kind, docker, problems);
            network = docker.choice("network", problems);
            if let Some(old) = PortMapping::read_all(docker, problems) {
                if port_mappings.is_some() && !old.is_empty() {
                    let message = "cannot specify both portMappings and docker.portMappings";
                    problems.add(&object.path("portMappings"), message);
                }
                port_mappings = port_mappings.or(Some(old));
            }
        }
        let docker = docker.map(|docker| DockerImage::read(&docker, problems));
        RequestedContainer { container: Self { kind, docker, volumes, port_mappings }, network }
    }
}

impl DockerImage {
    fn read(object: &Object<'_>, problems: &mut Problems) -> Self {
        let pull_config = object.object("pullConfig", problems);
        let secret = pull_config.and_then(|config| config.required("secret", problems));
        Self {
            image: object.required("image", problems).unwrap_or_default(),
            force_pull_image: object.boolean("forcePullImage", problems).unwrap_or_default(),
            privileged: object.boolean("privileged", problems).unwrap_or_default(),
            parameters: Parameter::read_all(object, problems).unwrap_or_default(),
            pull_config: secret.map(|secret| PullConfig { secret }),
        }
    }
}

impl Parameter {
    pub(super) fn read_all(object: &Object<'_>, problems: &mut Problems) -> Option<Vec<Self>> {
        let list = object.objects("parameters", problems)?;
        let mut read = |parameter: &Object<'_>| {
            let key = parameter.required("key", problems);
            if parameter.get("value").is_none() {
                problems.add(&parameter.path("value"), MISSING_FIELD);
            }
            let value = parameter.text("value", problems);
            Some(Self { key: key?, value: value? })
        };
        Some(list.iter().filter_map(&mut read).collect())
    }
}

/// Reports options that this type of container does not support.
fn check_options(kind: ContainerKind, docker: &Object<'_>, problems: &mut Problems) {
    let login = match kind {
        ContainerKind::Docker => "add a docker.tar.gz with .docker/config.json to 'fetch'",
        ContainerKind::Mesos => "name a secret with a Docker config.json as 'pullConfig'",
    };
    if docker.get("credential").is_some() {
        problems.add(&docker.path("credential"), format!("must be empty; {login}"));
    }
    if kind == ContainerKind::Docker {
        if docker.get("pullConfig").is_some() {
            let message = format!("pullConfig is not supported with Docker containerizer; {login}");
            problems.add(&docker.path("pullConfig"), message);
        }
        return;
    }
    let is_set = |name: &str| {
        docker.get(name).is_some_and(|value| value.as_array().is_none_or(|list| !list.is_empty()))
    };
    for name in ["network", "parameters", "portMappings"].into_iter().filter(|n| is_set(n)) {
        problems.add(&docker.path(name), "must be empty with a container of type MESOS");
    }
}
