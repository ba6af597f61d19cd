use std::time::Duration;

/// Minimum time between the end of a probe and the start of the next one.
const MIN_PAUSE: Duration = Duration::from_millis(100);

/// The schedule of a health check, and the number of failures that it tolerates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// The time from the start of the task to the first probe.
    pub delay: Duration,
    /// The grace period after the start of the task. Until the first success, failures during this
    /// period do not count.
    pub grace: Duration,
    /// The time from the start of one probe to the start of the next. Probes never overlap.
    pub interval: Duration,
    /// How long a probe may take.
    pub timeout: Duration,
    /// Consecutive failures after which the task must be killed; 0: unlimited.
    pub max_failures: u32,
}

/// The state of one health check of one task, without IO. All times share an arbitrary epoch.
#[derive(Debug, Clone)]
pub struct Tracker {
    timing: Timing,
    grace_ends: Duration,
    next_probe: Duration,
    healthy: Option<bool>,
    failures: u32,
}

/// How a probe's result has changed the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Change {
    /// [`Tracker::healthy`] differs from before.
    pub changed: bool,
    /// Too many consecutive failures: the task must be killed.
    pub must_kill: bool,
}

impl Tracker {
    /// `started` is when the task started.
    pub fn new(timing: Timing, started: Duration) -> Self {
        Self {
            timing,
            grace_ends: started.saturating_add(timing.grace),
            next_probe: started.saturating_add(timing.delay),
            healthy: None,
            failures: 0,
        }
    }

    /// When the next probe is due.
    pub fn next_probe(&self) -> Duration {
        self.next_probe
    }

    /// How long a probe may take.
    pub fn timeout(&self) -> Duration {
        self.timing.timeout
    }

    /// Records the result of the due probe.
    pub fn record(&mut self, result: &Result<(), String>, now: Duration) -> Change {
        self.schedule_next(now);
        let before = self.healthy;
        match result {
            Ok(()) => {
                self.healthy = Some(true);
                self.failures = 0;
            }
            Err(_) if before.is_none() && now < self.grace_ends => {}
            Err(_) => {
                self.healthy = Some(false);
                self.failures = self.failures.saturating_add(1);
            }
        }
        let max = self.timing.max_failures;
        Change { changed: self.healthy != before, must_kill: max > 0 && self.failures >= max }
    }

    fn schedule_next(&mut self, now: Duration) {
        let regular = self.next_probe.saturating_add(self.timing.interval);
        self.next_probe = regular.max(now.saturating_add(MIN_PAUSE));
    }

    /// `None` until the first success or the first failure after the grace period.
    pub fn healthy(&self) -> Option<bool> {
        self.healthy
    }

    /// Failures since the last success, without those in the grace period.
    pub fn consecutive_failures(&self) -> u32 {
        self.failures
    }
}
