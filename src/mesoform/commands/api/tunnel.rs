//! Connections through SSH, for clusters whose other ports cannot be reached.

use super::Stream;
use crate::commands::pipe::CONNECTED;
use mesoform_cluster::HostPaths;
use mesoform_transport::{Auth, Channel, Connection, Exit, TargetOptions, TransportError};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::sync::Mutex;

/// Services listen on all addresses of their host.
const LOOPBACK: &str = "127.0.0.1";
const PIPE_TIMEOUT: Duration = Duration::from_secs(15);
/// Limit for the text that a login shell prints before the command starts.
const MAX_GREETING_BYTES: usize = 64 << 10;
/// The exit code of a binary that does not know `mesoform pipe`.
const UNKNOWN_COMMAND: u32 = 5;

/// One SSH connection to a host, which carries all connections to its ports.
pub struct Tunnel {
    options: TargetOptions,
    connection: Mutex<Option<Arc<Connection>>>,
}

impl Tunnel {
    pub fn new(options: TargetOptions) -> Self {
        Self { options, connection: Mutex::default() }
    }

    /// Connects to a port of the host. Logs in again if the SSH connection was lost.
    pub async fn connect(&self, port: u16) -> Result<Stream, TransportError> {
        let shared = Connection::shared(&self.options.name);
        let connection = self.connection(shared).await?;
        match forward(&connection, port).await {
            Err(TransportError::Lost { .. }) => {
                self.connection.lock().await.take_if(|open| Arc::ptr_eq(open, &connection));
                forward(&*self.connection(None).await?, port).await
            }
            result => result,
        }
    }

    async fn connection(
        &self,
        shared: Option<Arc<Connection>>,
    ) -> Result<Arc<Connection>, TransportError> {
        let mut open = self.connection.lock().await;
        if let Some(connection) = open.clone().or(shared) {
            return Ok(open.insert(connection).clone());
        }
        let mut target = self.options.clone().resolve().await?;
        // Only the commands that set hosts up add keys to known_hosts.
        target.record_keys(false);
        let connection = Arc::new(Connection::open(&target, &Auth::from_environment()).await?);
        connection.share();
        Ok(open.insert(connection).clone())
    }
}

/// Uses the forwarding of sshd, or else `mesoform pipe` on the host.
async fn forward(connection: &Connection, port: u16) -> Result<Stream, TransportError> {
    if let Some(stream) = connection.forward(LOOPBACK, port).await? {
        return Ok(stream);
    }
    let program = HostPaths::system().bin.join("mesoform");
    let command = format!("exec {} pipe {LOOPBACK} {port}", program.display());
    let mut channel = connection.stream(&command).await?;
    let cause = match tokio::time::timeout(PIPE_TIMEOUT, wait_until_connected(&mut channel)).await {
        Ok(Ok(())) => return Ok(Box::new(channel)),
        Ok(Err(cause)) => cause,
        Err(_) => "no answer".to_owned(),
    };
    let (host, address) = (connection.target().name.clone(), LOOPBACK.to_owned());
    Err(TransportError::NotForwarded { host, address, port, cause })
}

async fn wait_until_connected(channel: &mut Channel) -> Result<(), String> {
    let mut greeting = Vec::new();
    while greeting.len() < MAX_GREETING_BYTES {
        let Ok(byte) = channel.read_u8().await else { break };
        greeting.push(byte);
        if greeting.ends_with(CONNECTED.as_bytes()) {
            return Ok(());
        }
    }
    Err(match channel.end.wait().await {
        Ok(Exit::Code(UNKNOWN_COMMAND)) => {
            "sshd forwards no connections, and the host's version of \
                                            mesoform cannot either; `mesoform up` upgrades it"
                .to_owned()
        }
        _ => channel.end.stderr().trim().trim_start_matches("mesoform: ").to_owned(),
    })
}
