//! Converts containers in Mesos' format ([`ContainerInfo`](mesoform_mesos::ContainerInfo)) to
//! requests for an engine ([`Container`]), finds credentials for registries, and checks which paths
//! of the host may be mounted ([`HostPathPolicy`]).
//! To support another option of `docker run` in an app's `parameters`, add a line to the table in
//! `parameters.rs`.

mod credentials;
mod from_mesos;
mod image;
mod overlay;
mod parameters;
mod paths;
mod resolver;
mod secure_open;
#[cfg(test)]
mod tests;

pub use credentials::{Credentials, credentials_in_sandbox};
pub use from_mesos::{ContainerInputs, SecretFile, from_mesos, volumes};
pub use image::ImageName;
pub use overlay::join_overlay;
pub use paths::HostPathPolicy;
pub use resolver::HostResolver;
pub use secure_open::{create_folder_in, open_in_sandbox, open_source, set_mode_755};

use bollard::auth::DockerCredentials;
use bollard::models::ContainerCreateBody;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The path of the sandbox in a container, as in Mesos.
pub const SANDBOX: &str = "/mnt/mesos/sandbox";

/// A request to create a container, as the agent prepares it. The executor adds the settings that
/// depend on the image.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Container {
    /// The engine's socket.
    pub engine: PathBuf,
    pub name: String,
    pub image: ImageName,
    /// Pull the image even if the host has it.
    pub force_pull: bool,
    pub body: ContainerCreateBody,
    /// Whether the task starts in the sandbox if neither `body` nor the image has a working directory.
    #[serde(default)]
    pub starts_in_sandbox: bool,
    /// The fallback if the user in `body` does not exist in the image. An empty string selects the image's default
    /// user. With `None`, the container fails to start instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fallback_user: Option<String>,
    /// If the container is in the overlay network: the file in which that service describes the host's network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overlay: Option<PathBuf>,
    pub ports: Vec<Port>,
    pub mounts: Vec<Mount>,
    /// The paths of the host that may be mounted.
    pub host_paths: HostPathPolicy,
    /// A `config.json` from the task's definition.
    pub registry_config: Option<String>,
    /// The agent's credentials for the image's registry, or the reason why they cannot be used.
    pub credentials: Result<Option<DockerCredentials>, String>,
    /// Whether the engine labels files for SELinux.
    pub selinux: bool,
}

impl Container {
    /// The mounts whose source a task could replace with a symlink: host paths and folders in the sandbox.
    pub fn replaceable_mounts(&self) -> impl Iterator<Item = &Mount> {
        self.mounts
            .iter()
            .filter(|mount| matches!(mount.source, Source::Host(_) | Source::Sandbox(_)))
    }

    /// In bytes; `None`: unlimited.
    pub fn memory_limit(&self) -> Option<u64> {
        self.body.host_config.as_ref()?.memory?.try_into().ok()
    }
}

/// A host port that is mapped to the container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Port {
    pub host: u16,
    /// The port in the container. 0: the next free port that the image exposes for this protocol,
    /// or if there is none, the same as `host`.
    pub container: u16,
    pub protocol: String,
}

/// The volumes of a task without an image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandVolumes {
    /// Ordered so that a mount comes before the mounts nested in it.
    pub mounts: Vec<Mount>,
    /// The paths of the host that may be mounted, or hidden by a mount.
    pub host_paths: HostPathPolicy,
}

/// A folder or file that is mounted into the container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    pub source: Source,
    pub target: String,
    pub read_only: bool,
}

/// The source of a mount.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Source {
    /// A path of the host.
    Host(PathBuf),
    /// A file that the agent creates for the task.
    File(PathBuf),
    /// A folder in the sandbox, created if it is missing.
    Sandbox(PathBuf),
    /// A named volume of the engine.
    Volume(String),
}
