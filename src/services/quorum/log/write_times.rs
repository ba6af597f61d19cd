//! How slow the log's disk is at the moment. Time limits and elections adapt to it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// Clones share their state.
#[derive(Debug, Clone, Default)]
pub struct WriteTimes(Arc<Mutex<Times>>);

#[derive(Debug, Default)]
struct Times {
    writing_since: Option<Instant>,
    last_end: Option<Instant>,
    last_duration: Duration,
}

impl WriteTimes {
    pub fn begin(&self) {
        self.times().writing_since.get_or_insert_with(Instant::now);
    }

    pub fn end(&self) {
        let last_duration = self.current();
        *self.times() =
            Times { writing_since: None, last_end: Some(Instant::now()), last_duration };
    }

    /// How long the running write has taken so far; zero without one.
    pub fn current(&self) -> Duration {
        self.times().writing_since.map(|since| since.elapsed()).unwrap_or_default()
    }

    /// How long the next write will probably take.
    pub fn expected(&self) -> Duration {
        self.current().max(self.times().last_duration)
    }

    pub fn idle_for(&self) -> Duration {
        match *self.times() {
            Times { writing_since: Some(_), .. } => Duration::ZERO,
            Times { last_end, .. } => last_end.map_or(Duration::MAX, |end| end.elapsed()),
        }
    }

    fn times(&self) -> MutexGuard<'_, Times> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
