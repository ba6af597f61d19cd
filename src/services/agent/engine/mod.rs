//! Clients of container engines: Docker, or Podman with the same API. The agent finds the engine
//! and removes unused containers and images. Executors run the containers.

pub mod containers;
mod error;
mod find;
pub mod images;
pub mod lenient;
mod socket;

pub use error::EngineError;
pub use find::{SearchResult, find, sockets};
pub use images::{PulledImage, SPARE_IMAGES};
pub use socket::SocketState;

use bollard::Docker;
use bollard::models::{ContainerInspectResponse, ImageInspect};
use bollard::query_parameters::{InspectContainerOptions, InspectImageOptions};
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Time limit for simple requests.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit for creating, starting and removing containers, which take long on a busy disk.
pub const SLOW_REQUEST_TIMEOUT: Duration = Duration::from_secs(120);

/// Pause between two requests to an engine that does not answer.
pub const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The label with the folder of the container's agent.
pub const AGENT_LABEL: &str = "mesoform.agent";
/// The label with the cluster's name.
pub const CLUSTER_LABEL: &str = "mesoform.cluster";
/// The label with the task's short name.
pub const TASK_LABEL: &str = "mesoform.task";

/// A container engine that responds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EngineInfo {
    pub socket: PathBuf,
    /// `docker` or `podman`.
    pub kind: String,
    pub version: String,
    /// The folders with images and containers. The first one has the images.
    pub data_dirs: Vec<PathBuf>,
    /// Whether SELinux is active, so that mounted files need a label that containers may read.
    pub selinux: bool,
    /// Whether containers are units of the host's systemd, in cgroup v2.
    pub uses_system_slices: bool,
    /// Whether a restart of the daemon ends all containers. Means nothing for Podman, which has none.
    pub lacks_live_restore: bool,
}

impl EngineInfo {
    pub fn is_podman(&self) -> bool {
        self.kind == "podman"
    }
}

/// `docker 20.10.24`.
impl fmt::Display for EngineInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.version)
    }
}

/// A client of a container engine. Each request uses a new connection, so that the engine may
/// restart.
#[derive(Clone)]
pub struct Engine {
    docker: Docker,
    socket: PathBuf,
}

impl Engine {
    /// Connects, and checks that the engine responds.
    /// # Errors
    /// Nothing listens on the socket, or the engine does not respond.
    pub async fn connect(socket: &Path) -> Result<Self, EngineError> {
        let path =
            socket.to_str().ok_or_else(|| EngineError::InvalidPath { path: socket.to_owned() })?;
        // This client sends no API version, so each engine uses its own. An older engine would refuse that of bollard.
        let docker = Docker::connect_with_host(&format!("unix://{path}"))
            .map_err(|e| EngineError::of(socket, &e))?
            .with_timeout(SLOW_REQUEST_TIMEOUT);
        let engine = Self { docker, socket: socket.to_owned() };
        // Unlike `/version`, for which Docker runs other programs, a ping takes less than a
        // millisecond.
        engine.send_request(REQUEST_TIMEOUT, |docker| async move { docker.ping().await }).await?;
        Ok(engine)
    }

    /// Sends a request with the time limit `limit`.
    /// # Errors
    /// The engine rejects the request, or does not respond.
    pub async fn send_request<T, F>(
        &self,
        limit: Duration,
        request: impl FnOnce(Docker) -> F,
    ) -> Result<T, EngineError>
    where
        F: Future<Output = Result<T, bollard::errors::Error>>,
    {
        let result = tokio::time::timeout(limit, request(self.docker.clone())).await;
        let result =
            result.map_err(|_| EngineError::Timeout { socket: self.socket.clone(), limit })?;
        result.map_err(|e| EngineError::of(&self.socket, &e))
    }

    /// The configuration and state of a container.
    ///
    /// # Errors
    /// There is no such container, or the engine does not answer.
    pub async fn inspect(&self, container: &str) -> Result<ContainerInspectResponse, EngineError> {
        let inspect = |docker: Docker| async move {
            lenient::container(
                docker.inspect_container(container, None::<InspectContainerOptions>).await,
            )
        };
        self.send_request(REQUEST_TIMEOUT, inspect).await
    }

    /// An image by its name or id; `None` if the engine does not have it.
    ///
    /// # Errors
    /// The engine does not answer.
    pub async fn find_image(&self, name: &str) -> Result<Option<ImageInspect>, EngineError> {
        let inspect = |docker: Docker| async move {
            docker.inspect_image(name, None::<InspectImageOptions>).await
        };
        match self.send_request(REQUEST_TIMEOUT, inspect).await {
            Ok(image) => Ok(Some(image)),
            Err(EngineError::NotFound { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Whether the engine is Podman.
    ///
    /// # Errors
    /// The engine does not answer.
    pub async fn is_podman(&self) -> Result<bool, EngineError> {
        let version = self
            .send_request(REQUEST_TIMEOUT, |docker| async move { docker.version().await })
            .await?;
        Ok(find::is_podman(&version))
    }

    /// The underlying client, for streaming requests.
    pub fn docker(&self) -> &Docker {
        &self.docker
    }

    /// Converts the error of a request that was sent through [`Engine::docker`].
    pub fn error(&self, error: &bollard::errors::Error) -> EngineError {
        EngineError::of(&self.socket, error)
    }
}
