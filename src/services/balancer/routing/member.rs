use sha2::{Digest, Sha256};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize};
use std::time::{Duration, Instant};

/// A member that fails gets no requests for this time, which doubles with each further failure.
const FIRST_EJECTION: Duration = Duration::from_millis(500);
const MAX_DOUBLINGS: u32 = 4;
/// For this time, a member that has never answered may still be starting.
const START_TIME: Duration = Duration::from_secs(60);
/// Up to this number of requests in a row without an answer is no sign of a fault.
const USUAL_UNANSWERED: u32 = 3;
/// A member that answers nothing still gets one request in this time, to show whether it is back.
const SILENT_PROBE_MS: u64 = 10_000;

/// One port of an instance that may get requests.
#[derive(Debug)]
pub(crate) struct Member {
    pub task_id: Arc<str>,
    pub address: SocketAddr,
    /// A hash of the task id with 40 bits. It is the same on all balancers.
    pub id: u64,
    pub is_canary: bool,
    added: Instant,
    /// Its app has no health check, and it has not answered yet.
    is_unproven: AtomicBool,
    is_retired: AtomicBool,
    leases: AtomicUsize,
    failures: AtomicU32,
    /// Milliseconds after `added`; 0 if the last request has succeeded.
    ejected_until: AtomicU64,
    /// When a success last ended an ejection, in the same unit.
    recovered_at: AtomicU64,
    /// The requests since the last response.
    unanswered: AtomicU32,
    /// When the last of them was sent, if there are more than usual.
    last_unanswered_at: AtomicU64,
    /// Locked during a handshake, while the member takes the requests that were held.
    pub handshake: tokio::sync::Mutex<()>,
}

/// Counts as a request in flight to a member until it is dropped.
#[derive(Debug)]
pub(crate) struct Lease(Arc<Member>);

impl Member {
    pub fn new(task_id: Arc<str>, address: SocketAddr, is_checked: bool, is_canary: bool) -> Self {
        let hash = Sha256::digest(task_id.as_bytes());
        Self {
            id: hash.iter().take(5).fold(0, |id, byte| (id << 8) | u64::from(*byte)),
            task_id,
            address,
            is_canary,
            added: Instant::now(),
            is_unproven: AtomicBool::new(!is_checked),
            is_retired: AtomicBool::new(false),
            leases: AtomicUsize::new(0),
            failures: AtomicU32::new(0),
            ejected_until: AtomicU64::new(0),
            recovered_at: AtomicU64::new(0),
            unanswered: AtomicU32::new(0),
            last_unanswered_at: AtomicU64::new(0),
            handshake: tokio::sync::Mutex::default(),
        }
    }

    /// Fails if the member is retired. This counts before it checks, and the caller of `retire`
    /// reads the count afterwards: so a retired member without leases never gets another one.
    pub fn lease(self: &Arc<Self>) -> Option<Lease> {
        self.leases.fetch_add(1, SeqCst);
        let lease = Lease(self.clone());
        (!self.is_retired()).then_some(lease)
    }

    pub fn leases(&self) -> usize {
        self.leases.load(SeqCst)
    }

    pub fn retire(&self) {
        self.is_retired.store(true, SeqCst);
    }

    pub fn is_retired(&self) -> bool {
        self.is_retired.load(SeqCst)
    }

    pub fn is_new(&self) -> bool {
        self.added.elapsed() < START_TIME
    }

    pub fn may_be_starting(&self) -> bool {
        self.is_unproven.load(Relaxed) && self.is_new()
    }

    pub fn is_ejected(&self) -> bool {
        let until = self.ejected_until.load(Relaxed);
        until != 0 && self.added.elapsed() < Duration::from_millis(until)
    }

    /// Whether it has answered within `time`, after a failure.
    pub fn has_recovered_within(&self, time: Duration) -> bool {
        let at = self.recovered_at.load(Relaxed);
        at != 0 && self.added.elapsed() < Duration::from_millis(at) + time
    }

    /// The number of requests since its last response, if that is more than usual; otherwise 0. A
    /// frozen process still accepts connections, so only this number gives it away.
    pub fn silence(&self) -> u32 {
        let count = self.unanswered.load(Relaxed);
        let is_probe_due =
            || self.age_ms() > self.last_unanswered_at.load(Relaxed) + SILENT_PROBE_MS;
        if count <= USUAL_UNANSWERED || is_probe_due() { 0 } else { count }
    }

    pub fn record_request(&self) {
        if self.unanswered.fetch_add(1, Relaxed) >= USUAL_UNANSWERED {
            self.last_unanswered_at.store(self.age_ms(), Relaxed);
        }
    }

    fn age_ms(&self) -> u64 {
        u64::try_from(self.added.elapsed().as_millis()).unwrap_or_default()
    }

    pub fn record_success(&self) {
        self.unanswered.store(0, Relaxed);
        // This runs for each request. Write only after a change, since writes from several threads contend.
        if self.ejected_until.load(Relaxed) != 0 || self.is_unproven.load(Relaxed) {
            self.ejected_until.store(0, Relaxed);
            self.recovered_at.store(self.age_ms(), Relaxed);
            self.failures.store(0, Relaxed);
            self.is_unproven.store(false, Relaxed);
        }
    }

    /// Ejects the member. Returns whether this is the first failure since a success.
    pub fn record_failure(&self) -> bool {
        if self.is_ejected() {
            return false;
        }
        let failures = self.failures.fetch_add(1, Relaxed);
        let doublings = if self.may_be_starting() { 0 } else { failures.min(MAX_DOUBLINGS) };
        let until = self.added.elapsed() + FIRST_EJECTION * (1 << doublings);
        self.ejected_until.store(u64::try_from(until.as_millis()).unwrap_or(u64::MAX), Relaxed);
        failures == 0
    }
}

impl Lease {
    pub fn member(&self) -> &Arc<Member> {
        &self.0
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.0.leases.fetch_sub(1, SeqCst);
    }
}
