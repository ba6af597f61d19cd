//! Forwards queries to the host's resolvers, without a cache.
//!
//! Equal queries share one exchange. This also ends loops: if a resolver sends a query back to this server, it only
//! waits for the exchange that caused it, until the time-out.

use super::resolvers::Resolvers;
use super::stream::{read_message, write_message};
use crate::message::{Request, Response, Transport};
use hickory_proto::op::{Header, MessageType, ResponseCode};
use hickory_proto::serialize::binary::BinDecodable as _;
use std::collections::HashMap;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::net::{TcpStream, UdpSocket};
use tokio::sync::watch;
use tokio::time::timeout;

/// The time for each resolver. The second one can still answer within the 5 s that clients wait.
const RESOLVER_TIMEOUT: Duration = Duration::from_secs(3);
/// Each exchange needs a socket and a buffer.
const MAX_EXCHANGES: usize = 512;
/// One byte more than the largest response that is asked for, so that a cut response is noticed.
const UDP_BUFFER: usize = 4097;

/// A query from [`Request::to_forwarded`].
type Query = (Transport, Vec<u8>);
/// Closed without a value if no resolver responds.
type Pending = watch::Receiver<Option<Arc<[u8]>>>;

pub struct Forwarder {
    own_address: SocketAddr,
    resolvers: Mutex<Resolvers>,
    exchanges: Mutex<HashMap<Query, Pending>>,
}

impl Forwarder {
    pub fn new(resolvers: Resolvers, own_address: SocketAddr) -> Self {
        Self { own_address, resolvers: Mutex::new(resolvers), exchanges: Mutex::default() }
    }

    /// The response for the client; SERVFAIL if no resolver has one.
    pub async fn forward(self: &Arc<Self>, request: &Request) -> Vec<u8> {
        match self.response(request).await {
            Some(response) if response.len() <= request.max_response_size().into() => response,
            Some(_) => {
                let mut response = Response::new(request, ResponseCode::NoError);
                response.metadata.truncation = true;
                response.finish()
            }
            None => Response::new(request, ResponseCode::ServFail).finish(),
        }
    }

    async fn response(self: &Arc<Self>, request: &Request) -> Option<Vec<u8>> {
        let mut pending = self.join_or_start((request.transport, request.to_forwarded()?))?;
        let response = pending.wait_for(Option::is_some).await.ok()?.clone()?;
        request.adopt_response(&response)
    }

    fn join_or_start(self: &Arc<Self>, query: Query) -> Option<Pending> {
        let mut exchanges = lock(&self.exchanges);
        if exchanges.contains_key(&query) || exchanges.len() == MAX_EXCHANGES {
            return exchanges.get(&query).cloned();
        }
        let (sender, pending) = watch::channel(None);
        exchanges.insert(query.clone(), pending.clone());
        let this = self.clone();
        tokio::spawn(async move {
            let response = this.ask_resolvers(&query).await;
            lock(&this.exchanges).remove(&query);
            sender.send_replace(response.map(Arc::from));
        });
        Some(pending)
    }

    /// Asks one resolver after the other, as the C library does.
    async fn ask_resolvers(&self, (transport, query): &Query) -> Option<Vec<u8>> {
        let servers = lock(&self.resolvers).in_order(self.own_address);
        for server in servers {
            let exchange = timeout(RESOLVER_TIMEOUT, exchange(server, *transport, query.clone()));
            match exchange.await.unwrap_or_else(|elapsed| Err(elapsed.into())) {
                Ok((ResponseCode::ServFail | ResponseCode::Refused | ResponseCode::NotImp, _)) => {}
                Ok((_, response)) => return Some(response),
                Err(error) => {
                    tracing::debug!(%error, %server, "a resolver does not answer");
                    lock(&self.resolvers).note_failure(server);
                }
            }
        }
        None
    }
}

/// Sends a query with a random id from a random port, so that others cannot guess a valid response (RFC 5452).
async fn exchange(
    server: SocketAddr,
    transport: Transport,
    mut query: Vec<u8>,
) -> io::Result<(ResponseCode, Vec<u8>)> {
    let id: u16 = rand::random();
    query[..2].copy_from_slice(&id.to_be_bytes());
    let code_of = |response: &[u8]| {
        let Header { metadata, .. } = Header::from_bytes(response).ok()?;
        let is_response = metadata.id == id && metadata.message_type == MessageType::Response;
        is_response.then_some(metadata.response_code)
    };
    if transport == Transport::Tcp {
        let mut stream = TcpStream::connect(server).await?;
        write_message(&mut stream, &query).await?;
        let response = read_message(&mut stream).await?;
        return Ok((code_of(&response).ok_or(io::ErrorKind::InvalidData)?, response));
    }
    let socket = match server {
        SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?,
        SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).await?,
    };
    socket.connect(server).await?;
    socket.send(&query).await?;
    loop {
        let mut response = vec![0; UDP_BUFFER];
        let size = socket.recv(&mut response).await?;
        response.truncate(size);
        if response.len() < UDP_BUFFER
            && let Some(code) = code_of(&response)
        {
            return Ok((code, response));
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
