//! Detects launches that make no progress. The agent kills such a task, and reports its failure
//! only when the executor has confirmed the end, so that no replacement runs beside it.

use std::time::Duration;

/// How long a starting task may report no progress.
pub const LAUNCH_TIMEOUT: Duration = Duration::from_secs(120);

/// Times are on the clock of [`super::Now::monotonic`]. The timer is not stored: it starts again
/// with the agent.
#[derive(Debug, Clone, Default)]
pub struct LaunchTimer {
    deadline: Option<Duration>,
    /// The executor's last progress message.
    last_step: Option<String>,
    has_expired: bool,
}

impl LaunchTimer {
    pub fn start(&mut self, now: Duration) {
        self.deadline = Some(now + LAUNCH_TIMEOUT);
    }

    pub fn stop(&mut self) {
        self.deadline = None;
    }

    pub fn record_progress(&mut self, message: &str, now: Duration) {
        if self.deadline.is_some() && !self.has_expired {
            self.last_step = Some(message.to_owned());
            self.start(now);
        }
    }

    pub fn deadline(&self) -> Option<Duration> {
        self.deadline
    }

    /// Whether the task must be killed. If so, the timer starts again, since a kill may get lost.
    pub fn take_expiry(&mut self, now: Duration) -> bool {
        let is_due = self.deadline.is_some_and(|deadline| deadline <= now);
        if is_due {
            self.has_expired = true;
            self.start(now);
        }
        is_due
    }

    /// The message of the task's last status, if the timer has expired.
    pub fn failure(&self) -> Option<String> {
        self.has_expired.then(|| {
            let step = self.last_step.as_ref().map(|step| format!(" after \"{step}\""));
            let seconds = LAUNCH_TIMEOUT.as_secs();
            format!("the launch made no progress for {seconds} s{}", step.unwrap_or_default())
        })
    }
}
