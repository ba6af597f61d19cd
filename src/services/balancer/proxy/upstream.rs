//! The connections to instances. Each thread keeps its own idle ones.

use super::request_body::RequestBody;
use crate::routing::Member;
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::{TrySendError, http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use socket2::{SockRef, TcpKeepalive};
use std::cell::RefCell;
use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

/// Limit for the idle HTTP/1 connections of one thread.
const MAX_IDLE: usize = 256;
const MAX_IDLE_TIME: Duration = Duration::from_secs(30);
/// Servers close idle connections after two seconds or more.
const RECENT: Duration = Duration::from_secs(1);
const SWEEP_INTERVAL: Duration = Duration::from_millis(500);
/// A host that has lost its power closes no connection. The kernel gives up on a pooled connection
/// when the host has acknowledged neither data nor probes for this time.
const DEAD_HOST_TIME: Duration = Duration::from_secs(4);
/// Limit for the buffers of a connection, and so for the head of a response.
const MAX_BUFFER: usize = 128 << 10;

/// Which connection a request may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reuse {
    /// The request can be repeated if the instance closes the connection at the same moment.
    Any,
    /// Only a connection that the instance is not about to close.
    Recent,
    /// A new connection, which later requests may use.
    Later,
    /// A connection of its own, without `DEAD_HOST_TIME`: the kernel would also apply that to an
    /// instance that reads slowly.
    Never,
    /// The HTTP/2 connection that all calls share.
    Http2,
    NewHttp2,
}

impl Reuse {
    pub fn with_new_connection(self) -> Self {
        match self {
            Self::Any | Self::Recent => Self::Later,
            Self::Http2 => Self::NewHttp2,
            other => other,
        }
    }
}

#[derive(Debug)]
pub(super) enum Upstream {
    Http1 { sender: http1::SendRequest<RequestBody>, is_reusable: bool },
    Http2(http2::SendRequest<RequestBody>),
}

#[derive(Default)]
struct IdleConnections {
    /// By the id and the address of the member.
    members: HashMap<(u64, SocketAddr), MemberConnections>,
    http1_count: usize,
}

struct MemberConnections {
    member: Arc<Member>,
    /// With the time of the last use; the newest is the last.
    http1: Vec<(http1::SendRequest<RequestBody>, Instant)>,
    http2: Option<(http2::SendRequest<RequestBody>, Instant)>,
}

thread_local! {
    static IDLE: RefCell<IdleConnections> = RefCell::default();
}

impl Upstream {
    pub fn from_pool(member: &Member, reuse: Reuse) -> Option<Self> {
        IDLE.with_borrow_mut(|idle| {
            let connections = idle.members.get_mut(&key(member))?;
            match reuse {
                Reuse::Later | Reuse::Never | Reuse::NewHttp2 => None,
                Reuse::Http2 => {
                    let (sender, used) =
                        connections.http2.as_mut().filter(|(s, _)| !s.is_closed())?;
                    *used = Instant::now();
                    Some(Self::Http2(sender.clone()))
                }
                Reuse::Any | Reuse::Recent => loop {
                    let is_usable = |(_, used): &mut (_, Instant)| {
                        reuse == Reuse::Any || used.elapsed() < RECENT
                    };
                    let (sender, _) = connections.http1.pop_if(is_usable)?;
                    idle.http1_count -= 1;
                    if sender.is_ready() {
                        return Some(Self::Http1 { sender, is_reusable: true });
                    }
                },
            }
        })
    }

    pub async fn connect(member: &Arc<Member>, reuse: Reuse, limit: Duration) -> io::Result<Self> {
        let stream = connect(member.address, limit).await?;
        let is_reusable = reuse != Reuse::Never;
        if is_reusable {
            let probes =
                TcpKeepalive::new().with_time(DEAD_HOST_TIME / 2).with_interval(DEAD_HOST_TIME / 4);
            SockRef::from(&stream).set_tcp_keepalive(&probes)?;
            SockRef::from(&stream).set_tcp_user_timeout(Some(DEAD_HOST_TIME))?;
        }
        let stream = TokioIo::new(stream);
        if matches!(reuse, Reuse::Http2 | Reuse::NewHttp2) {
            let handshake = http2::handshake(TokioExecutor::new(), stream);
            let (sender, connection) = handshake.await.map_err(io::Error::other)?;
            tokio::spawn(connection);
            let entry = Some((sender.clone(), Instant::now()));
            IDLE.with_borrow_mut(|idle| idle.of(member).http2 = entry);
            return Ok(Self::Http2(sender));
        }
        let handshake = http1::Builder::new().max_buf_size(MAX_BUFFER).handshake(stream);
        let (sender, connection) = handshake.await.map_err(io::Error::other)?;
        tokio::spawn(connection.with_upgrades());
        Ok(Self::Http1 { sender, is_reusable })
    }

    /// The error contains the request if none of it was sent.
    pub async fn send(
        &mut self,
        request: Request<RequestBody>,
    ) -> Result<Response<Incoming>, TrySendError<Request<RequestBody>>> {
        match self {
            Self::Http1 { sender, .. } => sender.try_send_request(request).await,
            Self::Http2(sender) => sender.try_send_request(request).await,
        }
    }

    /// Keeps the connection for the next request, if its exchange ends properly.
    pub fn release(self, member: &Arc<Member>) {
        let Self::Http1 { mut sender, is_reusable: true } = self else { return };
        if sender.is_ready() {
            IDLE.with_borrow_mut(|idle| idle.add(member, sender));
        } else if let (false, Ok(runtime)) = (sender.is_closed(), Handle::try_current()) {
            let member = member.clone();
            runtime.spawn(async move {
                if let Ok(Ok(())) = timeout(RECENT, sender.ready()).await {
                    IDLE.with_borrow_mut(|idle| idle.add(&member, sender));
                }
            });
        }
    }
}

impl IdleConnections {
    fn of(&mut self, member: &Arc<Member>) -> &mut MemberConnections {
        let new = || MemberConnections { member: member.clone(), http1: Vec::new(), http2: None };
        self.members.entry(key(member)).or_insert_with(new)
    }

    fn add(&mut self, member: &Arc<Member>, sender: http1::SendRequest<RequestBody>) {
        if self.http1_count < MAX_IDLE && !member.is_retired() {
            self.http1_count += 1;
            self.of(member).http1.push((sender, Instant::now()));
        }
    }

    fn sweep(&mut self) {
        self.members.retain(|_, MemberConnections { member, http1, http2 }| {
            http1.retain(|(sender, used)| !sender.is_closed() && used.elapsed() < MAX_IDLE_TIME);
            http2.take_if(|(sender, used)| sender.is_closed() || used.elapsed() > MAX_IDLE_TIME);
            !member.is_retired() && (!http1.is_empty() || http2.is_some())
        });
        self.http1_count = self.members.values().map(|connections| connections.http1.len()).sum();
    }
}

fn key(member: &Member) -> (u64, SocketAddr) {
    (member.id, member.address)
}

/// Closes this thread's connections that are old, or whose member is retired. Never returns.
pub(crate) async fn close_idle_connections() {
    loop {
        sleep(SWEEP_INTERVAL).await;
        IDLE.with_borrow_mut(IdleConnections::sweep);
    }
}

pub(super) async fn connect(address: SocketAddr, limit: Duration) -> io::Result<TcpStream> {
    let stream = timeout(limit, TcpStream::connect(address)).await??;
    stream.set_nodelay(true)?;
    Ok(stream)
}
