//! Decides when a problem begins and ends, so that neither flapping nor a failover causes a flood. No IO.

use mesoform_api::Timestamp;
use mesoform_api::monitoring::{CurrentProblem, Kind, Problem};
use mesoform_problems::{Verdict, explains, is_of_a_service, rules};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A problem is listed when it has lasted this long. The restart of a service takes less.
const BEGIN_SECONDS: f64 = 3.0;
/// The effects of a cause get this long to follow its end, such as the services of a host that has returned.
const RECOVERY_SECONDS: f64 = 45.0;
/// A problem ends when it has been absent this long. One that keeps returning needs longer.
const END_SECONDS: [f64; 4] = [30.0, 30.0, 120.0, 480.0];
/// A problem that was absent this long has returned, even if its alert is still open.
const RETURN_SECONDS: f64 = 5.0;
/// The least time between two messages about one open problem, by the number of its returns.
const PAUSE_SECONDS: [f64; 7] = [0.0, 0.0, 0.0, 300.0, 600.0, 1800.0, 3600.0];
/// An app at its memory limit is killed again within seconds.
const KILL_PAUSE_SECONDS: f64 = 300.0;
/// After this long without the problem, its returns are forgotten.
const RELAPSE_SECONDS: f64 = 3600.0;
/// A warning that becomes a problem within this time is the same event.
const ESCALATION_SECONDS: f64 = 600.0;
/// How long hosts report a past event.
const PAST_EVENT_SECONDS: f64 = 600.0;
/// Of open alerts, and of ended ones. All must fit into one record.
const MAX_ALERTS: usize = 100;

/// How long a problem must last before it is sent. An effect waits until its cause can have been found.
fn patience(problem: &Problem) -> f64 {
    match problem.kind {
        _ if problem.happened.is_some() => 0.0,
        Kind::Cluster | Kind::Voter | Kind::Master | Kind::Scheduler | Kind::Agent => 6.0,
        // An update of Docker stops it for a while, and the containers run on.
        Kind::Obstacle if problem.subject.ends_with(rules::STOPPED_ENGINE) => 45.0,
        // The agent names its kind a little after the master has listed it.
        Kind::Obstacle => 6.0,
        // The other end of the path may report later.
        Kind::Tunnel | Kind::TunnelFilter | Kind::TunnelMtu => 8.0,
        Kind::Overlay | Kind::DiskSpace | Kind::DiskInodes => 15.0,
        // A report that was delayed looks like a slow clock.
        Kind::Clock => 30.0,
        // It follows most reboots, and the next deployment ends it.
        Kind::Spread => 86_400.0,
        _ => BEGIN_SECONDS,
    }
}

/// How long a new leader needs to find a problem again. For an app, it must see several crashes.
fn learning_seconds(kind: Kind) -> f64 {
    match kind {
        Kind::App => 600.0,
        _ if kind == Kind::Host || is_of_a_service(kind) => 30.0,
        _ => 120.0,
    }
}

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
    /// Whether the problem has been absent since this was sent. If it is there now, it has returned.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_absent: bool,
}

#[derive(Debug)]
pub struct Tracker {
    pub record: Record,
    started: Timestamp,
    checked_at: Timestamp,
    /// The problems of the last check.
    present: BTreeMap<Key, CurrentProblem>,
    /// Of the open alerts that this leader has seen.
    last_seen: BTreeMap<Key, Timestamp>,
    /// When another problem has last explained each finding that is still there.
    explained_at: BTreeMap<Key, Timestamp>,
}

type Key = (Kind, String);

fn key(problem: &Problem) -> Key {
    (problem.kind, problem.subject.clone())
}

/// The last value holds for all larger counts.
fn by_relapses(table: &[f64], relapses: u8) -> f64 {
    table.get(usize::from(relapses)).or(table.last()).copied().unwrap_or_default()
}

impl Alert {
    pub fn new(problem: Problem, began: Timestamp) -> Self {
        Self { problem, began, ended: None, number: 0, relapses: 0, was_absent: false }
    }

    /// Whether this is the end of the report of a past event. That is no news.
    pub fn is_expired_notice(&self) -> bool {
        self.ended.is_some() && self.problem.happened.is_some()
    }
}

impl Record {
    pub fn last_number(&self) -> u64 {
        self.alerts.last().map_or(0, |alert| alert.number)
    }

    pub fn open(&self) -> impl Iterator<Item = &Alert> {
        self.alerts.iter().filter(|alert| alert.ended.is_none())
    }

    /// Replaces the alert that has the number of `alert`.
    fn push(&mut self, alert: Alert) {
        let number = self.last_number() + 1;
        self.alerts.retain(|other| other.number != alert.number);
        self.alerts.push(Alert { number, ..alert });
        let mut ended = self.alerts.iter().rev().filter(|other| other.ended.is_some());
        let oldest = ended.nth(MAX_ALERTS).map(|other| other.number);
        self.alerts.retain(|other| Some(other.number) != oldest);
    }

    /// The alert keeps its number, since the receivers need no message.
    fn mark_absent(&mut self, number: u64) {
        if let Some(alert) = self.alerts.iter_mut().find(|alert| alert.number == number) {
            alert.was_absent = true;
        }
    }

    fn last_alert(&self, id: &Key) -> Option<&Alert> {
        self.alerts
            .iter()
            .rfind(|alert| (alert.problem.kind, &alert.problem.subject) == (id.0, &id.1))
    }
}

impl Tracker {
    pub fn new(record: Record, now: Timestamp) -> Self {
        Self {
            record,
            started: now,
            checked_at: now,
            present: BTreeMap::new(),
            last_seen: BTreeMap::new(),
            explained_at: BTreeMap::new(),
        }
    }

    /// Takes the result of a check. The problems `quiet` are listed, but not sent. Returns the alerts that have begun
    /// or ended.
    pub fn observe(
        &mut self,
        verdict: Verdict,
        quiet: &BTreeSet<Key>,
        now: Timestamp,
    ) -> Vec<Alert> {
        let (before, earlier) = (self.record.last_number(), std::mem::take(&mut self.present));
        for problem in verdict.problems.into_iter().take(MAX_ALERTS) {
            let id = key(&problem);
            let since = earlier.get(&id).map_or(now, |current| current.since);
            let explained_at = self.explained_at.get(&id);
            let is_due = since.seconds_until(now) >= patience(&problem)
                && explained_at.is_none_or(|at| at.seconds_until(now) >= RECOVERY_SECONDS)
                && (!quiet.contains(&id) || problem.happened.is_some());
            if is_due && let Some(alert) = self.new_alert(&problem, since, now) {
                // A past event that needs no message is recorded as expired, so that the next leader sends none.
                self.record.push(Alert { ended: quiet.contains(&id).then_some(now), ..alert });
            }
            self.present.insert(id, CurrentProblem { problem, since });
        }
        self.explained_at.retain(|id, _| self.present.contains_key(id));
        self.explained_at.extend(verdict.replaced.iter().map(|finding| (key(finding), now)));
        // A suppressed problem, such as a silent service during a reboot, may outlast its cause, so its alert waits.
        // A past event needs no wait: if it is no longer suppressed, it has happened again.
        let is_lasting = |current: &CurrentProblem| current.problem.happened.is_none();
        let effects = quiet
            .iter()
            .filter(|id| id.0 != Kind::Host && self.present.get(id).is_some_and(is_lasting));
        self.explained_at.extend(effects.map(|id| (id.clone(), now)));
        self.end_absent(now);
        self.checked_at = now;
        self.record.alerts.iter().filter(|alert| alert.number > before).cloned().collect()
    }

    /// `None` if the receivers know the problem already, or have heard of it too often.
    fn new_alert(&self, problem: &Problem, since: Timestamp, now: Timestamp) -> Option<Alert> {
        let id = key(problem);
        let began = if problem.happened.is_some() { now } else { since };
        let first = Alert::new(problem.clone(), began);
        let has_room = self.record.open().count() < MAX_ALERTS;
        let is_recent = |alert: &&Alert| {
            alert.ended.is_none_or(|ended| ended.seconds_until(now) < RELAPSE_SECONDS)
        };
        let Some(last) = self.record.last_alert(&id).filter(is_recent) else {
            return has_room.then_some(first);
        };
        let relapses = last.relapses.saturating_add(1).min(PAUSE_SECONDS.len() as u8);
        let age = last.began.seconds_until(now);
        let least_pause = if problem.kind == Kind::MemoryKill { KILL_PAUSE_SECONDS } else { 0.0 };
        let has_paused = age >= by_relapses(&PAUSE_SECONDS, last.relapses).max(least_pause);
        let has_happened_again = problem.happened > last.problem.happened;
        if last.ended.is_some() {
            let is_news = problem.happened.is_none() || has_happened_again && has_paused;
            return (is_news && has_room).then_some(Alert { relapses, ..first });
        }
        let successor = Alert { began: now, number: last.number, ..first };
        if has_paused && (has_happened_again || last.was_absent) {
            return Some(Alert { relapses, ..successor });
        }
        let has_escalated = last.problem.warning && !problem.warning && age >= ESCALATION_SECONDS;
        has_escalated.then_some(successor)
    }

    /// A host whose agent is away reports nothing, but its disk may still be full.
    fn is_unknown(&self, problem: &Problem) -> bool {
        let Some(host) = &problem.host else { return false };
        let agent = (Kind::Agent, host.clone());
        let is_away = self.present.contains_key(&agent)
            || self.present.contains_key(&(Kind::Host, host.clone()));
        is_away && problem.kind != Kind::Host && !is_of_a_service(problem.kind)
    }

    fn end_absent(&mut self, now: Timestamp) {
        for alert in Vec::from_iter(self.record.open().cloned()) {
            let id = key(&alert.problem);
            let is_there = self.present.contains_key(&id) || self.explained_at.contains_key(&id);
            if is_there || self.is_unknown(&alert.problem) {
                self.last_seen.insert(id, now);
                continue;
            }
            let quiet = by_relapses(&END_SECONDS, alert.relapses);
            let (seen, quiet) = match self.last_seen.get(&id) {
                Some(seen) => (*seen, quiet),
                // The last leader has seen the problem go, so this one needs no time to find it again.
                None if alert.was_absent => (self.started, quiet),
                None => (self.started, quiet.max(learning_seconds(alert.problem.kind))),
            };
            let absent_seconds = seen.seconds_until(now);
            if absent_seconds >= quiet {
                self.last_seen.remove(&id);
                self.record.push(Alert { ended: Some(seen.max(alert.began)), ..alert });
            } else if absent_seconds >= RETURN_SECONDS && self.last_seen.contains_key(&id) {
                self.record.mark_absent(alert.number);
            }
        }
    }

    /// The open alerts whose problem is still there. An alert stays open for a while after its problem has gone, and must
    /// not count as the report of a later fault then.
    pub fn unresolved(&self) -> impl Iterator<Item = &Alert> {
        let has_returned = |alert: &Alert| {
            let current = self.present.get(&key(&alert.problem));
            current.is_some_and(|it| it.since.seconds_until(self.checked_at) >= BEGIN_SECONDS)
        };
        self.record.open().filter(move |alert| !alert.was_absent || has_returned(alert))
    }

    /// The problems of the last check that have begun, and the last warnings of lost hosts. Oldest first.
    pub fn current(&self) -> Vec<CurrentProblem> {
        let with_beginning = |(id, current): (&Key, &CurrentProblem)| {
            let open = self.record.last_alert(id).filter(|alert| alert.ended.is_none());
            let began = open.filter(|alert| !alert.was_absent).map(|alert| alert.began);
            let since = began.map_or(current.since, |began| began.min(current.since));
            (open.is_some() || since.seconds_until(self.checked_at) >= BEGIN_SECONDS)
                .then(|| CurrentProblem { since, ..current.clone() })
        };
        let mut all = Vec::from_iter(self.present.iter().filter_map(with_beginning));
        let warnings =
            self.record.alerts.iter().filter(|alert| self.is_warning_of_lost_host(alert));
        all.extend(
            warnings
                .map(|alert| CurrentProblem { problem: alert.problem.clone(), since: alert.began }),
        );
        all.sort_by_key(|current| current.since);
        all
    }

    /// Whether a lost host would still report this warning. It may be only cut off, and then `status` reads it there.
    fn is_warning_of_lost_host(&self, alert: &Alert) -> bool {
        let (problem, id) = (&alert.problem, key(&alert.problem));
        let host = problem.host.clone().filter(|_| problem.warning);
        let Some(lost) = host.and_then(|host| self.present.get(&(Kind::Host, host))) else {
            return false;
        };
        let is_latest = self.record.last_alert(&id).is_some_and(|last| last.number == alert.number);
        if !is_latest || self.present.contains_key(&id) || explains(&lost.problem, problem.kind) {
            return false;
        }
        let is_unresolved = alert.ended.is_none() && !alert.was_absent;
        let Some(happened) = problem.happened else { return is_unresolved };
        // An event that repeats is sent with pauses, so it may have happened until the host was lost.
        let last_time = if is_unresolved { lost.since } else { happened };
        last_time.seconds_until(self.checked_at) < PAST_EVENT_SECONDS
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::sentence;
    use mesoform_problems::judge;
    use std::ops::Range;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_millis(second * 1000)
    }

    fn tracker() -> Tracker {
        Tracker::new(Record::default(), at(0))
    }

    fn on(host: &str, kind: Kind) -> Problem {
        Problem { host: Some(host.into()), ..Problem::new(kind, host, kind.as_str(), "cure") }
    }

    /// What a chat gets, with the second of each message. The host `planned` has announced a reboot.
    fn messages(
        tracker: &mut Tracker,
        seconds: Range<i64>,
        findings: impl Fn(i64) -> Vec<Problem>,
    ) -> Vec<(i64, String)> {
        let mut messages = Vec::new();
        for second in seconds {
            let quiet = [(Kind::Host, "planned".to_owned())].into();
            let alerts = tracker.observe(judge(findings(second)), &quiet, at(second));
            let news = alerts.iter().filter(|alert| !alert.is_expired_notice());
            messages
                .extend(news.map(|alert| (second, sentence(alert).replace(". Cure: cure", ""))));
        }
        messages
    }

    /// The seconds at which the problem of an app is sent, or its end.
    fn changes(
        tracker: &mut Tracker,
        seconds: Range<i64>,
        is_present: fn(i64) -> bool,
    ) -> Vec<i64> {
        let findings = |second| {
            let problem = Problem::new(Kind::App, "/web", format!("for {second} s"), "");
            Vec::from_iter(is_present(second).then_some(problem))
        };
        messages(tracker, seconds, findings).into_iter().map(|(second, _)| second).collect()
    }

    /// The services fall silent a little before the host counts as down, and answer again long after its return.
    fn reboot(host: &str, second: i64) -> Vec<Problem> {
        let services = [Kind::Voter, Kind::Agent].into_iter().filter(|_| second < 70);
        let down = (4..40).contains(&second).then_some(Kind::Host);
        services.chain(down).map(|kind| on(host, kind)).collect()
    }

    #[test]
    fn a_series_of_kills_is_sent_with_pauses() {
        let kill = |second| vec![on("h1", Kind::MemoryKill).happened_at(at(second / 10 * 10))];
        let sent = messages(&mut tracker(), 0..400, kill);
        assert_eq!(Vec::from_iter(sent.iter().map(|(second, _)| *second)), [0, 300]);
    }

    #[test]
    fn the_next_leader_keeps_quiet_about_the_same_past_event() {
        let restart = |second| vec![on("h1", Kind::Restarted).happened_at(at(second))];
        let mut first = tracker();
        let quiet = [(Kind::Restarted, "h1".to_owned())].into();
        let alerts = first.observe(judge(restart(0)), &quiet, at(1));
        assert!(alerts.iter().all(Alert::is_expired_notice));
        let mut next = Tracker::new(first.record, at(5));
        assert_eq!(messages(&mut next, 5..100, |_| restart(0)), []);
        assert_eq!(messages(&mut next, 100..110, |_| restart(100)).len(), 1);
    }

    #[test]
    fn a_quiet_past_event_does_not_delay_the_next_one() {
        let restart = |second| vec![on("h1", Kind::Restarted).happened_at(at(second))];
        let mut tracker = tracker();
        let quiet = [(Kind::Restarted, "h1".to_owned())].into();
        for second in 0..100 {
            tracker.observe(judge(restart(0)), &quiet, at(second));
        }
        let sent = messages(&mut tracker, 100..200, |_| restart(100));
        assert_eq!(sent, [(100, "Warning again: restarted".into())]);
    }

    #[test]
    fn a_lost_host_is_one_alert_and_an_orderly_reboot_none() {
        assert_eq!(
            messages(&mut tracker(), 0..200, |second| reboot("h1", second)),
            [(7, "Problem: host".into()), (69, "Resolved after 1 min: host".into())]
        );
        let mut tracker = tracker();
        assert_eq!(messages(&mut tracker, 0..20, |second| reboot("planned", second)), []);
        assert_eq!(
            Vec::from_iter(tracker.current().iter().map(|it| it.problem.kind)),
            [Kind::Host]
        );
        assert_eq!(messages(&mut tracker, 20..200, |second| reboot("planned", second)), []);
    }

    #[test]
    fn a_service_that_does_not_return_with_its_host_is_reported() {
        let findings = |second: i64| reboot("planned", second.min(50));
        let sent = messages(&mut tracker(), 0..200, findings);
        assert_eq!(sent, [(84, "Problem: voter".into()), (84, "Problem: agent".into())]);
    }

    #[test]
    fn a_fault_that_returns_is_reported_while_its_alert_is_open() {
        let findings = |second| Vec::from_iter((second / 10 != 1).then(|| on("h1", Kind::Dns)));
        let mut tracker = tracker();
        assert_eq!(
            messages(&mut tracker, 0..60, findings),
            [(3, "Problem: dns".into()), (23, "Problem again: dns".into())]
        );
        assert_eq!(tracker.current()[0].since, at(20));
    }

    #[test]
    fn a_past_event_is_sent_once_for_each_time_even_by_a_new_leader() {
        let findings = |second: i64| {
            let time = if second < 100 { at(0) } else { at(100) };
            Vec::from_iter((second < 700).then(|| on("h1", Kind::Repaired).happened_at(time)))
        };
        let mut first = tracker();
        assert_eq!(
            messages(&mut first, 0..200, findings),
            [(0, "Warning: repaired".into()), (100, "Warning again: repaired".into())]
        );
        assert_eq!(messages(&mut Tracker::new(first.record, at(200)), 200..2000, findings), []);
    }

    #[test]
    fn an_old_warning_that_becomes_a_problem_is_sent_again() {
        let count = |worsens_at| {
            let memory =
                |second| vec![Problem { warning: second < worsens_at, ..on("h1", Kind::Memory) }];
            messages(&mut tracker(), 0..worsens_at + 60, memory).len()
        };
        assert_eq!([count(20), count(1000)], [1, 2]);
    }

    #[test]
    fn the_loss_of_a_host_does_not_resolve_its_problems() {
        let full = Problem::new(Kind::DiskSpace, "/var", "full", "").on_host("h1");
        let findings = |second| match second / 100 {
            0 => vec![full.clone()],
            1 => vec![on("h1", Kind::Host)],
            _ => Vec::new(),
        };
        let mut tracker = tracker();
        messages(&mut tracker, 0..300, findings);
        let ends = Vec::from_iter(tracker.record.alerts.iter().map(|alert| alert.ended));
        assert_eq!(ends, [Some(at(199)); 2]);
    }

    #[test]
    fn the_warnings_of_a_lost_host_stay_in_the_list_of_the_next_leader() {
        let warnings = [
            on("h1", Kind::DiskSpace).into_warning(),
            on("h1", Kind::DiskSpeed).into_warning(),
            on("h1", Kind::Repaired).happened_at(at(0)),
            on("h1", Kind::Restarted).happened_at(at(0)),
            on("h2", Kind::DiskSpace).into_warning(),
        ];
        let mut first = tracker();
        let quiet = [(Kind::Restarted, "h1".to_owned())].into();
        for second in 0..100 {
            first.observe(judge(warnings.clone()), &quiet, at(second));
        }
        let mut next = successor_of(&first, 100);
        let mut list_after = |seconds: Range<i64>, is_lost: bool| {
            messages(&mut next, seconds, |_| Vec::from_iter(is_lost.then(|| on("h1", Kind::Host))));
            Vec::from_iter(next.current().into_iter().map(|current| current.problem.cause))
        };
        assert_eq!(list_after(100..110, true), ["restarted", "repaired", "disk-space", "host"]);
        assert_eq!(list_after(110..650, true), ["repaired", "disk-space", "host"]);
        assert_eq!(list_after(650..750, true), ["disk-space", "host"]);
        assert_eq!(list_after(750..751, false), [""; 0]);
    }

    #[test]
    fn a_restart_is_no_problem_and_flapping_soon_sends_one_message_an_hour() {
        let of_hours = |is_present| changes(&mut tracker(), 0..4 * 3600, is_present);
        assert_eq!(of_hours(|second| second % 60 < 2), [0; 0]);
        assert_eq!(of_hours(|second| second <= 100), [3, 130]);
        assert_eq!(
            of_hours(|second| second % 20 < 10),
            [3, 23, 43, 63, 363, 963, 2763, 6363, 9963, 13563]
        );
        assert_eq!(
            of_hours(|second| second % 300 <= 10),
            [3, 40, 303, 340, 603, 730, 903, 1203, 1803, 3603, 7203, 10803]
        );
    }

    #[test]
    fn a_new_leader_neither_repeats_a_problem_nor_ends_it_early() {
        let mut first = tracker();
        changes(&mut first, 0..10, |_| true);
        let next = || Tracker::new(first.record.clone(), at(10));
        assert_eq!(changes(&mut next(), 10..900, |second| second > 400), [0; 0]);
        assert_eq!(changes(&mut next(), 10..900, |_| false), [610]);
    }

    /// The next leader reads the record as JSON.
    fn successor_of(tracker: &Tracker, second: i64) -> Tracker {
        let stored = serde_json::to_string(&tracker.record).unwrap();
        Tracker::new(serde_json::from_str(&stored).unwrap(), at(second))
    }

    #[test]
    fn a_new_leader_knows_that_a_problem_has_passed() {
        let mut first = tracker();
        assert_eq!(changes(&mut first, 0..20, |second| second < 10), [3]);
        let next = || successor_of(&first, 20);
        assert_eq!(changes(&mut next(), 20..900, |_| false), [50]);
        assert_eq!(changes(&mut next(), 20..900, |second| second >= 30), [33]);
    }

    #[test]
    fn an_open_alert_explains_nothing_after_its_problem_has_passed() {
        let is_unresolved = |tracker: &Tracker| tracker.unresolved().next().is_some();
        let mut first = tracker();
        changes(&mut first, 0..10, |_| true);
        assert!(is_unresolved(&first) && is_unresolved(&successor_of(&first, 10)));

        changes(&mut first, 10..20, |_| false);
        let mut next = successor_of(&first, 20);
        assert_eq!(next.record.open().count(), 1);
        assert!(!is_unresolved(&first) && !is_unresolved(&next));
        // After a blackout, one host may start a moment later than the others.
        changes(&mut next, 20..22, |_| true);
        assert!(!is_unresolved(&next));
    }

    #[test]
    fn a_return_that_waits_for_its_message_is_unresolved() {
        let mut tracker = tracker();
        assert_eq!(changes(&mut tracker, 0..90, |second| second % 20 < 10), [3, 23, 43, 63]);
        assert_eq!(tracker.unresolved().count(), 1);
    }

    #[test]
    fn the_record_is_bounded() {
        let mut tracker = tracker();
        for step in 0..20 {
            let problems =
                (0..500).map(|app| Problem::new(Kind::App, &format!("{app}-{}", step / 4), "", ""));
            tracker.observe(judge(problems), &BTreeSet::new(), at(step * 60));
        }
        assert_eq!(
            (tracker.current().len(), tracker.record.alerts.len()),
            (MAX_ALERTS, 2 * MAX_ALERTS)
        );
    }
}
