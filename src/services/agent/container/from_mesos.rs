//! Converts a container from Mesos' format to a request for an engine.

use super::parameters::{self, ContainerDraft};
use super::{
    Container, Credentials, HostPathPolicy, ImageName, Mount, Port, SANDBOX, Source, external,
};
use crate::engine::EngineInfo;
use bollard::auth::DockerCredentials;
use bollard::models::{EndpointSettings, HostConfigLogConfig, NetworkingConfig};
use mesoform_mesos::{
    CommandInfo, ContainerInfo, ContainerType, DockerNetwork, PortMapping, Volume, VolumeMode,
};
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};

/// Docker's minimum for a memory limit, in MiB.
const MIN_MEMORY: f64 = 6.0;
/// Docker's minimum for CPU shares.
const MIN_SHARES: i64 = 2;
/// Docker's CPU shares of one core.
const SHARES_PER_CORE: f64 = 1024.0;
/// Maximum number of processes and threads of a container, as for other tasks.
const MAX_PIDS: i64 = 4096;
/// The network name with which containers of type MESOS select Docker's bridge. It is the default
/// of Marathon's `--mesos_bridge_name`.
const MESOS_BRIDGE: &str = "mesos-bridge";

/// The container in Mesos' format, and the settings that the agent adds.
pub struct ContainerInputs<'a> {
    pub info: &'a ContainerInfo,
    pub command: &'a CommandInfo,
    pub name: String,
    /// Labels with which the agent finds the container again.
    pub labels: BTreeMap<String, String>,
    /// Environment variables from Mesos and the framework.
    pub environment: BTreeMap<String, String>,
    /// The task's folder.
    pub dir: &'a Path,
    /// Reserved cores, from which the CPU shares are computed; 0: the engine's default.
    pub cpus: f64,
    /// Maximum number of cores that the container may use; `None`: unlimited.
    pub cpu_limit: Option<f64>,
    /// In MiB; 0: unlimited.
    pub mem: f64,
    pub engine: &'a EngineInfo,
    /// Whether options that give a container control of the host are allowed.
    pub allow_privileged: bool,
    pub host_paths: HostPathPolicy,
    /// The agent's `config.json` with credentials for registries.
    pub agent_registry_config: Option<&'a Path>,
}

/// A file with a secret. It exists while the task runs.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretFile {
    pub path: PathBuf,
    pub content: Vec<u8>,
}

/// Builds the request for a container.
/// # Errors
/// All invalid or forbidden settings, as a message for users.
pub fn from_mesos(inputs: &ContainerInputs<'_>) -> Result<(Container, Vec<SecretFile>), String> {
    let info = inputs.info;
    let mut errors = Vec::new();
    let mut draft = base_draft(inputs);
    let docker = info.docker.as_ref();
    let parameters = docker.map_or(&[][..], |docker| &docker.parameters);
    errors.extend(parameters::apply(&mut draft, parameters, inputs.allow_privileged));
    if docker.and_then(|docker| docker.privileged) == Some(true) {
        draft.host.privileged = Some(true);
        if !inputs.allow_privileged {
            errors.push(
                "privileged containers are not allowed on this host; set \
                 mesoform_container_allow=privileged to allow them"
                    .into(),
            );
        }
    }
    let image = ImageName::parse(info.image().unwrap_or_default());
    let image = image.map_err(|error| errors.push(error)).ok();
    let (mounts, secrets) = match volumes(info, inputs.dir, Path::new(SANDBOX)) {
        Ok(volumes) => volumes,
        Err(causes) => {
            errors.extend(causes);
            Default::default()
        }
    };
    for mount in &mounts {
        if let Source::External(volume) = &mount.source {
            errors.extend(external::check(volume, &inputs.host_paths).err());
        }
    }
    draft.mounts.extend(mounts);
    let ports = port_mappings(info).map(port).collect::<Result<Vec<_>, _>>();
    draft.ports.extend(ports.map_err(|error| errors.push(error)).unwrap_or_default());
    set_network(&mut draft, info);
    draft.host.log_config.get_or_insert_with(default_log_config);
    let (Some(image), true) = (image, errors.is_empty()) else { return Err(errors.join("; ")) };
    let credentials = credentials(inputs.agent_registry_config, &image);
    draft.body.image = Some(image.to_string());
    draft.body.host_config = Some(draft.host);
    let container = Container {
        engine: inputs.engine.socket.clone(),
        name: inputs.name.clone(),
        image,
        force_pull: force_pull(info),
        body: draft.body,
        // As in Mesos, whose executor for type DOCKER leaves the working directory to Docker.
        starts_in_sandbox: info.kind == ContainerType::Mesos,
        fallback_user: None,
        overlay: None,
        ports: draft.ports,
        mounts: draft.mounts,
        host_paths: inputs.host_paths.clone(),
        registry_config: registry_config(info),
        credentials,
        selinux: inputs.engine.selinux,
        group_network: None,
        fills: Vec::new(),
        shares_secrets: info.additions().shares_secrets,
        may_end: info.additions().may_end,
        dns_relay: None,
    };
    Ok((container, secrets))
}

/// The base settings, which the Docker `parameters` may override.
fn base_draft(inputs: &ContainerInputs<'_>) -> ContainerDraft {
    let mut draft = ContainerDraft::default();
    let variables = inputs.environment.iter().map(|(name, value)| format!("{name}={value}"));
    draft.body.env = Some(variables.collect());
    let labels = inputs.labels.iter().map(|(key, value)| (key.clone(), value.clone()));
    draft.body.labels = Some(labels.collect());
    draft.body.hostname = inputs.info.hostname.clone().filter(|name| !name.is_empty());
    draft.body.tty = inputs.info.extra.get("tty_info").map(|_| true);
    draft.body.user = inputs.command.user.clone().filter(|user| !user.is_empty());
    (draft.body.entrypoint, draft.body.cmd) = command(inputs.command, inputs.info.kind);
    if inputs.mem > 0.0 {
        draft.host.memory = Some((inputs.mem.max(MIN_MEMORY) * 1024.0 * 1024.0) as i64);
    }
    if inputs.cpus > 0.0 {
        draft.host.cpu_shares = Some(cpu_shares(inputs.cpus));
    }
    draft.host.nano_cpus = inputs.cpu_limit.map(|cores| (cores * 1e9) as i64);
    draft.host.pids_limit = Some(MAX_PIDS);
    draft
}

/// Returns the entrypoint and the arguments. `None` keeps the image's default.
fn command(
    command: &CommandInfo,
    kind: ContainerType,
) -> (Option<Vec<String>>, Option<Vec<String>>) {
    let value = command.value.clone().filter(|value| !value.is_empty());
    let arguments = command.arguments.clone();
    let non_empty = |list: Vec<String>| (!list.is_empty()).then_some(list);
    match (value, kind) {
        (value, _) if command.is_shell() => {
            let line = value.unwrap_or_default();
            (Some(vec!["/bin/sh".into()]), Some(vec!["-c".into(), line]))
        }
        // For type MESOS, the value is the program, and the first argument is its name (argv[0]).
        (Some(program), ContainerType::Mesos) => {
            (Some(vec![program]), non_empty(arguments.into_iter().skip(1).collect()))
        }
        (value, _) => (None, non_empty(value.into_iter().chain(arguments).collect())),
    }
}

/// The host ports in the Docker `parameters`, which need not be among the task's resources.
pub fn published_ports(info: &ContainerInfo) -> Vec<u16> {
    let mut draft = ContainerDraft::default();
    let all = info.docker.as_ref().map_or(&[][..], |docker| &docker.parameters);
    parameters::apply(&mut draft, all, true);
    draft.ports.iter().map(|port| port.host).collect()
}

fn port_mappings(info: &ContainerInfo) -> impl Iterator<Item = &PortMapping> {
    let docker = info.docker.iter().flat_map(|docker| &docker.port_mappings);
    docker.chain(info.network_infos.iter().flat_map(|network| &network.port_mappings))
}

fn port(mapping: &PortMapping) -> Result<Port, String> {
    let number = |port: u32| {
        u16::try_from(port).map_err(|_| format!("{port} is not a port number; use 0 to 65535"))
    };
    let protocol = mapping.protocol.clone().unwrap_or_else(|| "tcp".into()).to_ascii_lowercase();
    if !matches!(protocol.as_str(), "tcp" | "udp" | "sctp") {
        return Err(format!("'{protocol}' is not a port protocol; use tcp or udp"));
    }
    Ok(Port {
        host: number(mapping.host_port)?,
        container: number(mapping.container_port)?,
        protocol,
    })
}

/// A network in the Docker `parameters` takes precedence over the network in `info`.
fn set_network(draft: &mut ContainerDraft, info: &ContainerInfo) {
    let named = || info.network_infos.iter().find_map(|network| network.name.clone());
    let mode = draft.network.take().unwrap_or_else(|| {
        match (info.kind, info.docker.as_ref().and_then(|docker| docker.network)) {
            (ContainerType::Docker, Some(DockerNetwork::Bridge)) => "bridge".into(),
            (ContainerType::Docker, Some(DockerNetwork::None)) => "none".into(),
            (ContainerType::Docker, Some(DockerNetwork::Host) | None) => "host".into(),
            (ContainerType::Docker, Some(DockerNetwork::User)) | (ContainerType::Mesos, _) => {
                let name = named().unwrap_or_else(|| "host".into());
                if name == MESOS_BRIDGE { "bridge".into() } else { name }
            }
        }
    });
    let endpoint = std::mem::take(&mut draft.endpoint);
    if endpoint != EndpointSettings::default() {
        let endpoints = HashMap::from([(mode.clone(), endpoint)]);
        draft.body.networking_config = Some(NetworkingConfig { endpoints_config: Some(endpoints) });
    }
    draft.host.network_mode = Some(mode);
}

/// Limits the size of the engine's own log. The output is kept in the sandbox; the executor reads
/// this log only for output that a container wrote while the executor was not connected to the
/// engine.
fn default_log_config() -> HostConfigLogConfig {
    let options = [("max-size", "10m"), ("max-file", "2")];
    let options = options.map(|(name, value)| (name.to_owned(), value.to_owned()));
    HostConfigLogConfig { typ: Some("json-file".into()), config: Some(options.into()) }
}

fn force_pull(info: &ContainerInfo) -> bool {
    let docker = info.docker.as_ref().and_then(|docker| docker.force_pull_image);
    let mesos = info.mesos.as_ref().and_then(|mesos| mesos.image.as_ref());
    docker == Some(true) || mesos.and_then(|image| image.cached) == Some(false)
}

/// Looks up the credentials for the image's registry in the agent's `config.json`. The executor has
/// no access to that file.
fn credentials(
    config: Option<&Path>,
    image: &ImageName,
) -> Result<Option<DockerCredentials>, String> {
    let Some(path) = config else { return Ok(None) };
    let all = Credentials::load(path).map_err(|e| e.to_string())?;
    all.map_or(Ok(None), |all| all.of(image.registry())).map_err(|e| e.to_string())
}

/// The `config.json` in the task's definition.
fn registry_config(info: &ContainerInfo) -> Option<String> {
    let image = info.mesos.as_ref()?.image.as_ref()?.docker.as_ref()?;
    String::from_utf8(image.config.as_ref()?.data()?.to_vec()).ok()
}

/// The volumes of a task with the folder `dir`, and the files with secrets that they need. `sandbox` is the path at
/// which the task sees its sandbox, for relative targets.
/// # Errors
/// All invalid volumes.
pub fn volumes(
    info: &ContainerInfo,
    dir: &Path,
    sandbox: &Path,
) -> Result<(Vec<Mount>, Vec<SecretFile>), Vec<String>> {
    let (mut mounts, mut secrets, mut errors) = (Vec::new(), Vec::new(), Vec::new());
    for (index, volume) in info.volumes.iter().enumerate() {
        let path = &volume.container_path;
        if path.is_empty() || path.contains(':') {
            errors.push(format!("a volume has an invalid path in the container: '{path}'"));
            continue;
        }
        // `join` replaces the whole path if the second one is absolute.
        let target = sandbox.join(path);
        if shared_path(volume).is_some() || volume.as_shared().is_some() {
            continue;
        }
        match mount_source(volume, dir, index, &mut secrets) {
            Ok(source) => mounts.push(Mount {
                source,
                target: target.display().to_string(),
                read_only: volume.mode == VolumeMode::Ro,
            }),
            Err(cause) => errors.push(format!("the volume for {path}: {cause}")),
        }
    }
    if errors.is_empty() { Ok((mounts, secrets)) } else { Err(errors) }
}

/// The path of a volume in the sandbox of a task group's executor. [`volumes`] leaves such volumes out.
pub fn shared_path(volume: &Volume) -> Option<PathBuf> {
    let source = volume.source.as_ref().filter(|source| source.kind == "SANDBOX_PATH")?;
    let path = source.extra.get("sandbox_path").filter(|path| path["type"] == "PARENT")?;
    let path = mesoform_files::normalize(Path::new(path["path"].as_str()?));
    // `normalize` returns an absolute path.
    Some(path.components().skip(1).collect::<PathBuf>()).filter(|path| !path.as_os_str().is_empty())
}

/// The source of a volume. The content of a secret is added to `secrets`, for a file that is named after `index`.
fn mount_source(
    volume: &Volume,
    dir: &Path,
    index: usize,
    secrets: &mut Vec<SecretFile>,
) -> Result<Source, String> {
    if let Some(source) = &volume.source {
        if let ("DOCKER_VOLUME", Some(external)) = (source.kind.as_str(), &source.docker_volume) {
            return Ok(Source::External(external.clone()));
        }
        let secret = source.secret.as_ref().filter(|_| source.kind == "SECRET");
        let secret =
            secret.ok_or_else(|| format!("volumes of type {} are not supported", source.kind))?;
        let content = secret.data().ok_or("its secret has no value")?.to_vec();
        let path = dir.join("secrets").join(index.to_string());
        secrets.push(SecretFile { path: path.clone(), content });
        return Ok(Source::File(path));
    }
    match volume.host_path.as_deref() {
        None | Some("") => Err("it has no path on the host".into()),
        Some(path) if path.contains(':') => {
            Err(format!("{path}: paths with a colon cannot be mounted"))
        }
        Some(path) if path.starts_with('/') => Ok(Source::Host(PathBuf::from(path))),
        Some(path) => Ok(Source::Sandbox(PathBuf::from(path))),
    }
}

pub fn cpu_shares(cpus: f64) -> i64 {
    ((cpus * SHARES_PER_CORE) as i64).max(MIN_SHARES)
}
