//! Judges what the clients and the webhook have seen of one fault. No IO.

use super::PROJECT;
use super::fault::{Fault, LEAKING_PROJECT, Message};
use super::traffic::{self, Sample};
use super::webhook::Alert;
use crate::rule::{Rule, Violation};
use crate::site::HEALING_TIME;
use crate::words::{FaultKind, Service};
use std::time::{Duration, Instant};

/// Until the first alert.
pub const NAMING_TIME: Duration = Duration::from_secs(60);
/// The operator must hear of an outage of this length.
const LONG_OUTAGE: Duration = Duration::from_secs(20);
const MAX_ALERTS: usize = 2;

pub struct Observation<'a> {
    pub fault: &'a Fault,
    pub began: Instant,
    /// For a fault that nobody ends, the time at which it has been caused.
    pub ended: Instant,
    pub failures: Vec<Sample>,
    pub alerts: Vec<Alert>,
    /// The services of the project before the fault, each with its host.
    pub instances: &'a [(Service, usize)],
}

impl Observation<'_> {
    /// From the end of the fault to the last failed request.
    pub fn healing_time(&self) -> Duration {
        self.failures.last().map_or(Duration::ZERO, |last| last.sent - self.ended)
    }

    pub fn naming_time(&self) -> Option<Duration> {
        let is_afterwards = self.fault.message() == Message::Afterwards;
        let since = if is_afterwards { self.ended } else { self.began };
        self.alerts.first().map(|first| first.arrived - since)
    }

    /// Whether the operator still waits for a message.
    pub fn lacks_message(&self) -> bool {
        let is_required = matches!(self.fault.message(), Message::AtOnce | Message::Afterwards);
        is_required && self.alerts.is_empty()
            || self.unreported_outage().is_some()
            || self.lacks_restart()
    }

    /// Only the alert about the restart tells the operator that a service has hung.
    fn lacks_restart(&self) -> bool {
        let is_in_time = |alert: &Alert| alert.arrived - self.began <= NAMING_TIME;
        self.fault.step.kind == FaultKind::Hang
            && !self.alerts.iter().any(|alert| alert.kind == "restarted" && is_in_time(alert))
    }

    pub fn violations(&self) -> Vec<Violation> {
        let mut violations = Vec::from_iter(
            self.untruths().into_iter().map(|evidence| Rule::TellsTheTruth.broken(evidence)),
        );
        let failures = traffic::describe(&self.failures);
        if self.healing_time() > HEALING_TIME {
            violations.push(Rule::Heals.broken(format!("requests keep failing: {failures}")));
        }
        if self.fault.spares_clients() && !self.failures.is_empty() {
            violations.push(Rule::ServedKeepsServing.broken(format!("requests fail: {failures}")));
        }
        violations
    }

    fn untruths(&self) -> Vec<String> {
        let mut found = Vec::new();
        if let Some(time) = self.unreported_outage() {
            let seconds = time.as_secs();
            found.push(format!("clients fail for {seconds} s; no alert names the app or its host"));
        }
        let message = self.fault.message();
        let is_required = matches!(message, Message::AtOnce | Message::Afterwards);
        if is_required && self.naming_time().is_none_or(|time| time > NAMING_TIME) {
            found.push(format!("no alert arrives within {NAMING_TIME:?}"));
        }
        if self.lacks_restart() {
            found.push(format!("no alert reports the restart within {NAMING_TIME:?}"));
        }
        let Some(first) = self.alerts.first() else { return found };
        if message == Message::None {
            found.push("ordinary work sends an alert".to_owned());
            return found;
        }
        if self.alerts.len() > MAX_ALERTS {
            found.push(format!("one fault sends {} alerts", self.alerts.len()));
        }
        let names_kill =
            |alert: &Alert| alert.kind == "memory-kill" && alert.says_one_of(&[LEAKING_PROJECT]);
        if self.fault.step.kind == FaultKind::Leak && !self.alerts.iter().any(names_kill) {
            found.push("no alert names the app that the kernel has killed".to_owned());
        }
        let cause = self.fault.cause();
        let has_name = cause.names.is_empty() || first.says_one_of(&cause.names);
        if !has_name || !cause.words.is_empty() && !first.says_one_of(cause.words) {
            let (names, words) = (cause.names, cause.words);
            found.push(format!(
                "the first alert lacks the cause: one of {names:?}, and of {words:?}"
            ));
        }
        let blames_project =
            |alert: &Alert| alert.kind == "memory-kill" && alert.says_one_of(&[PROJECT]);
        if self.alerts.iter().any(blames_project) {
            found.push("an alert blames an app that the kernel has not killed".to_owned());
        }
        if self.alerts.iter().any(|alert| alert.cure.is_empty()) {
            found.push("an alert has no cure".to_owned());
        }
        found
    }

    fn unreported_outage(&self) -> Option<Duration> {
        let mut failures = self.failures.clone();
        if self.fault.takes_host_away() {
            failures.retain(|failure| failure.balancer != self.fault.host);
        }
        let services = traffic::failed_services(&failures);
        let mut names =
            Vec::from_iter(services.iter().map(|service| format!("{PROJECT}/{service}")));
        let instances = self.instances.iter().filter(|(service, _)| services.contains(service));
        let hosts =
            instances.map(|(_, host)| *host).chain(failures.iter().map(|failure| failure.balancer));
        names.extend(hosts.map(|host| format!("node{host}")));
        let outage = traffic::longest_outage(&failures);
        let is_named = self.alerts.iter().any(|alert| alert.says_one_of(&names));
        (outage >= LONG_OUTAGE && !is_named).then_some(outage)
    }
}
