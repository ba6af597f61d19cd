//! Many idle TCP connections without a TLS handshake do not block clients and members.

// Only tests use this code.
#![allow(clippy::unwrap_used, clippy::expect_used)]

use crate::common::Cluster;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;

/// More than twice the limit for concurrent TLS handshakes.
const IDLE_CONNECTIONS: usize = 600;
/// The delay before a closed connection is opened again.
const RECONNECT_DELAY: Duration = Duration::from_secs(3);
/// The address of clients and members.
const CLIENT_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
/// Another local address, which no client or member uses.
const OTHER_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 9));

#[tokio::test]
async fn idle_connections_from_another_address_do_not_block_clients() {
    check_client_is_served(OTHER_ADDRESS).await;
}

#[tokio::test]
async fn idle_connections_from_the_same_address_do_not_block_clients() {
    check_client_is_served(CLIENT_ADDRESS).await;
}

#[tokio::test]
async fn idle_connections_do_not_block_voters() {
    let mut cluster = Cluster::up(3).await;
    cluster.client(1).ready().await;
    let ports = cluster.slots().into_iter().map(|slot| cluster.settings(slot).listen_peer);
    let _idle = connections(ports, OTHER_ADDRESS).await;
    cluster.kill(3);
    cluster.start(3).await;
    // The third member connects to the others, and they connect to it.
    let mut client = cluster.client(3);
    client.ready().await;
    client.retry_put("a", "1").await;
    cluster.kill(2);
    client.retry_put("a", "2").await;
}

/// Opens idle connections from this address to both ports of a member, and checks that a client is served.
async fn check_client_is_served(from: IpAddr) {
    let cluster = Cluster::up(1).await;
    cluster.client(1).ready().await;
    let settings = cluster.settings(1);
    let _idle = connections([settings.listen_client, settings.listen_peer], from).await;
    cluster.client(1).retry_put("a", "1").await;
}

async fn connections(
    ports: impl IntoIterator<Item = SocketAddr>,
    from: IpAddr,
) -> Vec<IdleConnections> {
    // Both ends of each connection are in this process.
    let (_, hard_limit) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, hard_limit, hard_limit).unwrap();
    let mut connections = Vec::new();
    for port in ports {
        connections.push(IdleConnections::open(port, from).await);
    }
    connections
}

/// Idle connections to one port, which are closed on drop.
struct IdleConnections {
    _idle: JoinSet<()>,
}

impl IdleConnections {
    /// Returns when all connections are established, or wait in the kernel's queue.
    async fn open(port: SocketAddr, from: IpAddr) -> Self {
        let mut idle = JoinSet::new();
        for _ in 0..IDLE_CONNECTIONS {
            let first = connect(port, from).await.expect("the connections cannot be opened");
            idle.spawn(keep_idle(first, port, from));
        }
        Self { _idle: idle }
    }
}

async fn keep_idle(first: TcpStream, port: SocketAddr, from: IpAddr) {
    let mut stream = Some(first);
    loop {
        if let Some(mut stream) = stream {
            // The server sends nothing, so this waits until it closes the connection.
            let _ = stream.read(&mut [0]).await;
        }
        tokio::time::sleep(RECONNECT_DELAY).await;
        stream = connect(port, from).await.ok();
    }
}

async fn connect(port: SocketAddr, from: IpAddr) -> std::io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(SocketAddr::new(from, 0))?;
    socket.connect(port).await
}
