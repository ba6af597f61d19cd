//! Connections whose bytes are copied unchanged: those to TCP ports, and those after an upgrade.

use super::attempts::Attempts;
use super::client::OpenRequest;
use super::refusal::Refusal;
use super::{Client, hold, upstream};
use crate::metrics::InFlight;
use crate::routing::{Backend, Lease, Preference};
use bytes::{Buf as _, Bytes};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use std::cell::RefCell;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

/// How often in its longest pause a tunnel is checked for progress.
const CHECKS: u32 = 10;
const BUFFER_BYTES: usize = 128 << 10;
const TOO_LONG_PAUSE: &str =
    "The connection was idle for too long (label MESOFORM_TIMEOUT_SECONDS).";

thread_local! {
    /// A tunnel keeps only the bytes that it could not pass on at once, so an idle one has no buffer.
    static BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; BUFFER_BYTES]);
}

/// Two connections that are about to switch protocols.
pub(super) struct Upgrade {
    pub client: OnUpgrade,
    pub instance: OnUpgrade,
    pub max_pause: Duration,
    pub _guards: (Lease, InFlight),
}

pub(super) fn max_pause(client: &Client, backend: &Backend) -> Duration {
    backend.options.timeout.unwrap_or(client.state.limits.stream_pause)
}

pub(super) async fn serve_tcp(stream: TcpStream, client: &Arc<Client>) {
    let mut request = client.open_request();
    request.entry.set_request("TCP", "", &client.port.to_string());
    if let Err(refusal) = connect_and_copy(stream, &mut request).await {
        refusal.record(&mut request.entry);
        request.entry.status = None;
    }
}

async fn connect_and_copy(
    stream: TcpStream,
    OpenRequest { client, entry, .. }: &mut OpenRequest,
) -> Result<(), Refusal> {
    let (limits, router) = (&client.state.limits, client.state.router.load_full());
    // The port may have changed to HTTP since the connection began.
    let router = router.filter(|router| router.is_http_port(client.port) == Some(false));
    let route = router.and_then(|router| router.find_port(client.port, client.address, |_| false));
    let route = route.ok_or(Refusal::NoInstance)?;
    let backend = &route.backend;
    entry.app = Some(backend.app.clone());
    if !backend.admits(client.address) {
        return Err(Refusal::Forbidden);
    }
    let _in_flight =
        InFlight::begin(&backend.metrics, limits.connections).ok_or(Refusal::Overloaded)?;
    backend.metrics.tcp_connections.add(1);
    hold::await_instance(client, backend).await?;
    let preference =
        Preference { balance: backend.options.balance, client: client.address, session: None };
    let mut attempts = Attempts::new(client, &route, preference);
    loop {
        let lease = attempts.next().await?;
        let member = entry.member.insert(lease.member().clone());
        match upstream::connect(member, limits.connect, attempts.may_be_held()).await {
            Ok(instance) => {
                member.record_success();
                (entry.wait, entry.cause) = (Some(entry.began.elapsed()), None);
                entry.cause =
                    copy(stream, instance, max_pause(client, backend)).await.map(Into::into);
                return Ok(());
            }
            Err(error) => attempts.eject(member, &error),
        }
    }
}

/// Joins the connections once both have switched.
pub(super) fn spawn_upgraded(mut upgrade: Upgrade, mut request: OpenRequest) {
    request.client.open_bodies.fetch_add(1, Relaxed);
    tokio::spawn(async move {
        if let Ok((client, instance)) = tokio::try_join!(&mut upgrade.client, &mut upgrade.instance)
        {
            let cause = copy(TokioIo::new(client), TokioIo::new(instance), upgrade.max_pause).await;
            request.entry.cause = cause.map(Into::into);
        }
        drop((upgrade, request));
    });
}

/// Copies until both directions have ended or one fails. Returns a cause if both pause for too long.
async fn copy(
    mut client: impl AsyncRead + AsyncWrite + Unpin,
    mut instance: impl AsyncRead + AsyncWrite + Unpin,
    max_pause: Duration,
) -> Option<&'static str> {
    let (mut up, mut down) = (Direction::default(), Direction::default());
    let (mut timer, mut silent_checks) = (pin!(sleep(max_pause / CHECKS)), 0);
    poll_fn(|cx| {
        match (up.poll(cx, &mut client, &mut instance), down.poll(cx, &mut instance, &mut client)) {
            (Poll::Ready(Err(_)), _)
            | (_, Poll::Ready(Err(_)))
            | (Poll::Ready(_), Poll::Ready(_)) => {
                return Poll::Ready(None);
            }
            _ => {}
        }
        while silent_checks < CHECKS {
            ready!(timer.as_mut().poll(cx));
            let has_progressed =
                std::mem::take(&mut up.has_progressed) | std::mem::take(&mut down.has_progressed);
            silent_checks = if has_progressed { 0 } else { silent_checks + 1 };
            timer.as_mut().reset(Instant::now() + max_pause / CHECKS);
        }
        Poll::Ready(Some(TOO_LONG_PAUSE))
    })
    .await
}

#[derive(Default)]
struct Direction {
    unwritten: Bytes,
    has_progressed: bool,
    has_source_ended: bool,
    is_done: bool,
}

impl Direction {
    fn poll(
        &mut self,
        cx: &mut Context<'_>,
        from: &mut (impl AsyncRead + Unpin),
        to: &mut (impl AsyncWrite + Unpin),
    ) -> Poll<io::Result<()>> {
        while !self.is_done {
            if !self.unwritten.is_empty() {
                let count = ready!(write(cx, to, &self.unwritten))?;
                self.unwritten.advance(count);
                self.has_progressed = true;
            } else if self.has_source_ended {
                ready!(Pin::new(&mut *to).poll_shutdown(cx))?;
                self.is_done = true;
            } else if BUFFER
                .with_borrow_mut(|buffer| self.pass_on(cx, from, to, buffer))?
                .is_pending()
            {
                ready!(Pin::new(&mut *to).poll_flush(cx))?;
                return Poll::Pending;
            }
        }
        Poll::Ready(Ok(()))
    }

    fn pass_on(
        &mut self,
        cx: &mut Context<'_>,
        from: &mut (impl AsyncRead + Unpin),
        to: &mut (impl AsyncWrite + Unpin),
        buffer: &mut [u8],
    ) -> Poll<io::Result<()>> {
        // Frees the memory of the last rest.
        self.unwritten = Bytes::new();
        let mut buffer = ReadBuf::new(buffer);
        ready!(Pin::new(from).poll_read(cx, &mut buffer))?;
        let bytes = buffer.filled();
        (self.has_progressed, self.has_source_ended) = (true, bytes.is_empty());
        if !bytes.is_empty() {
            let count = if let Poll::Ready(count) = write(cx, to, bytes)? { count } else { 0 };
            self.unwritten = Bytes::copy_from_slice(&bytes[count..]);
        }
        Poll::Ready(Ok(()))
    }
}

fn write(
    cx: &mut Context<'_>,
    to: &mut (impl AsyncWrite + Unpin),
    bytes: &[u8],
) -> Poll<io::Result<usize>> {
    let count = ready!(Pin::new(to).poll_write(cx, bytes))?;
    Poll::Ready(if count == 0 { Err(io::ErrorKind::WriteZero.into()) } else { Ok(count) })
}
