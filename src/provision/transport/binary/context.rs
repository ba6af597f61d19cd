use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};

use super::artifact::Artifact;
use super::bootstrap_reply::{BootstrapError, BootstrapFailure, BootstrapReply, next_message};
use crate::channel::Channel;
use crate::connection::Connection;
use crate::shell::quote;
use crate::{Result, TransportError};

/// Bytes between two progress reports.
const CHUNK_SIZE: usize = 256 * 1024;

/// Called with the number of bytes sent, and their total.
pub type UploadProgress<'a> = dyn Fn(u64, u64) + Send + Sync + 'a;

const BOOTSTRAP: &str = include_str!("bootstrap.sh");

/// What `bootstrap.sh` does on a host without the binary.
#[derive(Debug, Clone, Copy)]
pub(super) enum OnMissing {
    /// It waits for instructions on standard input.
    Wait,
    Fail,
}

/// The parameters of one upload.
#[derive(Debug)]
pub(super) struct UploadContext<'a> {
    host: &'a str,
    /// The folder of the version on the host.
    path: String,
    pub artifact: &'a Artifact,
}

impl<'a> UploadContext<'a> {
    /// `versions_dir` is the folder on the host that has a folder for each version.
    pub fn new(connection: &'a Connection, artifact: &'a Artifact, versions_dir: &str) -> Self {
        let path = format!("{versions_dir}/{}", artifact.version());
        Self { host: connection.target().name.as_str(), path, artifact }
    }

    /// The command that runs `bootstrap.sh`, which ends by executing the binary with `arguments`.
    pub fn bootstrap(&self, on_missing: OnMissing, arguments: &str) -> String {
        let mode = match on_missing {
            OnMissing::Wait => "ask",
            OnMissing::Fail => "never",
        };
        let program: String = BOOTSTRAP
            .lines()
            .filter(|line| !line.starts_with('#'))
            .fold(String::new(), |program, line| program + line + "\n");
        format!(
            "exec sh -c {} mesoform {} {} {} {} {mode} {arguments}",
            quote(&program),
            quote(&self.path),
            self.artifact.sha256(),
            self.artifact.cksum(),
            self.artifact.size(),
        )
    }

    /// Waits until the host has the binary and executes it, and then returns the channel.
    pub async fn wait_until_ready(&self, mut channel: Channel) -> Result<Channel> {
        match self.read_reply(&mut channel).await? {
            BootstrapReply::Ready => Ok(channel),
            _ => Err(TransportError::BinaryMissing {
                host: self.host.to_owned(),
                path: self.path.clone(),
                version: self.artifact.version().to_owned(),
            }),
        }
    }

    pub async fn read_reply(&self, channel: &mut Channel) -> Result<BootstrapReply> {
        match next_message(channel).await? {
            Ok(reply) => Ok(reply),
            Err(BootstrapFailure::Reported(error)) => Err(self.bootstrap_error(&error)),
            Err(BootstrapFailure::NoMessage(message)) => Err(self.install_error(message)),
        }
    }

    fn bootstrap_error(&self, error: &BootstrapError) -> TransportError {
        // Errors other than `full` (no disk space) and `root` (missing privileges) can be caused by
        // a damaged cache file, which makes gunzip or the hash check fail on the host.
        if !matches!(error.kind.as_str(), "full" | "root") {
            self.artifact.delete_cache();
        }
        match error.kind.as_str() {
            "full" => TransportError::DiskFull {
                host: self.host.to_owned(),
                path: self.path.clone(),
                needed: self.artifact.size(),
                free: error.message.clone(),
            },
            "hash" => self.install_error(format!(
                "the hash of the received file ({}) is wrong; try again",
                error.message
            )),
            "root" => self.install_error(format!(
                "{}; connect as root, or set ansible_become=yes",
                error.message
            )),
            _ => self.install_error(error.message.clone()),
        }
    }

    fn install_error(&self, cause: String) -> TransportError {
        let (host, path) = (self.host.to_owned(), self.path.clone());
        TransportError::BinaryNotInstalled { host, path, cause: cause.trim().to_owned() }
    }
}

/// Sends `total` bytes of `source`. If it has fewer, ends the input, so that the host does not wait for the rest.
/// Ignores write errors, since the next message or the exit status reports the cause.
pub(super) async fn send(
    channel: &mut Channel,
    source: impl AsyncRead + Unpin,
    total: u64,
    progress: &UploadProgress<'_>,
) {
    let (mut source, mut chunk, mut sent) = (source.take(total), vec![0; CHUNK_SIZE], 0);
    while let Ok(length @ 1..) = source.read(&mut chunk).await {
        if channel.stdin.write_all(&chunk[..length]).await.is_err() {
            return;
        }
        sent += length as u64;
        progress(sent, total);
    }
    let _ =
        if sent == total { channel.stdin.flush().await } else { channel.stdin.shutdown().await };
}
