use bollard::errors::Error;
use std::path::{Path, PathBuf};
use std::time::Duration;
use thiserror::Error;

/// An error of a container engine.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum EngineError {
    #[error("{}: the container engine cannot be reached: {cause}", socket.display())]
    Unreachable { socket: PathBuf, cause: String },
    #[error("{}: the container engine did not answer within {limit:?}", socket.display())]
    Timeout { socket: PathBuf, limit: Duration },
    #[error("{}: the path of a socket must be UTF-8", path.display())]
    InvalidPath { path: PathBuf },
    /// The image, container or network does not exist.
    #[error("{message}")]
    NotFound { message: String },
    /// The container is already in the requested state, or the name is in use.
    #[error("{message}")]
    Conflict { message: String },
    #[error("the container engine rejected the request: {message}")]
    Refused { message: String },
    #[error("{}: the container engine's answer cannot be read: {cause}", socket.display())]
    Unreadable { socket: PathBuf, cause: String },
}

impl EngineError {
    pub(super) fn of(socket: &Path, error: &Error) -> Self {
        let socket = socket.to_owned();
        match error {
            Error::DockerResponseServerError { status_code, message } => {
                let message = message.trim().to_owned();
                // Podman reports a name conflict with status 500 instead of 409.
                let is_name_conflict =
                    message.contains("container name") && message.contains("already in use");
                match status_code {
                    404 => Self::NotFound { message },
                    304 | 409 => Self::Conflict { message },
                    _ if is_name_conflict => Self::Conflict { message },
                    _ => Self::Refused { message },
                }
            }
            Error::DockerStreamError { error } => {
                Self::Refused { message: error.trim().to_owned() }
            }
            // bollard's own time limit, which `Engine::connect` sets, has expired.
            Error::RequestTimeoutError => {
                Self::Timeout { socket, limit: super::SLOW_REQUEST_TIMEOUT }
            }
            Error::JsonDataError { .. }
            | Error::JsonSerdeError { .. }
            | Error::APIVersionParseError {} => {
                Self::Unreadable { socket, cause: error.to_string() }
            }
            other => Self::Unreachable { socket, cause: mesoform_errors::cause(other) },
        }
    }

    /// Whether the engine has sent a readable response. Otherwise the result of the request is unknown.
    pub fn is_response(&self) -> bool {
        matches!(self, Self::NotFound { .. } | Self::Conflict { .. } | Self::Refused { .. })
    }
}
