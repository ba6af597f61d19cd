//! Notices an app that runs, but answers most requests with errors.

use crate::metrics::AppMetrics;
use mesoform_api::monitoring::{Kind, Problem};
use std::time::{Duration, Instant};

const MIN_PERIOD: Duration = Duration::from_secs(20);
/// A period lasts until it has this many responses, since a few errors say nothing.
const MIN_RESPONSES: u64 = 10;
const MAX_PERIOD: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct ErrorRate {
    period_start: Option<Reading>,
    /// The result of the last complete period.
    is_high: bool,
}

#[derive(Debug, Clone, Copy)]
struct Reading {
    at: Instant,
    responses: u64,
    errors: u64,
}

impl ErrorRate {
    pub fn read(&mut self, metrics: &AppMetrics, at: Instant) {
        let responses = metrics.responses.iter().map(|count| count.get()).sum();
        let now = Reading { at, responses, errors: metrics.own_errors.get() };
        let start = *self.period_start.get_or_insert(now);
        let (responses, errors) = (now.responses - start.responses, now.errors - start.errors);
        let has_enough = responses >= MIN_RESPONSES;
        if at - start.at >= if has_enough { MIN_PERIOD } else { MAX_PERIOD } {
            self.is_high = (has_enough || self.is_high) && 2 * errors > responses;
            self.period_start = Some(now);
        }
    }

    pub fn warning(&self, app: &str) -> Option<Problem> {
        self.is_high.then(|| {
            let cause = format!("{app} answers most requests with a server error (status 5xx)");
            let cure = format!(
                "`mesoform app logs {app}` may show why; if a release is the cause, run `mesoform app rollback {app}`"
            );
            Problem::new(Kind::Responses, app, cause, cure).into_warning()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_majority_of_enough_responses_warns() {
        let (mut rate, metrics, start) =
            (ErrorRate::default(), AppMetrics::default(), Instant::now());
        for (second, good, bad, warns) in [
            (0, 0, 0, false),
            (5, 0, 30, false),
            (20, 90, 0, false),
            (620, 0, 3, false),
            (700, 1, 9, true),
            (1300, 0, 2, true),
            (1320, 10, 1, false),
            (1340, 0, 10, true),
            (1940, 0, 0, false),
        ] {
            metrics.responses[1].add(good);
            metrics.responses[4].add(bad);
            metrics.own_errors.add(bad);
            rate.read(&metrics, start + Duration::from_secs(second));
            assert_eq!(rate.warning("/web").is_some(), warns, "after {second} s");
        }
    }
}
