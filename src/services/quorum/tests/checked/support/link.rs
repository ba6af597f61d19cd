use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::sleep;

/// Which data a link forwards. It holds back all other data, like TCP over a network that loses
/// packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinkState {
    /// From the client to the server of the connection.
    pub outgoing: bool,
    /// From the server to the client.
    pub incoming: bool,
    /// All connections are closed when this number changes.
    pub reset_count: u64,
    /// Limit for each connection in bytes per millisecond.
    pub bytes_per_ms: Option<usize>,
}

/// A TCP proxy between two members, which the test can interrupt or slow down.
pub struct Link {
    address: SocketAddr,
    state: watch::Sender<LinkState>,
    task: AbortHandle,
}

impl Link {
    pub async fn to(target: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (state, state_receiver) = watch::channel(LinkState {
            outgoing: true,
            incoming: true,
            reset_count: 0,
            bytes_per_ms: None,
        });
        let task = tokio::spawn(async move {
            loop {
                let Ok((client, _)) = listener.accept().await else { continue };
                tokio::spawn(forward(client, target, state_receiver.clone()));
            }
        });
        Self { address, state, task: task.abort_handle() }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn set(&self, change: impl FnOnce(&mut LinkState)) {
        self.state.send_modify(change);
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn forward(client: TcpStream, target: SocketAddr, state: watch::Receiver<LinkState>) {
    let reset_count = state.borrow().reset_count;
    let Ok(server) = TcpStream::connect(target).await else { return };
    let _ = (client.set_nodelay(true), server.set_nodelay(true));
    let ((client_in, client_out), (server_in, server_out)) =
        (client.into_split(), server.into_split());
    let mut state_changes = state.clone();
    // When one direction ends, the whole connection is closed.
    tokio::select! {
        () = copy(client_in, server_out, state.clone(), |state| state.outgoing) => {}
        () = copy(server_in, client_out, state, |state| state.incoming) => {}
        _ = state_changes.wait_for(|state| state.reset_count != reset_count) => {}
    }
}

async fn copy(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut state: watch::Receiver<LinkState>,
    is_open: fn(&LinkState) -> bool,
) {
    let mut buffer = vec![0; 64 * 1024];
    loop {
        let Ok(read) = from.read(&mut buffer).await else { return };
        // Data that was read while the link was interrupted waits here.
        if state.wait_for(is_open).await.is_err() || read == 0 {
            return;
        }
        let bytes_per_ms = state.borrow().bytes_per_ms;
        if let Some(bytes_per_ms) = bytes_per_ms {
            sleep(Duration::from_micros((read * 1000 / bytes_per_ms) as u64)).await;
        }
        if to.write_all(&buffer[..read]).await.is_err() {
            return;
        }
    }
}
