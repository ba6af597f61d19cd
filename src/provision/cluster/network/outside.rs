//! Tries the ports of private apps from the operator's machine. Sends no data.

use futures::StreamExt as _;
use ipnet::IpNet;
use std::net::IpAddr;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(1);
const MAX_PARALLEL: usize = 100;
/// Nothing listens there, so an answer comes from a proxy that accepts all connections.
const DISCARD_PORT: u16 = 9;

#[derive(Debug, Default)]
pub(crate) struct Outside {
    /// The number of ports that did not answer.
    pub closed: usize,
    /// The number of ports that answered, since this machine may use them.
    pub trusted: usize,
    /// The host, the port and the task of each other one.
    pub open: Vec<(String, u16, String)>,
}

/// The ports of one host.
pub(crate) struct Target<'a> {
    pub host: &'a str,
    pub address: &'a str,
    /// The address of this machine that the host's sshd sees.
    pub client: Option<IpAddr>,
    /// Each with the id of its task.
    pub ports: &'a [(u16, String)],
}

/// `hosts` are the addresses of the cluster's hosts.
pub(crate) async fn try_from_here(
    targets: &[Target<'_>],
    hosts: &[IpAddr],
    networks: &[IpNet],
) -> Outside {
    let ports = targets.iter().flat_map(|target| target.ports.iter().map(move |it| (target, it)));
    let attempts = ports.map(|(target, (port, task))| async move {
        (target, *port, task, source_if_open(target.address, *port).await)
    });
    let mut attempts = futures::stream::iter(attempts).buffered(MAX_PARALLEL);
    let mut outside = Outside::default();
    while let Some((target, port, task, source)) = attempts.next().await {
        // Behind NAT, the host sees another address than this machine has.
        let is_trusted = |source: IpAddr| {
            let mut own = target.client.iter().chain([&source]);
            source.is_loopback()
                || hosts.contains(&source)
                || own.any(|address| networks.iter().any(|network| network.contains(address)))
        };
        match source {
            None => outside.closed += 1,
            Some(source) if is_trusted(source) => outside.trusted += 1,
            Some(_) => outside.open.push((target.host.to_owned(), port, task.clone())),
        }
    }
    outside
}

/// This machine's address in a connection to the port.
async fn source_if_open(address: &str, port: u16) -> Option<IpAddr> {
    let connect =
        async |port| timeout(TIMEOUT, TcpStream::connect((address, port))).await.ok()?.ok();
    let source = connect(port).await?.local_addr().ok()?.ip();
    connect(DISCARD_PORT).await.is_none().then_some(source)
}
