//! The autoscaler's decisions for one app, under noise, delays and failures.

use crate::core::Measurement::{self, AtLeast, Complete, Failed};
use crate::core::autoscale::Controller;
use crate::model::{Autoscaling, Metric, ScalingPolicy};
use proptest::prelude::*;
use std::collections::VecDeque;
use std::time::Duration;

/// An app with a target of 10 and a delay of 60 s. Each measurement takes a second.
struct App {
    policy: ScalingPolicy,
    controller: Controller,
    count: u32,
    second: u64,
    /// The second and the new count of each change.
    changes: Vec<(u64, u32)>,
}

impl App {
    fn new(min: u32, count: u32) -> Self {
        let down_delay = Duration::from_secs(60);
        let rule = Autoscaling { metric: Metric::Requests, max: 100, target: 10.0, down_delay };
        let policy = ScalingPolicy { min, autoscaling: Some(rule), ..ScalingPolicy::default() };
        Self { policy, controller: Controller::default(), count, second: 0, changes: Vec::new() }
    }

    fn measure(&mut self, seconds: u64, measurement: Measurement) -> &mut Self {
        for _ in 0..seconds {
            self.controller.measure(measurement.clone(), Duration::from_secs(self.second));
            self.wait(1);
        }
        self
    }

    fn wait(&mut self, seconds: u64) -> &mut Self {
        for _ in 0..seconds {
            let now = Duration::from_secs(self.second);
            if let Some((count, _)) = self.controller.decide(&self.policy, self.count, now) {
                self.count = count;
                self.changes.push((self.second, count));
            }
            self.second += 1;
        }
        self
    }

    /// How often a rise has followed a fall since this second.
    fn reversals_since(&self, second: u64) -> usize {
        let is_reversal = |three: &&[(u64, u32)]| {
            three[2].0 >= second && three[0].1 > three[1].1 && three[1].1 < three[2].1
        };
        self.changes.windows(3).filter(is_reversal).count()
    }
}

#[test]
fn the_count_rises_at_once_and_falls_late_in_steps() {
    let mut app = App::new(0, 1);
    app.measure(10, Complete(155.0)).measure(200, Complete(0.0));
    assert_eq!(app.changes, [(0, 16), (70, 8), (85, 4), (100, 2), (115, 1), (130, 0)]);
}

#[test]
fn the_limits_hold_for_any_demand() {
    let mut app = App::new(2, 2);
    assert_eq!(app.measure(1, Complete(f64::MAX)).count, 100);
    assert_eq!(app.measure(300, Complete(0.0)).count, 2);
}

#[test]
fn a_failing_or_silent_metric_keeps_the_count_and_restarts_the_delay() {
    let mut app = App::new(1, 8);
    app.measure(50, Complete(0.0)).measure(600, Failed("status 500".into()));
    app.measure(40, Complete(0.0)).wait(600).measure(59, Complete(0.0));
    assert_eq!(app.changes, []);
    assert_eq!(app.measure(2, Complete(0.0)).count, 4);
}

#[test]
fn an_incomplete_measurement_only_adds_instances() {
    let mut app = App::new(1, 4);
    app.measure(600, AtLeast(5.0, "h2 is silent".into()));
    app.measure(1, AtLeast(60.0, "h2 is silent".into()));
    assert_eq!(app.changes, [(600, 6)]);
}

#[test]
fn a_request_starts_an_app_whose_metric_fails() {
    let mut app = App::new(0, 0);
    app.wait(5).controller.note_request(Duration::from_secs(5));
    assert_eq!(app.wait(600).changes, [(5, 1)]);
}

#[test]
fn bursts_just_beyond_the_delay_soon_keep_their_instances() {
    let mut app = App::new(1, 1);
    for _ in 0..50 {
        app.measure(5, Complete(80.0)).measure(70, Complete(10.0));
    }
    assert_eq!(app.changes, [(0, 8), (65, 4), (75, 8)]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn noise_around_a_steady_demand_causes_no_oscillation(
        mean in 1.0..700.0_f64,
        noise in 0.0..0.3_f64,
        draws in prop::collection::vec(-1.0..1.0_f64, 1800),
    ) {
        let mut app = App::new(1, 1);
        for draw in draws {
            app.measure(1, Complete(mean * (1.0 + noise * draw)));
        }
        prop_assert!(app.reversals_since(0) <= 1, "{:?}", app.changes);
        prop_assert!(f64::from(app.count) * 11.0 >= mean * (1.0 - noise));
    }

    /// The demand is the length of a queue, so it depends on the count. Measurements arrive late,
    /// and instances start late. No count matches the arrivals exactly, so some reversals remain.
    #[test]
    fn a_queue_with_delays_settles(arrivals in 5.0..200.0_f64, lag in 0..5_usize, start in 0..10_usize) {
        let mut app = App::new(1, 1);
        let (mut lengths, mut counts) = (VecDeque::from(vec![0.0; lag]), VecDeque::from(vec![1; start]));
        let mut length = 0.0_f64;
        for _ in 0..3600 {
            counts.push_back(app.count);
            let working = counts.pop_front().unwrap().min(app.count);
            length = (length + arrivals - 10.0 * f64::from(working)).max(0.0);
            // An instance should have ten seconds of work.
            lengths.push_back(length / 10.0);
            app.measure(1, Complete(lengths.pop_front().unwrap()));
        }
        prop_assert!(app.reversals_since(1800) <= 4, "{:?}", app.changes);
        prop_assert!(length <= 20.0 * arrivals + 100.0, "{length}");
    }
}
