use std::time::Duration;

/// Minimum time between the end of a probe and the start of the next one.
const MIN_PAUSE: Duration = Duration::from_millis(100);
/// The pause before a recheck is a quarter of the time since the first failure, and at least this.
const MIN_RECHECK_PAUSE: Duration = Duration::from_secs(1);
/// The pause before an early probe is a tenth of the time since the first one, and at least this.
const MIN_EARLY_PAUSE: Duration = Duration::from_millis(40);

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
    unhealthy_since: Option<Duration>,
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
            unhealthy_since: None,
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
        let change = self.record_uncounted(result, now);
        self.failures = self.failures.saturating_add(u32::from(self.healthy == Some(false)));
        let max = self.timing.max_failures;
        Change { must_kill: max > 0 && self.failures >= max, ..change }
    }

    /// Records a result that changes neither the schedule nor brings the kill closer, such as that
    /// of a recheck.
    pub fn record_uncounted(&mut self, result: &Result<(), String>, now: Duration) -> Change {
        let before = self.healthy;
        match result {
            Ok(()) => {
                self.healthy = Some(true);
                self.failures = 0;
                self.unhealthy_since = None;
            }
            Err(_) if before.is_none() && now < self.grace_ends => {}
            Err(_) => {
                self.healthy = Some(false);
                self.unhealthy_since.get_or_insert(now);
            }
        }
        Change { changed: self.healthy != before, must_kill: false }
    }

    /// When to probe an unhealthy task in addition, so that its recovery is noticed soon. The last
    /// probe ran from `began` until `now`. `None` if a recheck that takes as long would delay the
    /// probe that is due at `regular`.
    pub fn next_recheck(
        &self,
        began: Duration,
        now: Duration,
        regular: Duration,
    ) -> Option<Duration> {
        let pause = (now.saturating_sub(self.unhealthy_since?) / 4).max(MIN_RECHECK_PAUSE);
        let at = now.saturating_add(pause);
        (at.saturating_add(now.saturating_sub(began)) < regular).then_some(at)
    }

    /// When to probe a starting task in addition, from the time `from`. `None` once it has a result,
    /// and if the regular probe or the end of the grace period comes first.
    pub fn next_early_probe(&self, from: Duration, now: Duration) -> Option<Duration> {
        let pause = (now.saturating_sub(from) / 10).max(MIN_EARLY_PAUSE);
        let at = from.max(now.saturating_add(pause));
        (self.healthy.is_none() && at < self.next_probe.min(self.grace_ends)).then_some(at)
    }

    /// Ends the due probe without a result.
    pub fn schedule_next(&mut self, now: Duration) {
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
