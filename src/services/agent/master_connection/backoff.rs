use rand::RngExt as _;
use std::time::Duration;

const MIN_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// Exponential backoff between attempts to register. Jitter keeps agents from reconnecting at the same time.
#[derive(Debug)]
pub struct Backoff {
    /// Maximum length of the next pause.
    ceiling: Duration,
}

impl Default for Backoff {
    fn default() -> Self {
        Self { ceiling: MIN_PAUSE }
    }
}

impl Backoff {
    pub fn next(&mut self) -> Duration {
        let ceiling = self.ceiling;
        self.ceiling = (ceiling * 2).min(MAX_PAUSE);
        ceiling.mul_f64(rand::rng().random_range(0.5..=1.0))
    }
}

/// A random index below `n`. It selects the first master to try, so that the agents do not all
/// contact the same master.
pub fn random_index(n: usize) -> usize {
    if n < 2 { 0 } else { rand::rng().random_range(0..n) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_grows_to_its_maximum() {
        let mut backoff = Backoff::default();
        assert!((MIN_PAUSE / 2..=MIN_PAUSE).contains(&backoff.next()));
        for _ in 0..20 {
            assert!(backoff.next() <= MAX_PAUSE);
        }
        assert!(backoff.next() >= MAX_PAUSE / 2);
    }
}
