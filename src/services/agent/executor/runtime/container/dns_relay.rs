//! Answers at Docker's resolver address in a container of Podman, since many settings of nginx name that address.

use nix::sched::{CloneFlags, setns};
use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::net::{IpAddr, SocketAddr};
use tokio::net::UdpSocket;

const DOCKER_RESOLVER: &str = "127.0.0.11:53";
/// A further query takes the place of the oldest one.
const MAX_WAITING: usize = 256;
const MAX_PACKET: usize = 4096;

/// Relays the queries of the container with the process `pid` to `server`.
pub async fn run(pid: i32, server: IpAddr) {
    if let Err(error) = relay(pid, server).await {
        tracing::warn!(%error, "nothing answers at {DOCKER_RESOLVER} in the container");
    }
}

async fn relay(pid: i32, server: IpAddr) -> io::Result<()> {
    // Only this thread enters the container's network. The server then sees the container's address.
    let bind = move || {
        setns(File::open(format!("/proc/{pid}/ns/net"))?, CloneFlags::CLONE_NEWNET)?;
        io::Result::Ok([
            std::net::UdpSocket::bind(DOCKER_RESOLVER)?,
            std::net::UdpSocket::bind("0.0.0.0:0")?,
        ])
    };
    let sockets = std::thread::Builder::new()
        .spawn(bind)?
        .join()
        .map_err(|_| io::Error::other("the thread ended early"))??;
    let [inner, outer] = sockets
        .map(|socket| socket.set_nonblocking(true).and_then(|()| UdpSocket::from_std(socket)));
    let (inner, outer, server) = (inner?, outer?, SocketAddr::new(server, 53));
    let (mut waiting, mut query, mut answer) = (VecDeque::new(), [0; MAX_PACKET], [0; MAX_PACKET]);
    loop {
        tokio::select! {
            received = inner.recv_from(&mut query) => {
                let (size, client) = received?;
                waiting.truncate(MAX_WAITING);
                // A message begins with its id.
                waiting.push_front(([query[0], query[1]], client));
                let _ = outer.send_to(&query[..size], server).await;
            }
            received = outer.recv_from(&mut answer) => {
                let (size, sender) = received?;
                let index = waiting.iter().position(|(id, _)| sender == server && answer.starts_with(id));
                if let Some((_, client)) = index.and_then(|index| waiting.remove(index)) {
                    let _ = inner.send_to(&answer[..size], client).await;
                }
            }
        }
    }
}
