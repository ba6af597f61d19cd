//! When checks run and what failures mean, with a simulated clock.

use mesoform_health::{Timing, Tracker};
use proptest::prelude::*;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

fn timing() -> Timing {
    Timing {
        delay: 5 * SECOND,
        grace: 30 * SECOND,
        interval: 10 * SECOND,
        timeout: 2 * SECOND,
        max_failures: 3,
    }
}

/// Runs a probe for each character in `results`: `+` succeeds, `-` fails. Each probe takes one
/// second. Returns the time of each result in seconds, with the change that it causes (`-`: none).
fn run(tracker: &mut Tracker, results: &str) -> String {
    let mut changes = Vec::new();
    for result in results.chars() {
        let now = tracker.next_probe() + SECOND;
        let result = if result == '+' { Ok(()) } else { Err("status 503".to_owned()) };
        let change = tracker.record(&result, now);
        let health = match tracker.healthy() {
            None => "unknown",
            Some(true) => "healthy",
            Some(false) => "unhealthy",
        };
        let change_text = match (change.changed, change.must_kill) {
            (_, true) => "kill",
            (true, false) => health,
            (false, false) => "-",
        };
        changes.push(format!("{}:{change_text}", now.as_secs()));
    }
    changes.join(" ")
}

#[test]
fn a_task_becomes_healthy_and_is_killed_after_max_failures() {
    let changes = run(&mut Tracker::new(timing(), Duration::ZERO), "++-+---");
    assert_eq!(changes, "6:healthy 16:- 26:unhealthy 36:healthy 46:unhealthy 56:- 66:kill");
}

#[test]
fn failures_in_the_grace_period_do_not_count_before_the_first_success() {
    let mut tracker = Tracker::new(timing(), 100 * SECOND);
    assert_eq!(run(&mut tracker, "---"), "106:- 116:- 126:-");
    assert_eq!((tracker.healthy(), tracker.consecutive_failures()), (None, 0));
    assert_eq!(run(&mut tracker, "---"), "136:unhealthy 146:- 156:kill");
    assert_eq!(run(&mut Tracker::new(timing(), Duration::ZERO), "+-"), "6:healthy 16:unhealthy");
}

#[test]
fn a_task_is_never_killed_if_max_failures_is_zero() {
    let mut tracker = Tracker::new(Timing { max_failures: 0, ..timing() }, Duration::ZERO);
    assert!(!run(&mut tracker, &"-".repeat(100)).contains("kill"));
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

    #[test]
    fn a_task_is_killed_after_exactly_max_failures_that_count(
        results in prop::collection::vec((any::<bool>(), 0..40_u64), 0..60),
        max_failures in 0..5_u32,
        grace in 0..200_u64,
        interval in 0..20_u64,
    ) {
        let timing = Timing {
            delay: Duration::ZERO,
            grace: Duration::from_secs(grace),
            interval: Duration::from_secs(interval),
            timeout: SECOND,
            max_failures,
        };
        let mut tracker = Tracker::new(timing, Duration::ZERO);
        let (mut failures, mut succeeded) = (0, false);
        let mut last = Duration::ZERO;
        for (ok, seconds) in results {
            let due = tracker.next_probe();
            prop_assert!(due >= last, "probes never overlap");
            let now = due + Duration::from_secs(seconds);
            let before = tracker.healthy();
            let result = if ok { Ok(()) } else { Err(String::new()) };
            let change = tracker.record(&result, now);
            succeeded |= ok;
            let counts = succeeded || now >= timing.grace;
            failures = if ok { 0 } else { failures + u32::from(counts) };
            prop_assert_eq!(tracker.consecutive_failures(), failures);
            prop_assert_eq!(change.must_kill, !ok && max_failures > 0 && failures >= max_failures);
            prop_assert_eq!(change.changed, before != tracker.healthy());
            prop_assert!(tracker.next_probe() > now, "there is a pause even if the interval is 0");
            last = now;
        }
    }
}

#[test]
fn early_probes_slow_down_and_end_with_the_first_success() {
    let seconds = Duration::from_secs;
    let timing = Timing { delay: seconds(15), grace: seconds(300), ..timing() };
    let mut tracker = Tracker::new(timing, Duration::ZERO);
    let next = |tracker: &Tracker, now| tracker.next_early_probe(Duration::ZERO, seconds(now));
    tracker.record_uncounted(&Err("refused".into()), seconds(1));
    let expected = [Some(Duration::from_millis(40)), Some(seconds(11)), None];
    assert_eq!([0, 10, 14].map(|now| next(&tracker, now)), expected);
    tracker.record_uncounted(&Ok(()), seconds(2));
    assert_eq!((next(&tracker, 2), tracker.next_probe()), (None, seconds(15)));
}
