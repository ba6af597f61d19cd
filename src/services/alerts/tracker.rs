//! Decides when a problem begins and ends, so that neither flapping nor a failover causes a flood. No IO.

use mesoform_api::Timestamp;
use mesoform_api::monitoring::{CurrentProblem, Kind, Problem};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A problem begins when it has lasted this long. The restart of a service takes less.
const BEGIN_SECONDS: f64 = 3.0;
/// It ends when it has been absent this long; four times as long after each relapse, up to 32 minutes.
const END_SECONDS: f64 = 30.0;
const MAX_RELAPSES: u8 = 3;
/// A problem that returns within this time is a relapse.
const RELAPSE_SECONDS: f64 = 3600.0;
/// A new leader needs this long to find a problem again; for an app, it must see several crashes.
const LEARNING_SECONDS: f64 = 120.0;
const LEARNING_SECONDS_FOR_APPS: f64 = 600.0;
/// These kinds are found only after some seconds of silence, so a second check is enough.
const FOUND_LATE: [Kind; 2] = [Kind::Balancer, Kind::Dns];
/// Of open alerts, and of ended ones. All must fit into one record.
const MAX_ALERTS: usize = 100;

/// What a leader leaves to the next one. Its JSON is a stored format.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    /// In the order of their numbers.
    pub alerts: Vec<Alert>,
    /// The last number that each receiver has accepted.
    pub delivered: BTreeMap<String, u64>,
    /// The hosts that were removed on purpose.
    pub retired: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Alert {
    /// As it was at the beginning.
    pub problem: Problem,
    pub began: Timestamp,
    pub ended: Option<Timestamp>,
    /// Counts the beginnings and ends of all alerts.
    pub number: u64,
    pub relapses: u8,
}

#[derive(Debug)]
pub struct Tracker {
    pub record: Record,
    started: Timestamp,
    /// The problems of the last check.
    present: BTreeMap<Key, CurrentProblem>,
    /// Of the open alerts that this leader has seen.
    last_seen: BTreeMap<Key, Timestamp>,
}

type Key = (Kind, String);

fn key(problem: &Problem) -> Key {
    (problem.kind, problem.subject.clone())
}

impl Record {
    pub fn last_number(&self) -> u64 {
        self.alerts.last().map_or(0, |alert| alert.number)
    }

    pub fn open(&self) -> impl Iterator<Item = &Alert> {
        self.alerts.iter().filter(|alert| alert.ended.is_none())
    }

    fn push(&mut self, alert: Alert) {
        let number = self.last_number() + 1;
        self.alerts.retain(|other| other.number != alert.number);
        self.alerts.push(Alert { number, ..alert });
        let oldest = self
            .alerts
            .iter()
            .rev()
            .filter(|it| it.ended.is_some())
            .nth(MAX_ALERTS)
            .map(|it| it.number);
        self.alerts.retain(|other| Some(other.number) != oldest);
    }
}

impl Tracker {
    pub fn new(record: Record, now: Timestamp) -> Self {
        Self { record, started: now, present: BTreeMap::new(), last_seen: BTreeMap::new() }
    }

    /// Takes the result of a check, most important first. Returns the alerts that have begun or ended.
    pub fn observe(&mut self, problems: Vec<Problem>, now: Timestamp) -> Vec<Alert> {
        let (before, earlier) = (self.record.last_number(), std::mem::take(&mut self.present));
        for problem in problems.into_iter().take(MAX_ALERTS) {
            let id = key(&problem);
            let patience = if FOUND_LATE.contains(&problem.kind) { 0.5 } else { BEGIN_SECONDS };
            let mut since = earlier.get(&id).map_or(now, |it| it.since);
            if self.end_other_problem(&problem, !earlier.contains_key(&id), now) {
                since = now;
            }
            match self.record.alerts.iter().rfind(|alert| key(&alert.problem) == id) {
                Some(Alert { ended: None, began, .. }) => since = *began,
                last if since.seconds_until(now) >= patience
                    && self.record.open().count() < MAX_ALERTS =>
                {
                    let recent = last.filter(|it| {
                        it.ended.is_some_and(|at| at.seconds_until(now) < RELAPSE_SECONDS)
                    });
                    let relapses =
                        recent.map_or(0, |it| it.relapses.saturating_add(1).min(MAX_RELAPSES));
                    self.record.push(Alert {
                        problem: problem.clone(),
                        began: since,
                        ended: None,
                        number: 0,
                        relapses,
                    });
                }
                _ => {}
            }
            self.present.entry(id).or_insert(CurrentProblem { problem, since });
        }
        self.end_absent(now);
        self.record.alerts.iter().filter(|alert| alert.number > before).cloned().collect()
    }

    /// All obstacles of an agent have one key. One that needs another cure must not hide behind the open alert.
    /// The same holds for an app that fails anew, unless it flaps.
    fn end_other_problem(&mut self, problem: &Problem, was_absent: bool, now: Timestamp) -> bool {
        let fails_anew =
            problem.kind == Kind::App && was_absent && self.last_seen.contains_key(&key(problem));
        let is_other = |it: &&Alert| {
            (problem.kind == Kind::Obstacle || fails_anew && it.relapses < MAX_RELAPSES)
                && key(&it.problem) == key(problem)
                && it.problem.cure != problem.cure
        };
        let Some(alert) = self.record.open().find(is_other).cloned() else { return false };
        let seen = self.last_seen.remove(&key(problem)).unwrap_or(now);
        self.record.push(Alert { ended: Some(seen), ..alert });
        true
    }

    /// A host that is away reports nothing, but its disk may still be full.
    fn is_unknown(&self, problem: &Problem) -> bool {
        let host = problem.subject.split(' ').next().unwrap_or_default();
        let is_reported_by_host =
            problem.kind == Kind::Obstacle || problem.cause.starts_with(&format!("{host}: "));
        is_reported_by_host && self.present.contains_key(&(Kind::Agent, host.to_owned()))
    }

    fn end_absent(&mut self, now: Timestamp) {
        for alert in Vec::from_iter(self.record.open().cloned()) {
            let (id, quiet) = (key(&alert.problem), END_SECONDS * 4f64.powi(alert.relapses.into()));
            if self.present.contains_key(&id) || self.is_unknown(&alert.problem) {
                self.last_seen.insert(id, now);
                continue;
            }
            let learning = if alert.problem.kind == Kind::App {
                LEARNING_SECONDS_FOR_APPS
            } else {
                LEARNING_SECONDS
            };
            let (seen, quiet) = self
                .last_seen
                .get(&id)
                .map_or((self.started, quiet.max(learning)), |at| (*at, quiet));
            if seen.seconds_until(now) >= quiet {
                self.last_seen.remove(&id);
                self.record.push(Alert { ended: Some(seen.max(alert.began)), ..alert });
            }
        }
    }

    /// The problems that have begun, and that the last check has found. Oldest first.
    pub fn current(&self) -> Vec<CurrentProblem> {
        self.record
            .open()
            .filter_map(|alert| self.present.get(&key(&alert.problem)).cloned())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_millis(second * 1000)
    }

    /// The seconds at which the problem begins or ends.
    fn changes(
        tracker: &mut Tracker,
        seconds: Range<i64>,
        is_present: fn(i64) -> bool,
    ) -> Vec<i64> {
        let problems = |second| {
            is_present(second)
                .then(|| Problem::new(Kind::App, "/web", format!("for {second} s"), ""))
        };
        seconds
            .filter(|it| !tracker.observe(Vec::from_iter(problems(*it)), at(*it)).is_empty())
            .collect()
    }

    #[test]
    fn a_new_outage_of_an_app_is_reported_while_its_last_alert_is_open() {
        let mut tracker = Tracker::new(Record::default(), at(0));
        for second in 0..30 {
            let cure = [Some("push the image"), None, Some("see the logs")][second as usize / 10];
            tracker.observe(
                Vec::from_iter(cure.map(|cure| Problem::new(Kind::App, "/db", "", cure))),
                at(second),
            );
        }
        assert_eq!(Vec::from_iter(tracker.record.open().map(|it| it.began)), [at(20)]);
    }

    #[test]
    fn the_loss_of_a_host_does_not_resolve_its_problems() {
        let mut tracker = Tracker::new(Record::default(), at(0));
        let (full, away) = (
            Problem::new(Kind::DiskSpace, "/var", "full", "").on_host("h1"),
            Problem::new(Kind::Agent, "h1", "", ""),
        );
        for second in 0..300 {
            let problem = [Some(&full), Some(&away), None][second as usize / 100];
            tracker.observe(Vec::from_iter(problem.cloned()), at(second));
        }
        assert_eq!(
            Vec::from_iter(tracker.record.alerts.iter().map(|it| it.ended)),
            [Some(at(199)); 2]
        );
    }

    #[test]
    fn another_obstacle_is_another_alert() {
        let mut tracker = Tracker::new(Record::default(), at(0));
        for second in 0..20 {
            let cure = if second < 10 { "free some space" } else { "start the engine" };
            tracker.observe(
                vec![Problem::new(Kind::Obstacle, "h1", format!("for {second} s"), cure)],
                at(second),
            );
        }
        let times = Vec::from_iter(tracker.record.alerts.iter().map(|it| (it.began, it.ended)));
        assert_eq!(times, [(at(0), Some(at(9))), (at(10), None)]);
    }

    #[test]
    fn a_restart_is_no_problem_and_flapping_soon_becomes_one_problem() {
        let of_a_day = |is_present| {
            changes(&mut Tracker::new(Record::default(), at(0)), 0..86_400, is_present)
        };
        assert_eq!(of_a_day(|second| second % 60 < 2), [0; 0]);
        assert_eq!(of_a_day(|second| second <= 100), [3, 130]);
        assert_eq!(of_a_day(|second| second % 20 < 10), [3]);
        assert_eq!(of_a_day(|second| second % 300 <= 10), [3, 40, 303, 430, 603]);
    }

    #[test]
    fn a_new_leader_neither_repeats_a_problem_nor_ends_it_early() {
        let mut first = Tracker::new(Record::default(), at(0));
        changes(&mut first, 0..10, |_| true);
        let next = || Tracker::new(first.record.clone(), at(10));
        assert_eq!(changes(&mut next(), 10..900, |second| second > 400), [0; 0]);
        assert_eq!(changes(&mut next(), 10..900, |_| false), [610]);
    }

    #[test]
    fn the_record_is_bounded() {
        let mut tracker = Tracker::new(Record::default(), at(0));
        for step in 0..20 {
            let problems =
                (0..500).map(|app| Problem::new(Kind::App, &format!("{app}-{}", step / 4), "", ""));
            tracker.observe(problems.collect(), at(step * 60));
        }
        assert_eq!(
            (tracker.current().len(), tracker.record.alerts.len()),
            (MAX_ALERTS, 2 * MAX_ALERTS)
        );
    }
}
