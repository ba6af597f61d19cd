use super::{Client, PortKind, handler, tunnel};
use crate::state::State;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use rustls::ServerConfig;
use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_rustls::TlsAcceptor;

const MAX_HTTP2_STREAMS: u32 = 250;

/// The settings of TLS and HTTP towards clients.
#[derive(Debug)]
pub(crate) struct HttpProtocols {
    tls: Arc<ServerConfig>,
    http: auto::Builder<TokioExecutor>,
}

impl HttpProtocols {
    pub fn new(state: &State) -> Result<Self, rustls::Error> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let mut tls = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(state.certificates.clone());
        tls.alpn_protocols = vec![b"h2".into(), b"http/1.1".into(), b"http/1.0".into()];
        // hyper refuses without an explanation, so `handler` has the exact limit.
        let head_size = 2 * state.limits.head_size;
        let mut http = auto::Builder::new(TokioExecutor::new());
        http.http1().max_buf_size(head_size as usize).half_close(true).header_read_timeout(None);
        http.http2().max_header_list_size(head_size).max_concurrent_streams(MAX_HTTP2_STREAMS);
        Ok(Self { tls: Arc::new(tls), http })
    }
}

/// Serves a connection until it ends. Errors concern only its client, and are not logged.
pub(crate) async fn serve(
    stream: std::net::TcpStream,
    client: Client,
    protocols: Arc<HttpProtocols>,
) {
    let Ok(stream) = TcpStream::from_std(stream) else {
        return;
    };
    let deadline = Instant::now() + client.state.limits.first_request;
    // Each protocol has a box, so that a connection needs only the memory for its own.
    match client.kind {
        PortKind::Http => Box::pin(serve_http(stream, client, &protocols, deadline)).await,
        PortKind::Https => {
            let handshake = Box::pin(TlsAcceptor::from(protocols.tls.clone()).accept(stream));
            if let Ok(Ok(stream)) = timeout_at(deadline, handshake).await {
                Box::pin(serve_http(stream, client, &protocols, deadline)).await;
            }
        }
        PortKind::Service => {
            let router = client.state.router.load_full();
            match router.and_then(|router| router.service_port(client.port).cloned()) {
                Some((port, _)) if port.is_http => {
                    Box::pin(serve_http(stream, client, &protocols, deadline)).await;
                }
                Some((_, backend)) => Box::pin(tunnel::serve_tcp(stream, &client, &backend)).await,
                None => {}
            }
        }
    }
}

async fn serve_http<S>(
    stream: S,
    client: Client,
    protocols: &HttpProtocols,
    first_deadline: Instant,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let client = Arc::new(client);
    let service = service_fn({
        let client = client.clone();
        move |request| {
            let client = client.clone();
            async move { Ok::<_, Infallible>(handler::respond(&client, request).await) }
        }
    });
    let mut connection =
        pin!(protocols.http.serve_connection_with_upgrades(TokioIo::new(stream), service));
    let tick = client.state.limits.tick;
    let mut timer = pin!(sleep(tick));
    let mut watchdog = Watchdog { first_deadline, last_progress: None, is_closing: false };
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
}
