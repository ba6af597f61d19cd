//! Finds the socket at which an instance listens. Errors are messages for users.

use super::namespace;
use crate::executor::tree::Processes;
use crate::live_task::LiveTask;
use crate::sockets::{self, Socket};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use std::{fs, io};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

/// The scheduler waits 6 s for the agent.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
/// Docker's resolver listens at this address in each container.
const DOCKER_RESOLVER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 11);
const MAX_NAMED_PORTS: usize = 10;

/// The addresses to try, each with a socket in the network in which it is valid.
pub struct Destination(Vec<(TcpSocket, SocketAddr)>);

impl Destination {
    /// `instance` has tasks that share a network. This blocks the thread.
    pub fn find(instance: &[LiveTask], port: u16) -> Result<Self, String> {
        let pid = instance.iter().find_map(|task| task.process).ok_or("the task does not run")?.pid;
        let own_address = instance.iter().find_map(|task| task.addresses.first().copied());
        let network_of = |process: &str| fs::read_link(format!("/proc/{process}/ns/net")).ok();
        let process = pid.to_string();
        let is_separate = network_of(&process).is_some_and(|name| Some(name) != network_of("self"));
        let listeners = Vec::from_iter(sockets::tcp_listeners(&process));
        if is_separate {
            let addresses = addresses(&listeners, port)?;
            match Self::new(addresses, port, |ip| namespace::tcp_socket(pid, ip)) {
                Err(_) if own_address.is_some() => {}
                result => {
                    return result
                        .map_err(|error| format!("cannot enter the instance's network: {error}"));
                }
            }
        }
        let addresses = match own_address {
            Some(_) if is_only_on_loopback(&listeners, port) => {
                return Err("it listens only on the container's loopback address, which an agent \
                            without root cannot reach; let it listen on 0.0.0.0"
                    .to_owned());
            }
            // Without root, the agent cannot enter the containers of an engine that runs as root.
            Some(address) => vec![address],
            None => addresses(&own_listeners(instance, listeners, port)?, port)?,
        };
        let in_host =
            |ip: IpAddr| if ip.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() };
        Self::new(addresses, port, in_host)
            .map_err(|error| format!("cannot create a socket: {error}"))
    }

    fn new(
        addresses: Vec<IpAddr>,
        port: u16,
        socket_for: impl Fn(IpAddr) -> io::Result<TcpSocket>,
    ) -> io::Result<Self> {
        let with_socket = |ip| Ok((socket_for(ip)?, SocketAddr::new(ip, port)));
        addresses.into_iter().map(with_socket).collect::<io::Result<_>>().map(Self)
    }

    pub async fn connect(self) -> Result<TcpStream, String> {
        let connect = async {
            let mut first_error = None;
            for (socket, address) in self.0 {
                match socket.connect(address).await {
                    Ok(stream) => return Ok(stream),
                    Err(error) => first_error.get_or_insert(mesoform_errors::cause(&error)),
                };
            }
            Err(first_error.unwrap_or_default())
        };
        timeout(CONNECT_TIMEOUT, connect).await.map_err(|_| {
            format!("the instance accepts no connection within {} s", CONNECT_TIMEOUT.as_secs())
        })?
    }
}

/// Of the listeners in the host's network, those of the instance. The other services of the host stay out of reach.
fn own_listeners(
    instance: &[LiveTask],
    listeners: Vec<Socket>,
    port: u16,
) -> Result<Vec<Socket>, String> {
    let processes = Processes::read();
    let (mut inodes, mut assigned_ports) = (BTreeSet::new(), BTreeSet::new());
    for task in instance {
        let Some(main) = task.process else { continue };
        inodes.extend(sockets::of_task(main, &processes));
        // Without root, the agent cannot see the sockets of another user's container.
        if fs::read_dir(format!("/proc/{}/fd", main.pid)).is_err() {
            assigned_ports.extend(task.ports.iter().copied());
        }
    }
    let (own, others): (Vec<_>, Vec<_>) = listeners.into_iter().partition(|socket| {
        inodes.contains(&socket.inode) || assigned_ports.contains(&socket.local.port())
    });
    if others.iter().any(|socket| socket.local.port() == port) {
        return Err(
            "the instance uses the host's network, and the port is not one of its own".to_owned()
        );
    }
    Ok(own)
}

/// The addresses at which `listeners` accept connections to `port`.
fn addresses(listeners: &[Socket], port: u16) -> Result<Vec<IpAddr>, String> {
    let listeners = listeners.iter().map(|socket| socket.local);
    let listeners = listeners.filter(|address| address.ip() != DOCKER_RESOLVER);
    match listeners.clone().find(|address| address.port() == port).map(|address| address.ip()) {
        Some(IpAddr::V4(Ipv4Addr::UNSPECIFIED)) => Ok(vec![Ipv4Addr::LOCALHOST.into()]),
        // Such a socket usually accepts IPv4, and many containers have no IPv6 address.
        Some(IpAddr::V6(Ipv6Addr::UNSPECIFIED)) => {
            Ok(vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()])
        }
        Some(ip) => Ok(vec![ip]),
        None => {
            let ports = BTreeSet::from_iter(listeners.map(|address| address.port()));
            let ports = Vec::from_iter(ports.iter().take(MAX_NAMED_PORTS).map(u16::to_string));
            Err(if ports.is_empty() {
                "the instance listens on no TCP port".to_owned()
            } else {
                format!("the instance does not listen on it, but on {}", ports.join(", "))
            })
        }
    }
}

fn is_only_on_loopback(listeners: &[Socket], port: u16) -> bool {
    let mut at_port = listeners.iter().filter(|socket| socket.local.port() == port).peekable();
    at_port.peek().is_some() && at_port.all(|socket| socket.local.ip().is_loopback())
}
