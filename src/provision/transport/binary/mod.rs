//! Uploads the binary and starts a session with it on the same channel.
//!
//! The shell script `bootstrap.sh` checks whether the host has the binary. If not, it reads the
//! announced number of bytes from standard input, verifies the binary, moves it atomically to
//! its folder, and executes it. The input after these bytes belongs to the session. With a slow
//! uplink, the host can download the binary from another host instead ([`WaitingHost`],
//! [`BinaryServer`]).

mod artifact;
mod bootstrap_reply;
mod cache;
mod cksum;
mod context;
mod folder;
mod server;
#[cfg(test)]
mod tests;
mod waiting_host;

use crate::channel::Channel;
use crate::connection::Connection;
use crate::{Result, TransportError};

pub use artifact::{Artifact, VERSIONS_DIR};
use bootstrap_reply::{BootstrapError, BootstrapFailure, BootstrapReply, PREFIX, next_message};
pub use context::UploadProgress;
use context::{OnMissing, UploadContext};
use server::serve_binary;
pub use server::{BinaryServer, serving_message};
pub use waiting_host::{BinaryStatus, BinaryUrl, FetchResult, WaitingHost};

/// Arguments of the binary for a session.
pub const SESSION_ARGUMENTS: &str = "apply --session";

/// When to upload the binary before a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UploadMode {
    /// Upload the binary if the host lacks it, or has a damaged one.
    IfMissing,
    /// The host is known to have the binary: fail if it does not.
    Never,
}

impl Connection {
    /// Starts a session with the installed version of mesoform, or returns `None` if none is
    /// installed.
    pub async fn installed_session(&self) -> Result<Option<Channel>> {
        start_installed(self).await
    }

    /// Starts `mesoform apply --session` as root with exactly this binary, and uploads it first
    /// according to `upload_mode`. The returned channel belongs to the session.
    pub async fn session(
        &self,
        artifact: &Artifact,
        upload_mode: UploadMode,
        progress: &UploadProgress<'_>,
    ) -> Result<Channel> {
        self.session_in(VERSIONS_DIR, SESSION_ARGUMENTS, artifact, upload_mode, progress).await
    }

    /// Same as [`Connection::session`], with another folder on the host and other arguments.
    pub async fn session_in(
        &self,
        versions_dir: &str,
        arguments: &str,
        artifact: &Artifact,
        upload_mode: UploadMode,
        progress: &UploadProgress<'_>,
    ) -> Result<Channel> {
        session(self, artifact, upload_mode, arguments, versions_dir, progress).await
    }

    /// Starts `mesoform apply --session` if the host has this binary. Otherwise the host waits for
    /// an upload, or for an instruction to download the binary.
    pub async fn try_session<'a>(&'a self, artifact: &'a Artifact) -> Result<BinaryStatus<'a>> {
        start_or_wait(self, artifact, SESSION_ARGUMENTS, VERSIONS_DIR).await
    }

    /// Same as [`Connection::try_session`], with another folder on the host and other arguments.
    pub async fn try_session_in<'a>(
        &'a self,
        versions_dir: &str,
        arguments: &str,
        artifact: &'a Artifact,
    ) -> Result<BinaryStatus<'a>> {
        start_or_wait(self, artifact, arguments, versions_dir).await
    }

    /// Makes the host serve its binary to other hosts over HTTP at `address`, until the returned
    /// value is dropped.
    pub async fn serve_binary(&self, artifact: &Artifact, address: &str) -> Result<BinaryServer> {
        serve_binary(self, artifact, address).await
    }
}

async fn session(
    connection: &Connection,
    artifact: &Artifact,
    upload_mode: UploadMode,
    arguments: &str,
    versions_dir: &str,
    progress: &UploadProgress<'_>,
) -> Result<Channel> {
    if upload_mode == UploadMode::IfMissing {
        return match start_or_wait(connection, artifact, arguments, versions_dir).await? {
            BinaryStatus::Present(channel) => Ok(channel),
            BinaryStatus::Missing(host) => host.upload(progress).await,
        };
    }
    let context = UploadContext::new(connection, artifact, versions_dir);
    let command = context.bootstrap(OnMissing::Fail, arguments);
    context.wait_until_ready(connection.stream_as_root(&command).await?).await
}

/// Starts a session if the host has the binary. Otherwise the host waits for the binary.
async fn start_or_wait<'a>(
    connection: &'a Connection,
    artifact: &'a Artifact,
    arguments: &str,
    versions_dir: &str,
) -> Result<BinaryStatus<'a>> {
    let context = UploadContext::new(connection, artifact, versions_dir);
    let command = context.bootstrap(OnMissing::Wait, arguments);
    let mut channel = connection.stream_as_root(&command).await?;
    Ok(match context.read_reply(&mut channel).await? {
        BootstrapReply::Missing(_) => BinaryStatus::Missing(WaitingHost { channel, context }),
        _ => BinaryStatus::Present(channel),
    })
}

/// Symlink to the installed version.
const INSTALLED: &str = "/opt/mesoform/bin/mesoform";

/// Starts a session with the installed version.
async fn start_installed(connection: &Connection) -> Result<Option<Channel>> {
    let print_reply = format!("printf '{PREFIX}%s\\n'");
    let command = format!(
        "if [ -x {INSTALLED} ]; then {print_reply} ready; exec {INSTALLED} {SESSION_ARGUMENTS}; fi; {print_reply} missing"
    );
    let mut channel = connection.stream_as_root(&command).await?;
    let host = connection.target().name.as_str();
    match next_message(&mut channel).await? {
        Ok(BootstrapReply::Ready) => Ok(Some(channel)),
        Ok(_) => Ok(None),
        Err(
            BootstrapFailure::Reported(BootstrapError { message: cause, .. })
            | BootstrapFailure::NoMessage(cause),
        ) => {
            let path = INSTALLED.to_owned();
            Err(TransportError::BinaryNotInstalled { host: host.to_owned(), path, cause })
        }
    }
}
