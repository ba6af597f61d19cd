//! What the leading scheduler asks of balancers: JSON over HTTP with mutual TLS.

use mesoform_api::requests::{LoggedRequest, VersionFigures};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// Takes a [`LogQuery`], and answers with a [`LogPage`].
pub const LOG_PATH: &str = "/mesoform/balancer/requests";
/// Takes a [`CanaryQuery`], and answers with [`Tallies`].
pub const CANARY_PATH: &str = "/mesoform/balancer/canary";
/// The times in a [`Tally`] are exact to 4 %.
const BUCKETS_PER_DOUBLING: f64 = 8.0;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct LogQuery {
    /// An app or a group. `/` includes the requests for no app.
    pub path: String,
    pub tail: usize,
    pub only_errors: bool,
    /// The [`LogPage::end`] of each balancer that has answered before.
    pub after: Vec<LogPosition>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    /// A random number for each process.
    pub process: u32,
    /// Counts its requests.
    pub number: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LogPage {
    pub requests: Vec<LoggedRequest>,
    pub end: LogPosition,
    /// Whether requests after the position in the query are missing.
    pub has_gap: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CanaryQuery {
    pub app: String,
    pub version: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Tallies {
    pub stable: Tally,
    pub canary: Tally,
}

/// The requests of one version. Unlike percentiles, the tallies of several balancers can be added.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Tally {
    errors: u64,
    /// The number of requests by the logarithm of their microseconds.
    times: BTreeMap<u16, u64>,
}

impl Tally {
    pub fn record(&mut self, time: Duration, is_error: bool) {
        let bucket = (time.as_secs_f64() * 1e6).max(1.0).log2() * BUCKETS_PER_DOUBLING;
        *self.times.entry(bucket.round() as u16).or_default() += 1;
        self.errors += u64::from(is_error);
    }

    pub fn add(&mut self, other: &Self) {
        self.errors = self.errors.saturating_add(other.errors);
        for (bucket, count) in &other.times {
            let own = self.times.entry(*bucket).or_default();
            *own = own.saturating_add(*count);
        }
    }

    pub fn figures(&self, version: String) -> VersionFigures {
        let requests = self.times.values().copied().fold(0, u64::saturating_add);
        let percentile = |share: f64| {
            let mut rest = requests as f64 * share;
            let (bucket, _) = self.times.iter().find(|(_, count)| {
                rest -= **count as f64;
                rest <= 0.0
            })?;
            Some((f64::from(*bucket) / BUCKETS_PER_DOUBLING).exp2().round() / 1e3)
        };
        let (median_millis, p99_millis) = (percentile(0.5), percentile(0.99));
        VersionFigures { version, requests, errors: self.errors, median_millis, p99_millis }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_those_of_all_balancers() {
        let [mut fast, mut slow] = [Tally::default(), Tally::default()];
        assert_eq!(fast.figures(String::new()).median_millis, None);
        (0..98).for_each(|_| fast.record(Duration::from_millis(10), false));
        (0..2).for_each(|_| slow.record(Duration::from_secs(3), true));
        fast.add(&slow);
        let figures = fast.figures(String::new());
        assert_eq!((figures.requests, figures.errors), (100, 2));
        for (found, exact) in [(figures.median_millis, 10.0), (figures.p99_millis, 3000.0)] {
            assert!((found.unwrap() / exact - 1.0).abs() < 0.045, "{found:?}");
        }
    }
}
