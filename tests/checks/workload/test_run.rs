use crate::{Call, Clock};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Prefix for the keys of clients.
pub const CLIENT_KEY_PREFIX: &str = "k/";
/// Prefix for the keys of lease clients.
pub const LEASED_KEY_PREFIX: &str = "l/";
/// The key that the test writes last. A watcher that has received its event needs no more events.
pub const LAST_KEY: &str = "k/last";
/// The name of the election.
pub const ELECTION: &str = "trial";
/// The key that elected leaders write, with values like `<fencing token>:<anything>`.
pub const FENCED_KEY: &str = "/trial/log";
/// The prefix that `mesoform-coordination` uses for this election.
pub const ELECTION_KEYS: &str = "/mesoform/election/trial/";

/// The state that all clients of a test share.
pub struct TestRun {
    pub clock: Clock,
    pub start: Instant,
    /// Tells the clients to send no more requests.
    pub stop: CancellationToken,
    pub calls: Mutex<Vec<Call>>,
    /// When a watcher first received the deletion of each leased key.
    pub lease_ends: Mutex<HashMap<String, Duration>>,
    /// The number of calls with a response.
    pub done: AtomicU64,
    next_number: AtomicU64,
}

impl TestRun {
    pub fn new() -> Arc<Self> {
        Arc::new(Self {
            clock: Clock::default(),
            start: Instant::now(),
            stop: CancellationToken::new(),
            calls: Mutex::default(),
            lease_ends: Mutex::default(),
            done: AtomicU64::new(0),
            next_number: AtomicU64::new(0),
        })
    }

    pub fn unique_number(&self) -> u64 {
        self.next_number.fetch_add(1, Ordering::Relaxed)
    }

    /// The time since the start of the test.
    pub fn elapsed(&self) -> Duration {
        self.start.elapsed()
    }

    pub fn done(&self) -> u64 {
        self.done.load(Ordering::Relaxed)
    }

    /// Waits until this number of calls has a response, or `limit` has passed. On a busy machine, a fixed time could
    /// be too short for enough calls.
    pub async fn until_done(&self, calls: u64, limit: Duration) {
        let end = Instant::now() + limit;
        while self.done() < calls && Instant::now() < end {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}
