//! Detects connections whose client sends no requests, or does not read the response.

mod handle;
mod stream;
mod timeouts;

pub use handle::ConnectionHandle;
pub(crate) use stream::MonitoredStream;
pub(crate) use timeouts::TimeoutCause;

use crate::Limits;
use crate::slots::ConnectionSlot;
use handle::AbortSignal;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use timeouts::ConnectionTimeouts;
use tokio::sync::Notify;
use tokio::time::Instant;

/// Tracks the activity of one connection, and detects time-outs. The stream, the requests and the
/// responses report their events to this monitor.
#[derive(Debug)]
pub(crate) struct ConnectionMonitor {
    timeouts: Mutex<ConnectionTimeouts>,
    slot: ConnectionSlot,
    /// Notified when the next time-out may expire earlier than [`Self::wait_for_timeout`] expects.
    earlier_timeout: Notify,
    abort: AbortSignal,
}

impl ConnectionMonitor {
    pub(crate) fn new(limits: &Limits, slot: ConnectionSlot, authenticated: bool) -> Arc<Self> {
        let timeouts = Mutex::new(ConnectionTimeouts::new(limits, authenticated, Instant::now()));
        Arc::new(Self {
            timeouts,
            slot,
            earlier_timeout: Notify::new(),
            abort: AbortSignal::default(),
        })
    }

    /// The client has authenticated with a password.
    pub(crate) fn set_authenticated(&self) {
        self.timeouts().set_authenticated();
        self.slot.set_authenticated();
    }

    /// The socket delivered data.
    pub(crate) fn data_received(&self) {
        self.record(ConnectionTimeouts::data_received);
    }

    /// The socket accepted data.
    pub(crate) fn data_sent(&self) {
        self.record(ConnectionTimeouts::data_sent);
    }

    /// All buffered data was written.
    pub(crate) fn data_flushed(&self) {
        self.record(ConnectionTimeouts::data_flushed);
    }

    /// The socket accepts no data at the moment.
    pub(crate) fn write_blocked(&self) {
        self.record(ConnectionTimeouts::write_blocked);
    }

    /// A request was received. It counts as open until the returned handle is dropped.
    /// `multiplexed` is true for HTTP/2 connections.
    pub(crate) fn request_started(self: &Arc<Self>, multiplexed: bool) -> OpenRequest {
        let id = self.timeouts().request_started(multiplexed, Instant::now());
        OpenRequest { monitor: self.clone(), id }
    }

    /// Returns when a time-out has expired. The caller must then close the connection.
    pub(crate) async fn wait_for_timeout(&self) -> TimeoutCause {
        loop {
            let earlier_timeout = self.earlier_timeout.notified();
            let deadline = self.timeouts().next_check();
            tokio::select! {
                () = earlier_timeout => continue,
                () = sleep_until(deadline) => {}
            }
            if let Some(expired) = self.timeouts().expired(Instant::now()) {
                return expired;
            }
        }
    }

    /// Applies `event`, and wakes the timer if `event` returns true, which means that the next timeout is earlier.
    fn record(&self, event: impl FnOnce(&mut ConnectionTimeouts, Instant) -> bool) {
        let is_earlier = event(&mut self.timeouts(), Instant::now());
        if is_earlier {
            self.earlier_timeout.notify_one();
        }
    }

    fn timeouts(&self) -> MutexGuard<'_, ConnectionTimeouts> {
        // No code panics while it holds the lock.
        self.timeouts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn sleep_until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}

/// A request without a complete response.
#[derive(Debug)]
pub(crate) struct OpenRequest {
    monitor: Arc<ConnectionMonitor>,
    /// Unique within the connection.
    id: u64,
}

impl OpenRequest {
    /// A chunk of the response was passed to hyper.
    pub(crate) fn chunk_offered(&self) {
        self.monitor.record(|timeouts, now| timeouts.chunk_offered(self.id, now));
    }

    /// hyper has sent the previous chunk and asks for the next one.
    pub(crate) fn chunk_taken(&self) {
        self.monitor.timeouts().chunk_taken(self.id);
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.monitor.record(|timeouts, now| timeouts.request_finished(self.id, now));
    }
}
