use super::shared::Shared;
use super::stream::{read_message, write_message};
use crate::message::Transport;
use crate::responder::{Client, Decision};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

/// A further connection closes the oldest one, so that idle clients cannot lock out others.
const MAX_CONNECTIONS: usize = 256;
/// The time for a client to send its next query, or to read a response.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after an error, such as a lack of file descriptors.
const ERROR_PAUSE: Duration = Duration::from_millis(100);

pub async fn serve(listener: TcpListener, shared: Arc<Shared>) {
    let mut connections: VecDeque<AbortOnDropHandle<io::Result<()>>> = VecDeque::new();
    loop {
        match listener.accept().await {
            Ok((stream, client)) if shared.clients.identify(client.ip()) != Client::Foreign => {
                connections.retain(|connection| !connection.is_finished());
                if connections.len() == MAX_CONNECTIONS {
                    connections.pop_front();
                }
                let task = tokio::spawn(serve_connection(stream, shared.clone()));
                connections.push_back(AbortOnDropHandle::new(task));
            }
            Ok(_) => {}
            Err(error) => {
                tracing::debug!(%error, "cannot accept a connection");
                tokio::time::sleep(ERROR_PAUSE).await;
            }
        }
    }
}

async fn serve_connection(mut stream: TcpStream, shared: Arc<Shared>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let client = shared.clients.identify(stream.peer_addr()?.ip());
    loop {
        let packet = timeout(CLIENT_TIMEOUT, read_message(&mut stream)).await??;
        let response = match shared.decide(&packet, Transport::Tcp, client) {
            Decision::Ignore => return Ok(()),
            Decision::Respond(response) => response,
            Decision::Forward(request) => shared.forwarder.forward(&request).await,
        };
        timeout(CLIENT_TIMEOUT, write_message(&mut stream, &response)).await??;
    }
}
