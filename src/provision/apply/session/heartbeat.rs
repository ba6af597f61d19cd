use mesoform_plan::Lock;
use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// A monotonic clock that returns the time since a fixed instant. Tests use a fake one.
pub type Clock = Arc<dyn Fn() -> Duration + Send + Sync>;

/// After this time without a message, the operator counts as disconnected. The operator's `mesoform` sends a
/// heartbeat every ten seconds.
const OPERATOR_TIMEOUT: Duration = Duration::from_millis(Lock::OPERATOR_TIMEOUT_MS.unsigned_abs());

/// Tracks when the operator last sent something, since a host does not notice when a connection is
/// cut.
pub struct OperatorHeartbeat {
    clock: Clock,
    /// Time of the last message, in milliseconds of the clock.
    last_message: AtomicU64,
    /// Whether the protocol version of the operator's `mesoform` has heartbeats.
    is_expected: AtomicBool,
}

impl OperatorHeartbeat {
    pub fn new(clock: Clock) -> Arc<Self> {
        let last_message = AtomicU64::new(millis(clock()));
        Arc::new(Self { clock, last_message, is_expected: AtomicBool::new(false) })
    }

    /// Uses the clock of this machine.
    pub fn with_system_clock() -> Arc<Self> {
        let begin = Instant::now();
        Self::new(Arc::new(move || begin.elapsed()))
    }

    pub fn record(&self) {
        self.last_message.store(millis((self.clock)()), Ordering::Release);
    }

    /// Called when the operator starts to send heartbeats. Their absence then ends the session.
    pub fn expect_heartbeats(&self) {
        self.record();
        self.is_expected.store(true, Ordering::Release);
    }

    /// Time since the last message.
    pub fn idle_time(&self) -> Duration {
        let last_message = Duration::from_millis(self.last_message.load(Ordering::Acquire));
        (self.clock)().saturating_sub(last_message)
    }

    pub fn is_lost(&self) -> bool {
        self.is_expected.load(Ordering::Acquire) && self.idle_time() > OPERATOR_TIMEOUT
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Counts all bytes from the operator as a heartbeat, since a long request may take a while on a
/// slow connection.
pub struct HeartbeatReader<R> {
    pub inner: R,
    pub heartbeat: Arc<OperatorHeartbeat>,
}

impl<R: Read> Read for HeartbeatReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.heartbeat.record();
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operator_is_lost_after_30_s_without_heartbeats() {
        let now = Arc::new(AtomicU64::new(5));
        let clock = Arc::clone(&now);
        let heartbeat = OperatorHeartbeat::new(Arc::new(move || {
            Duration::from_secs(clock.load(Ordering::Acquire))
        }));
        now.store(1000, Ordering::Release);
        assert!(!heartbeat.is_lost() && heartbeat.idle_time() == Duration::from_secs(995));
        heartbeat.expect_heartbeats();
        now.store(1030, Ordering::Release);
        assert!(!heartbeat.is_lost());
        now.store(1031, Ordering::Release);
        assert!(heartbeat.is_lost());
        let mut reader = HeartbeatReader { inner: &b"x"[..], heartbeat: Arc::clone(&heartbeat) };
        reader.read_exact(&mut [0]).unwrap();
        assert!(!heartbeat.is_lost() && heartbeat.idle_time() == Duration::ZERO);
    }
}
