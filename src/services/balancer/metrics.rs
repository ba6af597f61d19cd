//! The counters of a balancer. `api` serves them in the text format of Prometheus.

use http::StatusCode;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The upper bounds of the histogram of response times, in milliseconds.
pub(crate) const BUCKETS_MS: [u64; 12] =
    [1, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000];

#[derive(Debug, Default)]
pub(crate) struct Counter(AtomicU64);

impl Counter {
    /// Returns the previous value.
    pub fn add(&self, amount: u64) -> u64 {
        self.0.fetch_add(amount, Relaxed)
    }

    pub fn decrement(&self) {
        self.0.fetch_sub(1, Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

/// The counters that belong to no app.
#[derive(Debug, Default)]
pub(crate) struct Totals {
    pub open_connections: Counter,
    pub refused_connections: Counter,
    pub unrouted_requests: Counter,
}

#[derive(Debug, Default)]
pub(crate) struct AppMetrics {
    /// By the first digit of the status, from 1 to 5.
    pub responses: [Counter; 5],
    /// The server errors that instances have sent, and not the balancer.
    pub own_errors: Counter,
    /// One counter for each of `BUCKETS_MS`, and one for slower responses.
    pub durations: [Counter; BUCKETS_MS.len() + 1],
    pub microseconds: Counter,
    /// Requests and TCP connections that have begun.
    pub requests: Counter,
    pub in_flight: Counter,
    pub retries: Counter,
    pub tcp_connections: Counter,
}

impl AppMetrics {
    /// `duration` is the time from the head of the request to the head of the response.
    pub fn record(&self, status: StatusCode, duration: Duration) {
        self.responses[usize::from(status.as_u16() / 100).clamp(1, 5) - 1].add(1);
        let microseconds = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        self.durations[BUCKETS_MS.partition_point(|bound| bound * 1000 < microseconds)].add(1);
        self.microseconds.add(microseconds);
    }
}

/// Counts as a request or TCP connection of an app until it is dropped.
#[derive(Debug)]
pub(crate) struct InFlight(Arc<AppMetrics>);

impl InFlight {
    /// Fails if the app already has `limit` of them.
    pub fn begin(metrics: &Arc<AppMetrics>, limit: usize) -> Option<Self> {
        metrics.requests.add(1);
        let others = metrics.in_flight.add(1);
        let in_flight = Self(metrics.clone());
        (others < limit as u64).then_some(in_flight)
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.in_flight.decrement();
    }
}
