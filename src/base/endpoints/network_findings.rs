//! What the overlay service and the agent report about the network of a host's containers.

use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Kind, Problem};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const REPORT_SECONDS: f64 = 600.0;
/// Repairs within this time have a common cause, such as the reload of a firewall.
const TOGETHER_SECONDS: f64 = 20.0;
/// Limits the messages about a program that keeps removing the same part.
const REPETITION_SECONDS: f64 = 60.0;

/// The overlay service follows no table, so it leaves its findings in a file for the services that do.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OverlayFindings {
    pub findings: Vec<Problem>,
    pub repairs: Repairs,
}

impl OverlayFindings {
    pub const FILE: &str = "/run/mesoform/overlay/findings.json";

    /// Empty if the service does not run.
    pub fn read() -> Self {
        let json = std::fs::read(Self::FILE).unwrap_or_default();
        serde_json::from_slice(&json).unwrap_or_default()
    }
}

/// When each part of the network was restored last.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repairs(BTreeMap<String, Timestamp>);

impl Repairs {
    /// `part` is for users, such as "the bridge".
    pub fn record(&mut self, part: &str, now: Timestamp) {
        let is_recent = |last: &Timestamp| last.seconds_until(now).abs() < REPETITION_SECONDS;
        if !self.0.get(part).is_some_and(is_recent) {
            tracing::warn!("restored {part}");
            self.0.insert(part.to_owned(), now);
        }
    }

    pub fn add_all(&mut self, other: &Self) {
        self.0.extend(other.0.clone());
    }

    /// One finding for the latest repair and those just before it.
    pub fn finding(&self, now: Timestamp) -> Option<Problem> {
        let latest = *self.0.values().max()?;
        if latest.seconds_until(now) > REPORT_SECONDS {
            return None;
        }
        let (parts, times): (Vec<&str>, Vec<Timestamp>) = (self.0.iter())
            .filter(|(_, time)| time.seconds_until(latest) < TOGETHER_SECONDS)
            .map(|(part, time)| (part.as_str(), *time))
            .unzip();
        let cause = format!(
            "another program had changed the network or the firewall rules of containers; mesoform has restored {}",
            parts.join(", ")
        );
        let cure = "if this repeats, find the program, such as a firewall that reloads; `mesoform logs overlay` has the times";
        let problem = Problem::new(Kind::Repaired, "network", cause, cure);
        Some(problem.happened_at(times.into_iter().min()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repairs_with_a_common_cause_give_one_message() {
        let at = |second: i64| Timestamp::from_millis(second * 1000);
        let (mut of_overlay, mut of_agent) = (Repairs::default(), Repairs::default());
        of_overlay.record("routes", at(0));
        of_agent.record("the rules for services", at(2));
        of_overlay.record("routes", at(30));
        of_overlay.add_all(&of_agent);
        let finding = of_overlay.finding(at(30)).unwrap();
        assert_eq!(finding.happened, Some(at(0)));
        assert!(finding.cause.ends_with("restored routes, the rules for services"), "{finding:?}");

        of_overlay.record("routes", at(100));
        let finding = of_overlay.finding(at(700)).unwrap();
        assert_eq!(finding.happened, Some(at(100)));
        assert!(finding.cause.ends_with("restored routes"), "{finding:?}");
        assert_eq!(of_overlay.finding(at(701)), None);
    }
}
