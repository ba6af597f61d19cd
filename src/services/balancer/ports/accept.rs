use crate::proxy::{Client, HttpProtocols, PortKind, serve};
use crate::slots::ConnectionSlots;
use crate::state::State;
use crate::workers::Workers;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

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

    pub(super) async fn run(self: Arc<Self>, listener: TcpListener, port: u16, kind: PortKind) {
        loop {
            let (stream, remote) = match listener.accept().await {
                Ok(accepted) => accepted,
                Err(error) if error.kind() == ErrorKind::ConnectionAborted => continue,
                Err(error) => {
                    tracing::warn!(%error, port, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            let address = remote.ip().to_canonical();
            let Some(slot) = self.slots.acquire(address) else {
                self.state.totals.refused_connections.add(1);
                continue;
            };
            // The worker registers it with its own runtime.
            let Ok(stream) = stream.into_std() else { continue };
            let client = Client::new(self.state.clone(), address, port, kind, slot);
            self.workers.spawn(serve(stream, client, self.protocols.clone()));
        }
    }
}
