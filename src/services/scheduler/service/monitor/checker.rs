//! Turns the facts of each check into the list of problems, with what earlier checks have seen. No IO.

use super::down_apps::{AppState, DownApps};
use super::facts::Facts;
use super::lost_hosts::LostHosts;
use crate::model::{AppDefinition, AppId, GroupId, Timestamp};
use crate::secrets::Secrets;
use mesoform_alerts::{Boot, OutageWatch};
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_problems::{Verdict, is_of_a_service, judge, lacks_leader, rules};
use std::collections::{BTreeMap, BTreeSet};

/// How long a past outage stays in the list.
const NOTICE_SECONDS: f64 = 600.0;
const MAX_NOTICES: usize = 20;

/// Lives as long as one leadership.
pub struct Checker {
    hosts: LostHosts,
    apps: DownApps,
    /// The hosts that were reported as down, so that their reboot is no news. Each stays here until it sends its boot id,
    /// which may be long after its voter answers again.
    awaited: BTreeSet<String>,
    /// The latest first.
    notices: Vec<Problem>,
}

/// What the stored alerts say.
pub struct Known<'a> {
    /// The hosts that were removed on purpose.
    pub retired: &'a BTreeSet<String>,
    /// The hosts and apps that were reported as down, and have not recovered.
    pub named: &'a BTreeSet<String>,
    pub outages: &'a mut OutageWatch,
}

impl Checker {
    /// `open` has the alerts of the last leader, with their beginnings.
    pub fn new(open: Vec<(Problem, Timestamp)>, now: Timestamp) -> Self {
        Self {
            hosts: LostHosts::new(open, now),
            apps: DownApps::default(),
            awaited: BTreeSet::new(),
            notices: Vec::new(),
        }
    }

    /// `findings` are those about backups and receivers. Also returns the problems that need no message.
    pub fn check(
        &mut self,
        facts: &Facts,
        mut findings: Vec<Problem>,
        secrets: &Secrets,
        mut known: Known<'_>,
    ) -> (Verdict, BTreeSet<(Kind, String)>) {
        let mut rebooting = record_boots(facts, &mut self.awaited, &mut known);
        let boots = &known.outages.boots;
        let names = boots.iter().map(|(host, boot)| (boot.address.as_str(), host.as_str()));
        findings.extend(facts.findings(known.retired, &names.collect()));
        let down = down_hosts(facts, &findings, &rebooting, boots);
        let apps_on = |host: &str| {
            let instances = facts.view.state.instances_on(host);
            instances.filter(|one| !one.app.is_job_run()).map(|one| one.app.to_string()).collect()
        };
        self.hosts.observe(&down, apps_on, &findings, facts.now);
        self.update_notices(facts, &down, &mut known);

        // A host that was removed may keep its lease, and so its tunnels, for a day.
        let answering = facts.answering_hosts();
        findings.retain_mut(|finding| {
            if lacks_leader(finding) {
                return true;
            }
            let had_peers = !finding.peers.is_empty();
            finding.peers.retain(|peer| {
                answering.contains(peer.as_str()) && !self.hosts.has_just_returned(peer)
            });
            !had_peers || !finding.peers.is_empty()
        });
        let mut quiet = BTreeSet::new();
        for errors in findings.iter_mut().filter(|finding| finding.kind == Kind::Responses) {
            if self.apps.explain_errors(errors, |app| users_of(facts, app)) {
                quiet.insert((errors.kind, errors.subject.clone()));
            }
        }
        findings.extend(facts.of_apps(secrets, |app| self.hosts.host_of(app)));
        findings.extend(self.notices.iter().cloned());
        let of_hosts = self.hosts.findings(&rebooting, &self.apps, |app| users_of(facts, app));
        rebooting.retain(|host| !self.hosts.is_noticed(host, &self.apps, facts.now));
        quiet.extend(rebooting.into_iter().map(|host| (Kind::Host, host)));
        quiet.extend(warnings_of_full_disks(&findings));
        let verdict = judge(of_hosts.into_iter().chain(findings));
        quiet.extend(self.hosts.explained_restarts(&verdict));
        (verdict, quiet)
    }

    fn update_notices(&mut self, facts: &Facts, down: &BTreeSet<String>, known: &mut Known<'_>) {
        let apps = facts.view.state.apps.values().filter(|app| facts.view.should_serve(app));
        let states = apps.map(|app| state_of(facts, app, down));
        let mut notices = self.apps.observe(states, known.named, facts.now);
        if facts.has_waited {
            notices.extend(known.outages.take_report(facts.now));
        }
        notices.append(&mut self.notices);
        let is_recent = |notice: &Problem| {
            notice.happened.is_some_and(|at| at.seconds_until(facts.now) < NOTICE_SECONDS)
        };
        self.notices = notices.into_iter().filter(is_recent).take(MAX_NOTICES).collect();
    }
}

/// The early warnings of the hosts whose agents have a full disk already.
fn warnings_of_full_disks(findings: &[Problem]) -> impl Iterator<Item = (Kind, String)> {
    let is_full = |finding: &&Problem| {
        finding.kind == Kind::Obstacle && finding.subject.ends_with(rules::FULL_DISK)
    };
    let hosts = BTreeSet::from_iter(findings.iter().filter(is_full).map(|finding| &finding.host));
    let is_late = move |finding: &&Problem| {
        [Kind::DiskSpace, Kind::DiskInodes].contains(&finding.kind) && hosts.contains(&finding.host)
    };
    findings.iter().filter(is_late).map(|finding| (finding.kind, finding.subject.clone()))
}

/// Returns the hosts that have announced the end of their current boot.
fn record_boots(
    facts: &Facts,
    awaited: &mut BTreeSet<String>,
    known: &mut Known<'_>,
) -> BTreeSet<String> {
    let has_announced = |host: &str, boots: &BTreeMap<String, Boot>| {
        let announced = facts.shutdowns.get(host);
        announced.is_some_and(|ended| boots.get(host).is_none_or(|boot| boot.id == *ended))
    };
    awaited.extend(known.named.iter().cloned());
    awaited.retain(|host| known.outages.boots.contains_key(host));
    for (host, boot) in facts.followers.boots() {
        let is_expected = awaited.remove(host)
            || has_announced(host, &known.outages.boots)
            || facts.view.state.drained.contains_key(host);
        known.outages.record_boot(host, boot, is_expected);
    }
    known.outages.boots.retain(|host, _| !known.retired.contains(host));
    let hosts = facts.shutdowns.keys().filter(|host| has_announced(host, &known.outages.boots));
    hosts.cloned().collect()
}

/// The hosts that miss a service, and on which nothing else answers.
fn down_hosts(
    facts: &Facts,
    findings: &[Problem],
    rebooting: &BTreeSet<String>,
    boots: &BTreeMap<String, Boot>,
) -> BTreeSet<String> {
    let mut alive = facts.answering_hosts();
    // The master notices a loss later than the feed does. So its word counts only for hosts without a follower.
    alive.extend(facts.active_hosts().into_iter().filter(|host| !boots.contains_key(*host)));
    let of_services = findings.iter().filter(|finding| is_of_a_service(finding.kind));
    let hosts = of_services.filter_map(|finding| finding.host.as_ref());
    hosts
        .filter(|host| rebooting.contains(*host) || !alive.contains(host.as_str()))
        .cloned()
        .collect()
}

fn state_of<'a>(facts: &'a Facts, app: &'a AppDefinition, down: &BTreeSet<String>) -> AppState<'a> {
    let listed = facts.table.apps.get(app.id.as_str()).into_iter();
    let mut listed = listed.flat_map(|entry| entry.instances.values());
    let hosts = || facts.view.state.instances_of(&app.id).map(|instance| &instance.host);
    AppState {
        id: app.id.as_str(),
        serves: listed.any(|instance| instance.is_servable() && !down.contains(&instance.host)),
        lost_host: hosts()
            .next()
            .filter(|_| hosts().all(|host| down.contains(host)))
            .map(|host| &**host),
    }
}

/// The apps that depend on `app`, or that belong to its project.
fn users_of(facts: &Facts, app: &str) -> Vec<String> {
    let Ok(id) = AppId::parse(app) else { return Vec::new() };
    let project = Some(GroupId::parent_of_app(&id)).filter(|group| !group.is_root());
    let uses = |other: &&AppDefinition| {
        other.dependencies.contains(&id) || project == Some(GroupId::parent_of_app(&other.id))
    };
    let apps = facts.view.state.apps.values().map(|other| &**other);
    apps.filter(uses).map(|other| other.id.to_string()).collect()
}

/// The hosts and apps that these alerts report as down.
pub fn named_by<'a>(alerts: impl Iterator<Item = &'a Problem>) -> BTreeSet<String> {
    let mut named = BTreeSet::new();
    for problem in alerts {
        match problem.kind {
            Kind::App => named.extend([problem.subject.clone()]),
            Kind::Host | Kind::Memory => {
                named.extend(problem.host.iter().chain(&problem.apps).cloned());
            }
            _ => {}
        }
    }
    named
}
