use crate::proxy::{Client, HttpProtocols, PortKind, serve};
use crate::slots::ConnectionSlots;
use crate::state::State;
use crate::workers::Workers;
use socket2::Socket;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// Pause after a failed `accept`, such as when the process has no file descriptors left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(250);

/// Accepts connections within the limits, and passes them to the workers.
#[derive(Debug)]
pub(crate) struct Acceptor {
    pub(super) state: Arc<State>,
    protocols: Arc<HttpProtocols>,
    slots: Arc<ConnectionSlots>,
    workers: Workers,
}

impl Acceptor {
    pub fn new(state: Arc<State>, protocols: HttpProtocols, workers: Workers) -> Self {
        let slots = Arc::new(ConnectionSlots::new(state.clone()));
        Self { state, protocols: Arc::new(protocols), slots, workers }
    }

    pub(super) async fn run(self: Arc<Self>, listener: AsyncFd<Socket>, port: u16, kind: PortKind) {
        // Unlike a listener of tokio, this leaves it to the worker to register the connection.
        let accept = |listener: &Socket| listener.accept4(libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK);
        loop {
            let (stream, remote) = match listener.async_io(Interest::READABLE, accept).await {
                Ok(accepted) => accepted,
                Err(error) if error.kind() == ErrorKind::ConnectionAborted => continue,
                Err(error) => {
                    tracing::warn!(%error, port, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            let Some(address) = remote.as_socket().map(|it| it.ip().to_canonical()) else {
                continue;
            };
            if let Some(slot) = self.slots.acquire(address) {
                let client = Client::new(self.state.clone(), address, port, kind, slot);
                self.workers.spawn(serve(stream.into(), client, self.protocols.clone()));
            }
        }
    }
}
