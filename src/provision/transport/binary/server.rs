use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio_util::task::AbortOnDropHandle;

use super::artifact::{Artifact, VERSIONS_DIR};
use super::bootstrap_reply::{
    BootstrapError, BootstrapFailure, BootstrapReply, OFFERS, PREFIX, next_message,
};
use crate::channel::{ChannelEnd, ChannelReader, ChannelWriter};
use crate::connection::Connection;
use crate::shell::quote;
use crate::{Result, TransportError};

/// Interval of heartbeats to a host that serves the binary. The host stops serving after 30 seconds
/// without a heartbeat, since it may not otherwise notice that the connection is lost.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// A host that serves its binary to other hosts until this value is dropped.
#[derive(Debug)]
pub struct BinaryServer {
    pub port: u16,
    /// Random path of the URL.
    pub path: String,
    // These fields are held only to keep the server running. Dropping them stops the heartbeats and
    // closes the channel.
    _heartbeats: AbortOnDropHandle<()>,
    _output: ChannelReader,
    _end: ChannelEnd,
}

/// The message of a host that has started to serve its binary.
pub fn serving_message(port: u16) -> String {
    format!("{PREFIX}{OFFERS} {port}")
}

/// Starts a server for the installed binary at `address`. It runs as the login user, since it needs
/// no root privileges.
pub(crate) async fn serve_binary(
    connection: &Connection,
    artifact: &Artifact,
    address: &str,
) -> Result<BinaryServer> {
    let path = format!("{:032x}", rand::random::<u128>());
    let binary = format!("{VERSIONS_DIR}/{}/mesoform", artifact.version());
    let command = format!("exec {binary} pass-on --listen {} --path {path}", quote(address));
    let failed = |cause: String| TransportError::BinaryNotServed {
        host: connection.target().name.clone(),
        path: binary.clone(),
        cause,
    };
    let start_server = async {
        let mut channel = connection.stream(&command).await?;
        match next_message(&mut channel).await? {
            Ok(BootstrapReply::Offers(port)) => Ok((channel, port)),
            Ok(_) => Err(failed("unexpected answer".to_owned())),
            Err(
                BootstrapFailure::Reported(BootstrapError { message, .. })
                | BootstrapFailure::NoMessage(message),
            ) => Err(failed(message)),
        }
    };
    let result = tokio::time::timeout(START_TIMEOUT, start_server).await;
    let (channel, port) = result.unwrap_or_else(|_| Err(failed("timed out".to_owned())))?;
    let heartbeats = AbortOnDropHandle::new(tokio::spawn(send_heartbeats(channel.stdin)));
    Ok(BinaryServer {
        port,
        path,
        _heartbeats: heartbeats,
        _output: channel.stdout,
        _end: channel.end,
    })
}

async fn send_heartbeats(mut stdin: ChannelWriter) {
    let mut ticker = tokio::time::interval(HEARTBEAT_INTERVAL);
    loop {
        ticker.tick().await;
        if stdin.write_all(b"\n").await.is_err() || stdin.flush().await.is_err() {
            return;
        }
    }
}
