//! Decides the number of instances of one app from its demand.
//!
//! The number rises at once, and falls late. Four rules keep it from oscillating:
//!
//! - It rises only if the demand exceeds what the instances should handle by [`TOLERANCE`].
//! - It falls only to the largest need during the delay, as in Kubernetes. A missing or incomplete
//!   measurement counts as a need for all current instances.
//! - One step removes at most half of the instances. An empty queue does not show how many
//!   instances keep it empty.
//! - The delay doubles whenever a fall had to be undone. It returns to its value when a fall has
//!   lasted for the longest delay.

use crate::core::decimal;
use crate::model::{Autoscaling, Metric, ScalingPolicy};
use std::collections::VecDeque;
use std::time::Duration;

const TOLERANCE: f64 = 0.1;
const MAX_DELAY_FACTOR: u32 = 8;
/// The steps of a fall are this fraction of the delay apart.
const STEPS_PER_DELAY: u32 = 4;
const MEASUREMENT_LIFETIME: Duration = Duration::from_secs(15);
const PUSH_LIFETIME: Duration = Duration::from_secs(300);
/// Requests are reported each second.
const REQUEST_LIFETIME: Duration = Duration::from_secs(2);

/// The demand for all instances of an app, in the unit of its metric.
#[derive(Debug, Clone, PartialEq)]
pub enum Measurement {
    Complete(f64),
    /// Some sources are missing, for this reason.
    AtLeast(f64, String),
    Failed(String),
}

impl Measurement {
    pub fn value(&self) -> Option<f64> {
        match self {
            Self::Complete(value) | Self::AtLeast(value, _) => Some(*value),
            Self::Failed(_) => None,
        }
    }
}

/// All times are on the monotonic clock.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Controller {
    latest: Option<(Duration, Measurement)>,
    requested_at: Option<Duration>,
    /// The number of instances that was needed at the last decision.
    need: Option<u32>,
    /// Earlier needs, each with the last time at which it applied. Times rise, and needs fall.
    peaks: VecDeque<(Duration, u32)>,
    fell_at: Option<Duration>,
    /// How often the delay is doubled.
    doublings: u32,
}

impl Controller {
    pub fn measure(&mut self, measurement: Measurement, now: Duration) {
        self.latest = Some((now, measurement));
    }

    /// A balancer has requests for the app, so it needs an instance, whatever its metric says.
    pub fn note_request(&mut self, now: Duration) {
        self.requested_at = Some(now);
    }

    pub fn measurement(&self, metric: &Metric, now: Duration) -> Measurement {
        let (lifetime, verb) = match metric {
            Metric::Pushed => (PUSH_LIFETIME, "pushed"),
            _ => (MEASUREMENT_LIFETIME, "measured"),
        };
        match &self.latest {
            Some((at, measurement)) if now < *at + lifetime => measurement.clone(),
            Some(_) => {
                Measurement::Failed(format!("no value was {verb} for {} s", lifetime.as_secs()))
            }
            None => Measurement::Failed(format!("no value has been {verb} yet")),
        }
    }

    /// Takes the place of [`Self::decide`] while autoscaling is paused.
    pub fn hold(&mut self, count: u32) {
        self.peaks.clear();
        self.need = Some(count);
    }

    /// The new number of instances with its reason, or `None` to keep `count`.
    pub fn decide(
        &mut self,
        policy: &ScalingPolicy,
        count: u32,
        now: Duration,
    ) -> Option<(u32, String)> {
        let rule = policy.autoscaling.as_ref()?;
        let allowed = policy.clamp(count);
        if allowed != count {
            self.hold(allowed);
            let limit = if allowed == rule.max { "maximum" } else { "minimum" };
            return Some((allowed, format!("the {limit} is {allowed}")));
        }
        if self.fell_at.take_if(|at| now >= *at + rule.down_delay * MAX_DELAY_FACTOR).is_some() {
            self.doublings = 0;
        }
        let measurement = self.measurement(&rule.metric, now);
        let need = policy.clamp(self.need_for(&measurement, rule, count, now));
        let previous = self.need.replace(need).unwrap_or(count);
        self.add_peak(previous, rule, now);
        let demand = measurement.value().unwrap_or_default();
        if need > count {
            self.rise(rule, count, need, demand)
        } else {
            self.fall(rule, count, need, demand, now)
        }
    }

    /// The time until instances stop, if the demand stays as it is.
    pub fn time_to_fall(&self, rule: &Autoscaling, count: u32, now: Duration) -> Option<Duration> {
        self.need.filter(|need| *need < count)?;
        let needed_at = self.peaks.iter().rev().find(|(_, need)| *need >= count);
        let after_delay = needed_at.map(|(at, _)| *at + self.delay(rule));
        let after_step = self.fell_at.map(|at| at + rule.down_delay / STEPS_PER_DELAY);
        Some(after_delay.max(after_step).unwrap_or(now).saturating_sub(now))
    }

    fn need_for(
        &self,
        measurement: &Measurement,
        rule: &Autoscaling,
        count: u32,
        now: Duration,
    ) -> u32 {
        // The factor corrects rounding errors: 2.1 / 0.3 is slightly more than 7.
        let instances = |demand: f64| (demand / rule.target * (1.0 - 1e-12)).ceil() as u32;
        let need = match measurement {
            Measurement::Complete(demand) => instances(*demand),
            Measurement::AtLeast(demand, _) => instances(*demand).max(count),
            Measurement::Failed(_) => count,
        };
        need.max(self.requested_at.is_some_and(|at| now < at + REQUEST_LIFETIME).into())
    }

    fn add_peak(&mut self, need: u32, rule: &Autoscaling, now: Duration) {
        while self.peaks.back().is_some_and(|(_, peak)| *peak <= need) {
            self.peaks.pop_back();
        }
        self.peaks.push_back((now, need));
        let delay = self.delay(rule);
        while self.peaks.front().is_some_and(|(at, _)| *at + delay <= now) {
            self.peaks.pop_front();
        }
    }

    fn rise(
        &mut self,
        rule: &Autoscaling,
        count: u32,
        need: u32,
        demand: f64,
    ) -> Option<(u32, String)> {
        if count > 0 && demand <= f64::from(count) * rule.target * (1.0 + TOLERANCE) {
            return None;
        }
        if self.fell_at.take().is_some() {
            self.doublings = (self.doublings + 1).min(MAX_DELAY_FACTOR.ilog2());
        }
        if demand == 0.0 {
            return Some((need, "a request arrived at the load balancer".to_owned()));
        }
        let is_limited = demand > f64::from(rule.max) * rule.target * (1.0 + TOLERANCE);
        let limit =
            if is_limited { format!("; the maximum is {}", rule.max) } else { String::new() };
        Some((need, format!("the demand rose to {}{limit}", describe(rule, demand))))
    }

    fn fall(
        &mut self,
        rule: &Autoscaling,
        count: u32,
        need: u32,
        demand: f64,
        now: Duration,
    ) -> Option<(u32, String)> {
        self.time_to_fall(rule, count, now).filter(Duration::is_zero)?;
        let peak = self.peaks.front().map_or(need, |(_, peak)| need.max(*peak));
        let step = if rule.down_delay.is_zero() { peak } else { peak.max(count / 2) };
        self.fell_at = Some(now);
        let (demand, seconds) = (describe(rule, demand), self.delay(rule).as_secs());
        Some((
            step,
            format!("the demand fell to {demand}, and needed at most {peak} for {seconds} s"),
        ))
    }

    fn delay(&self, rule: &Autoscaling) -> Duration {
        rule.down_delay * (1 << self.doublings)
    }
}

/// `95 requests/s (target: 10 per instance)`.
fn describe(rule: &Autoscaling, demand: f64) -> String {
    let demand = decimal(if demand < 10.0 { demand } else { (demand * 10.0).round() / 10.0 });
    format!("{demand}{} (target: {} per instance)", rule.metric.unit(), decimal(rule.target))
}
