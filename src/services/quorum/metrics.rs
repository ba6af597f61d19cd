//! Counters and histograms for the metrics of a voter.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

/// The number of finite buckets. As in etcd's disk histograms, their upper bounds start at 1 ms and double.
pub const BUCKETS: usize = 14;

/// A histogram of durations.
#[derive(Debug, Default)]
pub struct Histogram {
    /// Not cumulative. The last bucket has no upper bound.
    counts: [AtomicU64; BUCKETS + 1],
    total_micros: AtomicU64,
}

impl Histogram {
    pub fn observe(&self, duration: Duration) {
        let bucket = (0..BUCKETS).find(|bucket| duration <= Self::upper_bound(*bucket));
        if let Some(count) = self.counts.get(bucket.unwrap_or(BUCKETS)) {
            count.fetch_add(1, Ordering::Relaxed);
        }
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        self.total_micros.fetch_add(micros, Ordering::Relaxed);
    }

    /// Runs `work` and records its duration.
    pub fn time<T>(&self, work: impl FnOnce() -> T) -> T {
        let start = std::time::Instant::now();
        let result = work();
        self.observe(start.elapsed());
        result
    }

    /// The upper bound of a bucket.
    pub fn upper_bound(bucket: usize) -> Duration {
        Duration::from_millis(1 << bucket.min(BUCKETS))
    }

    /// The cumulative count of each bucket.
    pub fn cumulative_counts(&self) -> Vec<u64> {
        let mut sum = 0;
        let add = |count: &AtomicU64| {
            sum += count.load(Ordering::Relaxed);
            sum
        };
        self.counts.iter().map(add).collect()
    }

    /// The sum of all durations.
    pub fn sum(&self) -> Duration {
        Duration::from_micros(self.total_micros.load(Ordering::Relaxed))
    }
}

/// A monotonic counter.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    pub fn add_one(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Counts pending and failed requests.
#[derive(Debug, Default)]
pub struct RequestCounts {
    pending: AtomicI64,
    failed: Counter,
}

impl RequestCounts {
    /// Counts the request as pending until `request` completes or is dropped.
    pub async fn count<T, E>(&self, request: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let _pending = PendingGuard::new(&self.pending);
        let result = request.await;
        if result.is_err() {
            self.failed.add_one();
        }
        result
    }

    pub fn pending(&self) -> i64 {
        self.pending.load(Ordering::Relaxed)
    }

    pub fn failed(&self) -> u64 {
        self.failed.get()
    }
}

/// Decreases the count of pending requests when it is dropped.
struct PendingGuard<'c>(&'c AtomicI64);

impl<'c> PendingGuard<'c> {
    fn new(count: &'c AtomicI64) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count)
    }
}

impl Drop for PendingGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_calls_are_in_higher_buckets() {
        let histogram = Histogram::default();
        for millis in [0, 1, 2, 3, 60_000] {
            histogram.observe(Duration::from_millis(millis));
        }
        let counts = histogram.cumulative_counts();
        assert_eq!(counts[..4], [2, 3, 4, 4]);
        assert_eq!(counts[BUCKETS - 1..], [4, 5]);
        assert_eq!(histogram.sum(), Duration::from_millis(60_006));
    }

    #[tokio::test]
    async fn pending_requests_are_counted() {
        let request_counts = RequestCounts::default();
        {
            let pending_call = request_counts.count(std::future::pending::<Result<(), ()>>());
            tokio::pin!(pending_call);
            assert!(futures::poll!(&mut pending_call).is_pending());
            assert_eq!(request_counts.pending(), 1);
        }
        let _ = request_counts.count(std::future::ready(Err::<(), ()>(()))).await;
        assert_eq!((request_counts.pending(), request_counts.failed()), (0, 1));
    }
}
