use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Deadlines by key, on the monotonic clock, ordered by time.
#[derive(Debug)]
pub struct Deadlines<K> {
    times: BTreeMap<K, Duration>,
    queue: BTreeSet<(Duration, K)>,
}

impl<K> Default for Deadlines<K> {
    fn default() -> Self {
        Self { times: BTreeMap::new(), queue: BTreeSet::new() }
    }
}

impl<K: Ord + Clone> Deadlines<K> {
    /// Sets or replaces the deadline of `key`; `None` removes it.
    pub fn set(&mut self, key: &K, at: Option<Duration>) {
        if let Some(before) = self.times.remove(key) {
            self.queue.remove(&(before, key.clone()));
        }
        if let Some(at) = at {
            self.times.insert(key.clone(), at);
            self.queue.insert((at, key.clone()));
        }
    }

    pub fn contains(&self, key: &K) -> bool {
        self.times.contains_key(key)
    }

    pub fn len(&self) -> usize {
        self.times.len()
    }

    /// The earliest deadline.
    pub fn next(&self) -> Option<Duration> {
        self.queue.first().map(|(at, _)| *at)
    }

    /// Removes and returns the earliest deadline, if it is due at `now`.
    pub fn take_due(&mut self, now: Duration) -> Option<(Duration, K)> {
        self.next().filter(|at| *at <= now)?;
        let (at, key) = self.queue.pop_first()?;
        self.times.remove(&key);
        Some((at, key))
    }
}
