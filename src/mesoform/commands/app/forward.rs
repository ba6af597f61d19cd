//! `mesoform app forward`: relays the connections to local ports into an instance, through the API.

use super::logs::target;
use super::lookup::with_advice;
use crate::cli::PortMapping;
use crate::commands::api::ErrorResponse;
use crate::commands::ctrl_c::ctrl_c;
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use anyhow::anyhow;
use axum::http::StatusCode;
use futures::StreamExt as _;
use futures::future::select_all;
use futures::stream::FuturesUnordered;
use mesoform_api::routes::Forward;
use mesoform_errors::cause;
use mesoform_streams::forward::{Failure, PROTOCOL, relay};
use serde_json::json;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;

/// An agent forwards no more than this, either.
const MAX_CONNECTIONS: usize = 256;
/// Each connection begins with TLS handshakes on two or three hosts. A burst waits here, where no time limit runs.
const MAX_STARTING: usize = 8;
/// The pause after a failure to accept, such as a lack of file descriptors.
const ACCEPT_DELAY: Duration = Duration::from_millis(100);

struct Port {
    listener: TcpListener,
    address: SocketAddr,
    remote: u16,
}

pub async fn run(session: &Session, id: &str, mappings: &[PortMapping]) -> anyhow::Result<Exit> {
    tokio::select! {
        biased;
        _ = ctrl_c() => Ok(Exit::Interrupted),
        result = forward(session, id, mappings) => result,
    }
}

async fn forward(session: &Session, id: &str, mappings: &[PortMapping]) -> anyhow::Result<Exit> {
    anyhow::ensure!(!mappings.is_empty(), "name a port of the instance, such as 5432");
    let mut ports = Vec::new();
    for mapping in mappings {
        ports.push(Port::bind(*mapping).await?);
    }
    for port in &ports {
        check(session, id, port.remote).await?;
    }
    for Port { address, remote, .. } in &ports {
        let cluster = session.client.cluster();
        let line =
            format!("forwarding {address} to port {remote} of {id} in the cluster {cluster}");
        let fields =
            json!({ "address": address, "localPort": address.port(), "port": remote, "id": id });
        session.say(&line, "listening", fields)?;
    }
    let starting = Semaphore::new(MAX_STARTING);
    let mut connections = FuturesUnordered::new();
    loop {
        let accepts = ports.iter().map(|port| Box::pin(port.accept(session)));
        let (port, socket) = tokio::select! {
            (accepted, ..) = select_all(accepts) => accepted,
            Some(()) = connections.next() => continue,
        };
        if connections.len() < MAX_CONNECTIONS {
            connections.push(port.serve(session, id, socket, &starting));
        } else {
            port.report(
                session,
                &format!("{MAX_CONNECTIONS} connections are open already; close some"),
            );
        }
    }
}

/// Fails early if no connection can succeed. An instance that does not run or listen may do so later.
async fn check(session: &Session, id: &str, port: u16) -> anyhow::Result<()> {
    let call = target(Forward, id, None).with("port", port).with("dryRun", true);
    let Err(error) = session.client.upgrade(&call.target, PROTOCOL).await else { return Ok(()) };
    match error.downcast_ref() {
        Some(ErrorResponse {
            status: StatusCode::CONFLICT | StatusCode::BAD_GATEWAY,
            message,
            ..
        }) => {
            session.warn_once(message);
            Ok(())
        }
        _ => Err(with_advice(&session.client, id, error).await),
    }
}

impl Port {
    async fn bind(PortMapping { local, remote }: PortMapping) -> anyhow::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, local)).await.map_err(|error| {
            let cause = match error.kind() {
                ErrorKind::AddrInUse => "the port is in use".to_owned(),
                ErrorKind::PermissionDenied => "only root may use this port".to_owned(),
                _ => cause(&error),
            };
            anyhow!(
                "cannot listen on 127.0.0.1:{local}: {cause}; choose another local port with \
                 LOCAL:{remote}, or any free one with 0:{remote}"
            )
        })?;
        Ok(Self { address: listener.local_addr()?, listener, remote })
    }

    async fn accept(&self, session: &Session) -> (&Self, TcpStream) {
        loop {
            match self.listener.accept().await {
                Ok((socket, _)) => return (self, socket),
                Err(error) => {
                    let (address, cause) = (self.address, cause(&error));
                    session.warn_once(&format!("cannot accept a connection to {address}: {cause}"));
                    tokio::time::sleep(ACCEPT_DELAY).await;
                }
            }
        }
    }

    /// The scheduler chooses the instance for each connection, so the next one reaches a replacement.
    async fn serve(&self, session: &Session, id: &str, socket: TcpStream, starting: &Semaphore) {
        let call = target(Forward, id, None).with("port", self.remote);
        let turn = starting.acquire().await;
        let upgraded = session.client.upgrade(&call.target, PROTOCOL).await;
        drop(turn);
        let connection = match upgraded {
            Ok(connection) => connection,
            Err(error) => {
                let _ = socket.set_zero_linger();
                return self.report(session, &format!("{error:#}"));
            }
        };
        let cause = match relay(socket, connection).await {
            // The local program knows that it has aborted its connection.
            Ok(()) | Err(Failure::Socket(_)) => return,
            Err(Failure::Peer(cause)) => format!("the instance has aborted it: {cause}"),
            Err(Failure::Lost(error)) => {
                format!("the connection to the scheduler or the agent was lost: {}", cause(&error))
            }
        };
        self.report(session, &cause);
    }

    fn report(&self, session: &Session, cause: &str) {
        let Self { address, remote, .. } = self;
        if session.is_json() {
            print_event("failed", json!({ "address": address, "port": remote, "message": cause }));
        } else {
            session.warn(&format!("a connection to {address} has failed: {cause}"));
        }
    }
}
