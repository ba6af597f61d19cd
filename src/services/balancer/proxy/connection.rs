use super::client_stream::ClientStream;
use super::refusal::Refusal;
use super::tls::Tls;
use super::{Client, PortKind, handler, proxy_protocol, tunnel};
use crate::state::State;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use std::io::ErrorKind;
use std::os::fd::{AsRawFd as _, RawFd};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout_at};

const MAX_HTTP2_STREAMS: u32 = 250;
/// Several windows of a stream, so that one stalled upload does not stop the others.
const HTTP2_CONNECTION_WINDOW: u32 = 4 << 20;
/// How long a TCP port waits for the PROXY protocol. In some protocols, the server speaks first.
const PROXY_HEADER_WAIT: Duration = Duration::from_secs(1);

/// The settings of TLS and HTTP towards clients.
#[derive(Debug)]
pub(crate) struct HttpProtocols {
    tls: Tls,
    http: auto::Builder<TokioExecutor>,
}

impl HttpProtocols {
    pub fn new(state: &State) -> Result<Self, rustls::Error> {
        // hyper checks only the size of its buffer, so `handler` has the exact limit.
        let head_size = 2 * state.limits.head_size;
        let mut http = auto::Builder::new(TokioExecutor::new());
        http.http1().max_buf_size(head_size as usize).half_close(true).header_read_timeout(None);
        http.http2().max_header_list_size(head_size).max_concurrent_streams(MAX_HTTP2_STREAMS);
        http.http2().initial_connection_window_size(HTTP2_CONNECTION_WINDOW);
        Ok(Self { tls: Tls::new(state.certificates.clone())?, http })
    }
}

/// Serves a connection until it ends. Errors concern only its client, and are not logged.
pub(crate) async fn serve(
    stream: std::net::TcpStream,
    mut client: Client,
    protocols: Arc<HttpProtocols>,
) {
    let Ok(mut stream) = TcpStream::from_std(stream) else {
        return;
    };
    let deadline = Instant::now() + client.state.limits.first_request;
    let is_tcp = client.kind == PortKind::Service
        && client.state.router.load().as_ref().and_then(|it| it.is_http_port(client.port))
            != Some(true);
    if client.is_trusted_proxy && client.state.proxy_protocol {
        let silence =
            if is_tcp { PROXY_HEADER_WAIT } else { 2 * client.state.limits.first_request };
        match timeout_at(deadline, proxy_protocol::read(&mut stream, silence)).await {
            Ok(Ok(None)) => {}
            Ok(Ok(Some(origin))) => {
                let Some(named) = client.behind_proxy(origin) else { return };
                client = named;
            }
            Ok(Err(error)) if error.kind() == ErrorKind::InvalidData => {
                return Refusal::BadProxyHeader.record(&mut Arc::new(client).open_request().entry);
            }
            Ok(Err(_)) | Err(_) => return,
        }
    }
    let client = Arc::new(client);
    let watchdog = Watchdog {
        socket: stream.as_raw_fd(),
        first_deadline: deadline,
        last_progress: None,
        is_closing: false,
    };
    // Each protocol has a box, so that a connection needs only the memory for its own.
    if is_tcp {
        Box::pin(tunnel::serve_tcp(stream, &client)).await;
    } else if client.kind == PortKind::Https {
        let handshake = Box::pin(protocols.tls.accept(stream));
        if let Ok(Ok(stream)) = timeout_at(deadline, handshake).await {
            Box::pin(serve_http(stream, client, &protocols, watchdog)).await;
        }
    } else {
        Box::pin(serve_http(stream, client, &protocols, watchdog)).await;
    }
}

async fn serve_http<S>(
    stream: S,
    client: Arc<Client>,
    protocols: &HttpProtocols,
    mut watchdog: Watchdog,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let service = service_fn(|request| handler::respond(&client, request));
    let stream = ClientStream::new(stream, client.clone());
    let mut connection =
        pin!(protocols.http.serve_connection_with_upgrades(TokioIo::new(stream), service));
    let tick = client.state.limits.tick;
    let mut timer = pin!(sleep(tick));
    loop {
        tokio::select! {
            biased;
            _ = &mut connection => return,
            () = &mut timer => {}
        }
        let now = Instant::now();
        match watchdog.check(&client, now) {
            Verdict::Continue => {}
            Verdict::Close => connection.as_mut().graceful_shutdown(),
            Verdict::Abort => return,
        }
        timer.as_mut().reset(now + tick);
    }
}

/// Decides when a connection has been silent for too long.
struct Watchdog {
    socket: RawFd,
    first_deadline: Instant,
    /// `None` before the first request.
    last_progress: Option<Instant>,
    is_closing: bool,
}

enum Verdict {
    Continue,
    /// Accept no more requests, but finish the open ones and send what is buffered.
    Close,
    Abort,
}

impl Watchdog {
    fn check(&mut self, client: &Client, now: Instant) -> Verdict {
        if client.take_progress() {
            self.last_progress = Some(now);
        }
        let Some(last_progress) = self.last_progress else {
            return if now < self.first_deadline { Verdict::Continue } else { Verdict::Abort };
        };
        let (limits, is_stopping) = (&client.state.limits, client.state.is_stopping());
        let (pause, max_pause) = (now - last_progress, client.max_pause());
        if max_pause.or(self.is_closing.then_some(limits.body_pause)).is_some_and(|max| pause > max)
        {
            return Verdict::Abort;
        }
        if max_pause.is_some() && pause > limits.half_closed && self.has_client_closed() {
            return Verdict::Abort;
        }
        // HTTP/1 cannot announce that an idle connection ends: a request may be under way. So a
        // balancer that stops waits for that request, and answers it with `Connection: close`.
        let keep_alive = if is_stopping { limits.last_keep_alive } else { limits.keep_alive };
        let has_expired = max_pause.is_none() && pause > keep_alive;
        if !self.is_closing && (has_expired || (is_stopping && client.uses_http2.load(Relaxed))) {
            (self.is_closing, self.last_progress) = (true, Some(now));
            return Verdict::Close;
        }
        Verdict::Continue
    }

    /// hyper does not read while a response is due, and so misses the end of the stream.
    fn has_client_closed(&self) -> bool {
        let mut socket = libc::pollfd { fd: self.socket, events: libc::POLLRDHUP, revents: 0 };
        // SAFETY: the pointer is to one valid `pollfd`.
        unsafe { libc::poll(&raw mut socket, 1, 0) > 0 }
    }
}
