//! Sums up the failed requests for the service's log, which outlasts a restart.

use super::Entry;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The shortest time between two reports.
const PAUSE: Duration = Duration::from_secs(5);
/// Limit for the lines of one report.
const MAX_SUBJECTS: usize = 100;

#[derive(Debug, Default)]
pub(super) struct Failures {
    /// The number of requests by app, instance and cause.
    counts: BTreeMap<String, u64>,
    last_report: Option<Instant>,
}

impl Failures {
    /// Ignores the errors of clients, and those that the app has sent itself.
    pub fn add(&mut self, entry: &Entry) {
        let (Some(app), Some(cause), true) = (&entry.app, &entry.cause, entry.has_failed) else {
            return;
        };
        let instance =
            entry.member.as_ref().map(|it| format!(", instance {} at {}", it.task_id, it.address));
        let status = entry.status.map(|status| format!("status {status}: "));
        let subject = format!(
            "app {app}{}: {}{cause}",
            instance.unwrap_or_default(),
            status.unwrap_or_default()
        );
        if self.counts.len() < MAX_SUBJECTS || self.counts.contains_key(&subject) {
            *self.counts.entry(subject).or_default() += 1;
        }
    }

    pub fn take_due(&mut self, now: Instant) -> Vec<String> {
        if self.counts.is_empty() || self.last_report.is_some_and(|last| now < last + PAUSE) {
            return Vec::new();
        }
        self.last_report = Some(now);
        let line = |(subject, count)| {
            if count == 1 { subject } else { format!("{subject} ({count} times)") }
        };
        std::mem::take(&mut self.counts).into_iter().map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::Member;
    use std::sync::Arc;

    #[test]
    fn failures_are_summed_up_between_reports() {
        let (mut failures, start) = (Failures::default(), Instant::now());
        let mut entry = Entry::new([127, 0, 0, 1].into(), start);
        entry.member =
            Some(Arc::new(Member::new("web.1".into(), ([10, 0, 0, 1], 80).into(), true, false)));
        (entry.app, entry.status) = (Some("/web".into()), Some(504));
        (entry.cause, entry.has_failed) = (Some("No answer.".into()), true);
        let line = "app /web, instance web.1 at 10.0.0.1:80: status 504: No answer.";
        let reports = [0, 1, 5].map(|seconds| {
            failures.add(&entry);
            failures.take_due(start + Duration::from_secs(seconds)).concat()
        });
        assert_eq!(reports, [line, "", &format!("{line} (2 times)")]);
    }
}
