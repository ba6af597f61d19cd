//! Remembers what a host no longer reports once it is down: its apps, and its lack of memory. No IO.

use super::down_apps::DownApps;
use crate::model::Timestamp;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_problems::Verdict;
use std::collections::{BTreeMap, BTreeSet};

/// An orderly reboot is sent when it has kept an app down this long.
const MAX_DOWN_SECONDS: f64 = 10.0;
/// The probes of other hosts may still fail this long after a host has returned.
const RETURN_SECONDS: f64 = 45.0;
/// A host that falls silent this soon after its memory ran short has stalled. A host that has been short for weeks has not.
const SHORTAGE_SECONDS: f64 = 600.0;
/// After this much silence, a stalled host is just down.
const STALL_SECONDS: f64 = 300.0;
/// The findings of a host expire before it counts as silent.
const EXPIRY_SECONDS: f64 = 20.0;
/// The watchdog acts this soon after a host runs again.
const RESTART_DELAY_SECONDS: f64 = 10.0;
/// Hosts report a restart for ten minutes.
const RESTART_SECONDS: f64 = 900.0;
const MAX_NAMED_APPS: usize = 8;

#[derive(Default)]
pub struct LostHosts {
    /// With the apps that had instances there.
    down: BTreeMap<String, BTreeSet<String>>,
    returned_at: BTreeMap<String, Timestamp>,
    /// When each host was last down, or out of memory.
    failed_at: BTreeMap<String, Timestamp>,
    shortages: BTreeMap<String, Shortage>,
}

/// The last finding about the memory of a host.
struct Shortage {
    finding: Problem,
    /// When it began as a warning, or was last a problem.
    since: Timestamp,
    seen_at: Timestamp,
}

impl LostHosts {
    /// The host that has run short may have been that of the last leader. So its `open` alerts count.
    pub fn new(open: Vec<(Problem, Timestamp)>, now: Timestamp) -> Self {
        let of_memory = open.into_iter().filter(|(problem, _)| problem.kind == Kind::Memory);
        let shortages = of_memory.filter_map(|(finding, since)| {
            Some((finding.host.clone()?, Shortage { finding, since, seen_at: now }))
        });
        Self { shortages: shortages.collect(), ..Self::default() }
    }

    pub fn observe(
        &mut self,
        down: &BTreeSet<String>,
        apps_on: impl Fn(&str) -> BTreeSet<String>,
        findings: &[Problem],
        now: Timestamp,
    ) {
        let mut earlier = std::mem::take(&mut self.down);
        for host in down {
            self.down.insert(host.clone(), earlier.remove(host).unwrap_or_else(|| apps_on(host)));
        }
        self.returned_at.retain(|_, at| at.seconds_until(now) < RETURN_SECONDS);
        self.returned_at.extend(earlier.into_keys().map(|host| (host, now)));
        self.failed_at.retain(|_, at| at.seconds_until(now) < RESTART_SECONDS);
        self.failed_at.extend(down.iter().map(|host| (host.clone(), now)));

        self.shortages.retain(|host, shortage| {
            let limit = if down.contains(host) { STALL_SECONDS } else { EXPIRY_SECONDS };
            shortage.seen_at.seconds_until(now) < limit
        });
        for finding in findings.iter().filter(|finding| finding.kind == Kind::Memory) {
            let Some(host) = finding.host.clone() else { continue };
            let mut since = self.shortages.get(&host).map_or(now, |shortage| shortage.since);
            if !finding.warning {
                since = now;
                self.failed_at.insert(host.clone(), now);
            }
            self.shortages.insert(host, Shortage { finding: finding.clone(), since, seen_at: now });
        }
    }

    /// When a host has stalled or was frozen, systemd may restart each of its services. That is no further fault.
    /// Only the finding in the verdict counts: another service of the host may still report an earlier restart.
    pub fn explained_restarts(&self, verdict: &Verdict) -> Vec<(Kind, String)> {
        let restarts = verdict.problems.iter().filter(|problem| self.explains_restart(problem));
        restarts.map(|restart| (restart.kind, restart.subject.clone())).collect()
    }

    fn explains_restart(&self, finding: &Problem) -> bool {
        let failed_at = finding.host.as_ref().and_then(|host| self.failed_at.get(host));
        let times = failed_at.zip(finding.happened).filter(|_| finding.kind == Kind::Restarted);
        times.is_some_and(|(failed_at, restarted_at)| {
            failed_at.seconds_until(restarted_at) < RESTART_DELAY_SECONDS
        })
    }

    pub fn host_of(&self, app: &str) -> Option<String> {
        self.down.iter().find(|(_, apps)| apps.contains(app)).map(|(host, _)| host.clone())
    }

    pub fn has_just_returned(&self, host: &str) -> bool {
        self.returned_at.contains_key(host)
    }

    /// Whether the loss of `host` has kept an app down for too long.
    pub fn is_noticed(&self, host: &str, apps: &DownApps, now: Timestamp) -> bool {
        let mut times = self.down.get(host).into_iter().flatten().filter_map(|app| apps.since(app));
        times.any(|since| since.seconds_until(now) >= MAX_DOWN_SECONDS)
    }

    /// One for each host that is down. `users_of` returns the apps that need an app.
    pub fn findings(
        &self,
        rebooting: &BTreeSet<String>,
        apps: &DownApps,
        users_of: impl Fn(&str) -> Vec<String>,
    ) -> Vec<Problem> {
        let mut findings = Vec::new();
        for (host, its_apps) in &self.down {
            let (down, degraded): (Vec<_>, Vec<_>) =
                its_apps.iter().cloned().partition(|app| apps.since(app).is_some());
            let effects = list("these apps are down", &down)
                + &list("these apps have lost an instance", &degraded);
            let users = Vec::from_iter(down.iter().flat_map(|app| users_of(app)));
            let users = BTreeSet::from_iter(users.iter().filter(|app| !its_apps.contains(*app)));
            let affected = || down.iter().chain(&degraded).chain(users.iter().copied());
            let state = if rebooting.contains(host) {
                "is down for a reboot or a shutdown"
            } else {
                "is down, or cut off from the leader"
            };
            let cure = format!(
                "start the host, or repair its network; `mesoform status` tells which; if it is gone for good, run `mesoform alerts --forget {host}`"
            );
            let problem =
                Problem::new(Kind::Host, host, format!("the host {host} {state}{effects}"), cure);
            findings.push(Problem { host: Some(host.clone()), ..problem.with_apps(affected()) });
            if let Some(Shortage { finding: memory, since, seen_at }) = self.shortages.get(host)
                && since.seconds_until(*seen_at) < SHORTAGE_SECONDS
                && !rebooting.contains(host)
            {
                let cause = format!("{}; the host has stopped answering{effects}", memory.cause);
                findings.push(Problem {
                    cause,
                    warning: false,
                    ..memory.clone().with_apps(affected())
                });
            }
        }
        findings
    }
}

fn list(title: &str, apps: &[String]) -> String {
    let (named, rest) = apps.split_at(apps.len().min(MAX_NAMED_APPS));
    match (named, rest.len()) {
        ([], _) => String::new(),
        (_, 0) => format!("; {title}: {}", named.join(", ")),
        (_, more) => format!("; {title}: {} and {more} more", named.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::super::down_apps::AppState;
    use super::*;
    use mesoform_problems::judge;

    /// h1 warns about its memory from second 0 until it falls silent. Returns the problem 5 s later.
    fn problem_after(silent_from: i64) -> String {
        let (mut hosts, mut apps) = (LostHosts::default(), DownApps::default());
        let memory = Problem::new(Kind::Memory, "", "/leak uses most memory", "").into_warning();
        let apps_on = |_: &str| ["/db", "/web"].map(String::from).into();
        for second in 0..silent_from + 5 {
            let (now, is_down) = (Timestamp::from_millis(second * 1000), second >= silent_from);
            let down = BTreeSet::from_iter(is_down.then(|| "h1".to_owned()));
            let findings = Vec::from_iter((!is_down).then(|| memory.on_host("h1")));
            hosts.observe(&down, apps_on, &findings, now);
            let db = AppState { id: "/db", serves: !is_down, lost_host: None };
            apps.observe([db].into_iter(), &BTreeSet::new(), now);
        }
        let verdict = judge(hosts.findings(&BTreeSet::new(), &apps, |_| Vec::new()));
        let [problem] = &verdict.problems[..] else { panic!("{verdict:?}") };
        problem.cause.clone()
    }

    #[test]
    fn a_new_leader_knows_the_shortage_and_the_restarts_after_a_stall_are_no_news() {
        let at = |second: i64| Timestamp::from_millis(second * 1000);
        let memory = Problem::new(Kind::Memory, "", "short", "").into_warning().on_host("h1");
        let mut hosts = LostHosts::new(vec![(memory, at(0))], at(30));
        hosts.observe(&["h1".to_owned()].into(), |_| BTreeSet::new(), &[], at(35));
        let findings = hosts.findings(&BTreeSet::new(), &DownApps::default(), |_| Vec::new());
        assert_eq!(judge(findings).problems[0].cause, "h1: short; the host has stopped answering");

        let is_explained = |seconds: &[i64]| {
            let restart = Problem::new(Kind::Restarted, "dns", "", "").on_host("h1");
            let reports = seconds.iter().map(|second| restart.clone().happened_at(at(*second)));
            !hosts.explained_restarts(&judge(reports)).is_empty()
        };
        assert!(is_explained(&[40]));
        assert!(!is_explained(&[100]));
        assert!(!is_explained(&[100, 40]), "an outdated report hides the new restart");
    }

    #[test]
    fn a_silent_host_names_its_apps_and_only_a_recent_lack_of_memory() {
        let effects = "these apps are down: /db; these apps have lost an instance: /web";
        assert_eq!(
            problem_after(120),
            format!("h1: /leak uses most memory; the host has stopped answering; {effects}")
        );
        assert_eq!(
            problem_after(1000),
            format!("the host h1 is down, or cut off from the leader; {effects}")
        );
    }
}
