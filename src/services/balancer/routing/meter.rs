use crate::metrics::AppMetrics;
use mesoform_endpoints::traffic::AppTraffic;
use std::collections::VecDeque;
use std::time::Instant;

/// The number of intervals in an average. Single seconds vary too much to scale by them.
const INTERVALS: usize = 3;

/// Averages the latest readings of an app's counters.
#[derive(Debug, Default)]
pub(super) struct Meter(VecDeque<Reading>);

#[derive(Debug, Clone, Copy)]
struct Reading {
    at: Instant,
    requests: u64,
    open: u64,
}

impl Meter {
    pub fn read(&mut self, metrics: &AppMetrics, at: Instant) {
        if self.0.len() > INTERVALS {
            self.0.pop_front();
        }
        let (requests, open) = (metrics.requests.get(), metrics.in_flight.get());
        self.0.push_back(Reading { at, requests, open });
    }

    /// `None` if the app is idle. A request that is newer than the last reading makes it active.
    pub fn traffic(&self, metrics: &AppMetrics) -> Option<AppTraffic> {
        let average = self.average().unwrap_or_default();
        (average != AppTraffic::default() || metrics.in_flight.get() > 0).then_some(average)
    }

    fn average(&self) -> Option<AppTraffic> {
        let (first, last) = (self.0.front()?, self.0.back()?);
        let seconds = Some((last.at - first.at).as_secs_f64()).filter(|seconds| *seconds > 0.0)?;
        let open: u64 = self.0.iter().skip(1).map(|reading| reading.open).sum();
        Some(AppTraffic {
            requests_per_second: (last.requests - first.requests) as f64 / seconds,
            open_requests: open as f64 / (self.0.len() - 1) as f64,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_burst_counts_for_three_intervals() {
        let (mut meter, metrics, start) = (Meter::default(), AppMetrics::default(), Instant::now());
        let rates = [0, 0, 0, 0, 30, 0, 0, 0].into_iter().zip(0..).map(|(requests, second)| {
            metrics.requests.add(requests);
            meter.read(&metrics, start + Duration::from_secs(second));
            meter.traffic(&metrics).map(|traffic| traffic.requests_per_second)
        });
        let expected = [None, None, None, None, Some(10.0), Some(10.0), Some(10.0), None];
        assert_eq!(rates.collect::<Vec<_>>(), expected);
    }
}
