//! A connection to an instance. It carries one request at a time, also with HTTP/2: calls that shared
//! it would share its window and the server's limit for streams, so that one client could stop all.

use super::client::OpenRequest;
use super::idle;
use super::instance_stream::InstanceStream;
use super::request_body::{RequestBody, Upload};
use crate::routing::{Lease, Member};
use futures::future::Either;
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::{TrySendError, http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Limit for the buffers of an HTTP/1 connection, and so for the head of a response.
const MAX_BUFFER: usize = 128 << 10;
/// What the balancer holds for a gRPC client that does not read.
const HTTP2_WINDOW: u32 = 512 << 10;
/// The kernel would wait a second before it repeats a handshake that a full listen queue has dropped.
const FIRST_HANDSHAKE_TIME: Duration = Duration::from_millis(40);
/// A connection keeps its path through the network, so a busy one would stay plain after a switch to encryption.
const MAX_AGE: Duration = Duration::from_secs(50);
/// How long hyper may take to notice that an exchange has ended.
const READY_TIME: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Http1,
    /// HTTP/1 for a switch to another protocol.
    Upgrade,
    Http2,
}

#[derive(Debug)]
pub(super) struct Upstream {
    sender: Sender,
    pub protocol: Protocol,
    opened_at: Instant,
    may_fill_window: Arc<AtomicBool>,
}

#[derive(Debug)]
enum Sender {
    Http1(http1::SendRequest<RequestBody>),
    Http2(http2::SendRequest<RequestBody>),
}

/// A connection while it carries a response. Dropping it closes the connection.
pub(super) struct Loan {
    /// `None`: no further request may use it.
    pub upstream: Option<Upstream>,
    pub lease: Lease,
    pub upload: Option<Arc<Upload>>,
    /// The client may have logged in on it.
    pub is_private: bool,
}

impl Upstream {
    pub async fn connect(
        member: &Member,
        protocol: Protocol,
        limit: Duration,
        may_be_held: bool,
    ) -> io::Result<Self> {
        let may_fill_window = Arc::<AtomicBool>::default();
        let stream = InstanceStream::new(
            connect(member, limit, may_be_held).await?,
            may_fill_window.clone(),
        );
        if protocol != Protocol::Upgrade {
            stream.probe_host()?;
        }
        let stream = TokioIo::new(stream);
        let sender = if protocol == Protocol::Http2 {
            let mut builder = http2::Builder::new(TokioExecutor::new());
            builder
                .initial_stream_window_size(HTTP2_WINDOW)
                .initial_connection_window_size(HTTP2_WINDOW);
            let (sender, connection) = builder.handshake(stream).await.map_err(io::Error::other)?;
            tokio::spawn(connection);
            Sender::Http2(sender)
        } else {
            let handshake = http1::Builder::new().max_buf_size(MAX_BUFFER).handshake(stream);
            let (sender, connection) = handshake.await.map_err(io::Error::other)?;
            tokio::spawn(connection.with_upgrades());
            Sender::Http1(sender)
        };
        Ok(Self { sender, protocol, opened_at: Instant::now(), may_fill_window })
    }

    /// The error contains the request if none of it was sent. `may_fill_window`: the instance's
    /// kernel may be unable to hold all that follows.
    #[expect(clippy::result_large_err, reason = "the error is hyper's, and returns the request")]
    pub fn send(
        &mut self,
        request: Request<RequestBody>,
        may_fill_window: bool,
    ) -> impl Future<Output = Result<Response<Incoming>, TrySendError<Request<RequestBody>>>> + use<>
    {
        self.may_fill_window.store(may_fill_window, Relaxed);
        match &mut self.sender {
            Sender::Http1(sender) => Either::Left(sender.try_send_request(request)),
            Sender::Http2(sender) => Either::Right(sender.try_send_request(request)),
        }
    }

    pub fn is_ready(&self) -> bool {
        match &self.sender {
            Sender::Http1(sender) => sender.is_ready(),
            Sender::Http2(sender) => !sender.is_closed(),
        }
    }

    pub fn is_closed(&self) -> bool {
        match &self.sender {
            Sender::Http1(sender) => sender.is_closed(),
            Sender::Http2(sender) => sender.is_closed(),
        }
    }

    /// `None` if it can take no further request.
    pub async fn when_ready(mut self) -> Option<Self> {
        if let Sender::Http1(sender) = &mut self.sender {
            timeout(READY_TIME, sender.ready()).await.ok()?.ok()?;
        }
        Some(self)
    }
}

impl Loan {
    /// Keeps the connection for another request, after the complete response to `request`.
    pub fn give_back(&mut self, request: &OpenRequest) {
        let is_sent = self.upload.as_ref().is_none_or(|upload| upload.is_complete());
        let Some(upstream) = self.upstream.take().filter(|it| is_sent && !it.is_closed()) else {
            return;
        };
        let (client, member) = (&request.client, self.lease.member());
        if self.is_private {
            client.private_connections.keep(member, request.entry.client, upstream);
        } else if upstream.protocol != Protocol::Upgrade && upstream.opened_at.elapsed() < MAX_AGE {
            idle::keep(member, upstream, &client.state.limits);
        }
    }
}

/// `may_be_held`: the app starts from zero, so a new instance gets all waiting requests at once.
pub(super) async fn connect(
    member: &Member,
    limit: Duration,
    may_be_held: bool,
) -> io::Result<TcpStream> {
    let stream = match may_be_held && member.is_new() {
        true => timeout(limit, connect_in_turn(member)).await??,
        false => timeout(limit, TcpStream::connect(member.address)).await??,
    };
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// A kernel answers more simultaneous handshakes than its listen queue holds. The surplus connections look open, and so get
/// their request, but stall or break. A single handshake succeeds only if the queue has room.
async fn connect_in_turn(member: &Member) -> io::Result<TcpStream> {
    let (_turn, mut patience) = (member.handshake.lock().await, FIRST_HANDSHAKE_TIME);
    loop {
        match timeout(patience, TcpStream::connect(member.address)).await {
            Ok(result) => return result,
            Err(_) => patience *= 2,
        }
    }
}
