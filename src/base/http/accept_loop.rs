use crate::connection::{Connection, ServerContext};
use crate::log_throttle::LogThrottle;
use crate::slots::{ConnectionSlot, ConnectionSlots};
use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Pause after a failed `accept`, such as when the process has no file descriptors left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Idle time after which the kernel sends TCP keep-alive probes, and the number of probes before it
/// closes the connection.
const KEEPALIVE_TIME: Duration = Duration::from_secs(30);
const KEEPALIVE_PROBES: u32 = 3;
/// Time limit for the client's TCP acknowledgement of sent data. A host that has lost its network
/// connection sends no FIN.
const ACKNOWLEDGE_TIMEOUT: Duration = Duration::from_secs(60);

/// Accepts and serves connections until the shutdown, then stops listening and waits until the open
/// connections are drained. Dropping the future aborts all connections.
pub(crate) async fn serve(listener: TcpListener, server: SocketAddr, context: ServerContext) {
    let slots = ConnectionSlots::new(context.limits.max_connections, server)
        .sharing(context.limits.shared_connections.clone());
    let mut connections = JoinSet::new();
    let mut throttle = LogThrottle::default();
    loop {
        let accepted = tokio::select! {
            () = context.shutdown.cancelled() => break,
            accepted = accept(&listener, &slots) => accepted,
        };
        while connections.try_join_next().is_some() {}
        match accepted {
            Ok((stream, remote, slot)) => {
                connections.spawn(Connection::new(context.clone(), remote, slot).run(stream));
            }
            Err(error) => {
                if let Some(suppressed) = throttle.allow(Instant::now()) {
                    tracing::warn!(%error, suppressed, "cannot accept a connection");
                }
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    while connections.join_next().await.is_some() {}
}

/// Accepts the next connection and waits until it has a slot.
async fn accept(
    listener: &TcpListener,
    slots: &ConnectionSlots,
) -> io::Result<(TcpStream, SocketAddr, ConnectionSlot)> {
    let (stream, remote) = listener.accept().await?;
    // The socket options are an optimisation: the connection works without them.
    let _ = configure(&stream);
    let slot = slots.acquire(remote.ip()).await;
    Ok((stream, remote, slot))
}

fn configure(stream: &TcpStream) -> io::Result<()> {
    // Most responses are small. Nagle's algorithm would only delay them.
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    let probes = TcpKeepalive::new().with_time(KEEPALIVE_TIME).with_interval(KEEPALIVE_TIME / 3);
    socket.set_tcp_keepalive(&probes.with_retries(KEEPALIVE_PROBES))?;
    mesoform_platform::set_acknowledge_timeout(&socket, ACKNOWLEDGE_TIMEOUT)
}
