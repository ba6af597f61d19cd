//! Connections whose bytes are copied unchanged: those to TCP ports, and those after an upgrade.

use super::attempts::Attempts;
use super::{Client, hold, upstream};
use crate::metrics::InFlight;
use crate::routing::{Backend, Preference};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, copy_bidirectional};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::io::InspectReader;

/// How often in its longest pause a tunnel is checked for progress.
const CHECKS: u32 = 10;

pub(super) fn max_pause(client: &Client, backend: &Backend) -> Duration {
    backend.options.timeout.unwrap_or(client.state.limits.stream_pause)
}

pub(super) async fn serve_tcp(stream: TcpStream, client: &Client, backend: &Backend) {
    let limits = &client.state.limits;
    if !backend.admits(client.address) {
        return;
    }
    let Some(_in_flight) = InFlight::begin(&backend.metrics, limits.connections) else { return };
    backend.metrics.tcp_connections.add(1);
    if hold::await_instance(client, backend).await.is_err() {
        return;
    }
    let preference =
        Preference { balance: backend.options.balance, client: client.address, session: None };
    let mut attempts = Attempts::new(client, backend, preference);
    while let Ok(lease) = attempts.next().await {
        match upstream::connect(lease.member().address, limits.connect).await {
            Ok(instance) => {
                lease.member().record_success();
                return copy(stream, instance, max_pause(client, backend)).await;
            }
            Err(error) => attempts.eject(lease.member(), error),
        }
    }
}

/// Joins two connections once both have switched protocols. Keeps `guards` until they end.
pub(super) fn spawn_upgraded(
    (client, instance): (OnUpgrade, OnUpgrade),
    max_pause: Duration,
    guards: impl Send + 'static,
) {
    tokio::spawn(async move {
        if let Ok((client, instance)) = tokio::try_join!(client, instance) {
            copy(TokioIo::new(client), TokioIo::new(instance), max_pause).await;
        }
        drop(guards);
    });
}

/// Copies until both directions have ended, one fails, or both pause for too long.
async fn copy(
    client: impl AsyncRead + AsyncWrite + Unpin,
    instance: impl AsyncRead + AsyncWrite + Unpin,
    max_pause: Duration,
) {
    let has_progressed = AtomicBool::new(false);
    let note_progress = |_: &[u8]| has_progressed.store(true, Relaxed);
    let mut client = InspectReader::new(client, note_progress);
    let mut instance = InspectReader::new(instance, note_progress);
    let mut copying = pin!(copy_bidirectional(&mut client, &mut instance));
    let mut silent_checks = 0;
    while silent_checks < CHECKS && timeout(max_pause / CHECKS, &mut copying).await.is_err() {
        silent_checks = if has_progressed.swap(false, Relaxed) { 0 } else { silent_checks + 1 };
    }
}
