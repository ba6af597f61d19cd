//! `mesoform hello`: the web server of the example apps. Every agent has mesoform's binary, so a
//! first app needs neither an interpreter nor a container engine.

use crate::exit::Exit;
use crate::render::{one_line, print_result};
use anyhow::Context as _;
use axum::Router;
use axum::http::{Method, Uri};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

pub async fn run(port: u16) -> anyhow::Result<Exit> {
    // `::` also accepts IPv4, but some hosts have no IPv6.
    let addresses: [SocketAddr; 2] =
        [(Ipv6Addr::UNSPECIFIED, port).into(), (Ipv4Addr::UNSPECIFIED, port).into()];
    let listener = TcpListener::bind(&addresses[..]).await;
    let listener = listener.with_context(|| format!("cannot listen on port {port}"))?;
    let mut terminate = signal(SignalKind::terminate())?;
    print_result(&format!("listening on port {port}\n"))?;
    let stopped = async move {
        terminate.recv().await;
    };
    axum::serve(listener, Router::new().fallback(greet)).with_graceful_shutdown(stopped).await?;
    print_result("stopped\n")?;
    Ok(Exit::Success)
}

async fn greet(method: Method, uri: Uri) -> String {
    // The log would otherwise consist of health checks.
    if uri.path() != "/health" {
        let _ = print_result(&format!("{method} {}\n", one_line(uri.path())));
    }
    let variable = |name| std::env::var(name).unwrap_or_else(|_| "unknown".to_owned());
    format!("Hello from {} on {}\n", variable("MESOS_TASK_ID"), variable("HOST"))
}
