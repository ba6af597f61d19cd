//! Converts containers in Mesos' format ([`ContainerInfo`](mesoform_mesos::ContainerInfo)) to
//! requests for an engine ([`Container`]), finds credentials for registries, and checks which paths
//! of the host may be mounted ([`HostPathPolicy`]).
//! To support another option of `docker run` in an app's `parameters`, add a line to the table in
//! `parameters.rs`.

mod credentials;
mod external;
mod from_mesos;
mod image;
mod overlay;
mod parameters;
mod paths;
pub mod pause;
mod resolver;
mod secure_open;
#[cfg(test)]
mod tests;

pub use credentials::{Credentials, credentials_in_sandbox};
pub use external::volume_request;
pub use from_mesos::{
    ContainerInputs, SecretFile, cpu_shares, from_mesos, published_ports, shared_path, volumes,
};
pub use image::ImageName;
pub use overlay::join_overlay;
pub use paths::HostPathPolicy;
pub use resolver::HostResolver;
pub use secure_open::{create_folder_in, open_in_sandbox, open_source, set_mode_755};

use bollard::auth::DockerCredentials;
use bollard::models::ContainerCreateBody;
use mesoform_mesos::DockerVolume;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The path of the sandbox in a container, as in Mesos.
pub const SANDBOX: &str = "/mnt/mesos/sandbox";
/// The slice of systemd for containers and executors.
pub const SLICE: &str = "mesoform-tasks.slice";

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
    /// A network of the engine that exists only while containers use it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group_network: Option<String>,
    /// Folders in persistent volumes, with the source of their first content.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fills: Vec<(ManagedFolder, String)>,
    /// Whether all its users can read its secrets.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shares_secrets: bool,
    /// Whether an end with status 0 is final.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_end: bool,
    /// The server that answers at Docker's resolver address, in a container of another engine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns_relay: Option<std::net::IpAddr>,
}

impl Container {
    /// The mounts whose source a task could replace with a symlink.
    pub fn replaceable_mounts(&self) -> impl Iterator<Item = &Mount> {
        self.mounts.iter().filter(|mount| mount.source.is_replaceable())
    }

    pub fn external_volumes(&self) -> impl Iterator<Item = &DockerVolume> {
        self.mounts.iter().filter_map(|mount| match &mount.source {
            Source::External(volume) => Some(volume),
            _ => None,
        })
    }

    pub fn has_external_volumes(&self) -> bool {
        self.external_volumes().next().is_some()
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
    /// Create symbolic links instead of mounts, which need root.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub as_links: bool,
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
    /// A named volume that a driver of the engine creates if it is missing.
    External(DockerVolume),
    Managed(ManagedFolder),
}

impl Source {
    /// Whether a task could replace it with a symlink.
    pub fn is_replaceable(&self) -> bool {
        match self {
            Self::Host(_) | Self::Sandbox(_) => true,
            Self::Managed(folder) => !folder.subfolder.as_os_str().is_empty(),
            Self::File(_) | Self::Volume(_) | Self::External(_) => false,
        }
    }
}

/// A folder of the agent outside of the task's own folder, such as a persistent volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManagedFolder {
    pub root: PathBuf,
    /// The part of `root` to mount, which is created if it is missing. Empty: all of it.
    pub subfolder: PathBuf,
    /// Whether the task's user becomes the owner of `root`.
    pub belongs_to_task: bool,
}

impl ManagedFolder {
    /// Creates the subfolder if it is missing, and returns its canonical path.
    /// # Errors
    /// `root` is missing, or the subfolder leads out of it. The error is a message for users.
    pub fn resolve(&self) -> Result<PathBuf, String> {
        create_folder_in(&self.root, &self.subfolder)
    }

    /// The folders among `mounts` whose owner becomes the task's user.
    pub fn of_task(mounts: &[Mount]) -> Vec<PathBuf> {
        let roots = mounts.iter().filter_map(|mount| match &mount.source {
            Source::Managed(folder) if folder.belongs_to_task => Some(folder.root.clone()),
            _ => None,
        });
        roots.collect()
    }
}
