//! Accepts the browser's connections, and passes each to the web UI or to an instance.

use super::peer;
use super::proxy::Proxy;
use anyhow::Context as _;
use axum::body::Body;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use mesoform_streams::upgrade::{TCP_IDLE_TIMEOUT, relay};
use std::convert::Infallible;
use std::io::{self, Cursor};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

const MAX_CONNECTIONS: usize = 256;
/// Limits for the head of a request. Browsers open connections before they need them.
const HEAD_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_HEAD_BYTES: usize = 64 << 10;
/// How long a refused client may take to read the reason.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause after a failed `accept`, for example without free file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub struct Server {
    port: u16,
    listeners: Vec<TcpListener>,
}

impl Server {
    /// Also listens on ::1, where browsers look for `localhost` first, so that no other user can.
    pub async fn bind(port: Option<u16>) -> anyhow::Result<Self> {
        let advice =
            |port: u16| format!("cannot listen on port {port}; choose another with --port");
        let port = port.unwrap_or_default();
        let first = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
        let first = first.with_context(|| advice(port))?;
        let port = first.local_addr()?.port();
        let second = match TcpListener::bind((Ipv6Addr::LOCALHOST, port)).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                return Err(error).context(advice(port));
            }
            // The machine may have no IPv6.
            result => result.ok(),
        };
        Ok(Self { port, listeners: [first].into_iter().chain(second).collect() })
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    pub async fn serve(self, proxy: Proxy) -> Infallible {
        let (proxy, slots) = (Arc::new(proxy), Arc::new(Semaphore::new(MAX_CONNECTIONS)));
        loop {
            let slot = slots.clone().acquire_owned().await;
            let accepts = self.listeners.iter().map(|listener| Box::pin(listener.accept()));
            let (Ok((stream, _)), ..) = futures::future::select_all(accepts).await else {
                sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let proxy = proxy.clone();
            tokio::spawn(async move {
                // The browser shows the error of a connection, and retries.
                let _ = serve_connection(stream, &proxy).await;
                drop(slot);
            });
        }
    }
}

async fn serve_connection(mut stream: TcpStream, proxy: &Proxy) -> anyhow::Result<()> {
    let (remote, local) = (stream.peer_addr()?, stream.local_addr()?);
    if !tokio::task::spawn_blocking(move || peer::is_trusted(remote, local)).await? {
        return refuse(stream, "403 Forbidden", "only the user who runs `mesoform ui` may connect")
            .await;
    }
    stream.set_nodelay(true)?;
    let head = timeout(HEAD_TIMEOUT, read_head(&mut stream)).await??;
    let instance = match proxy.connect_link(&head).await.transpose() {
        Ok(instance) => instance,
        Err(error) => return refuse(stream, "502 Bad Gateway", &format!("{error:#}")).await,
    };
    let (reader, writer) = stream.into_split();
    let browser = tokio::io::join(Cursor::new(head).chain(reader), writer);
    if let Some(instance) = instance {
        relay(browser, instance, TCP_IDLE_TIMEOUT).await;
        return Ok(());
    }
    let service = service_fn(|request: Request<Incoming>| async {
        Ok::<_, Infallible>(proxy.answer(request.map(Body::new)).await)
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT);
    Ok(builder.serve_connection(TokioIo::new(browser), service).await?)
}

/// Reads the head of the first request, and perhaps more.
async fn read_head(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut head = Vec::with_capacity(4096);
    while head.len() < MAX_HEAD_BYTES && !head.windows(4).any(|bytes| bytes == b"\r\n\r\n") {
        if stream.read_buf(&mut head).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(head)
}

async fn refuse(mut stream: TcpStream, status: &str, message: &str) -> anyhow::Result<()> {
    let headers = "content-type: text/plain; charset=utf-8\r\nx-content-type-options: nosniff\r\nconnection: close";
    let send = async {
        stream
            .write_all(format!("HTTP/1.1 {status}\r\n{headers}\r\n\r\n{message}\n").as_bytes())
            .await?;
        stream.shutdown().await?;
        // With an unread request, the connection would be reset before the client has the response.
        tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
    };
    timeout(REFUSAL_TIMEOUT, send).await??;
    Ok(())
}
