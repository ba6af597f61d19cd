//! Exponential backoff, for loops and for state machines. The caller sleeps.

use std::time::Duration;

/// Pauses that double from the first one up to the longest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    pauses: u32,
}

impl Backoff {
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, pauses: 0 }
    }

    pub const fn from_millis(first: u64, longest: u64) -> Self {
        Self::new(Duration::from_millis(first), Duration::from_millis(longest))
    }

    /// The pause that follows this number of earlier ones.
    pub fn pause_after(&self, pauses: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(pauses)).min(self.longest)
    }

    pub fn next_pause(&mut self) -> Duration {
        let pause = self.pause_after(self.pauses);
        self.pauses = self.pauses.saturating_add(1);
        pause
    }

    /// From half of the next pause to all of it, so that clients which fail together do not return together.
    pub fn next_with_jitter(&mut self) -> Duration {
        self.next_pause().mul_f64(rand::random_range(0.5..=1.0))
    }

    pub fn reset(&mut self) {
        self.pauses = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_longest_until_a_reset() {
        let mut backoff = Backoff::from_millis(100, 500);
        assert_eq!([(); 5].map(|()| backoff.next_pause().as_millis()), [100, 200, 400, 500, 500]);
        assert_eq!(backoff.pause_after(u32::MAX).as_millis(), 500);
        assert!((250..=500).contains(&backoff.next_with_jitter().as_millis()));
        backoff.reset();
        assert_eq!(backoff.next_pause().as_millis(), 100);
    }
}
