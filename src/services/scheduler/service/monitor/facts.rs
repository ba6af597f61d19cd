//! What the leading scheduler knows at one check, and the findings that follow from that alone. No IO.

use crate::api::{app_problems, apps_on_one_host};
use crate::core::View;
use crate::feed::Followers;
use crate::model::Timestamp;
use crate::secrets::Secrets;
use mesoform_api::agents::{AgentRow, AgentState, Blocked};
use mesoform_api::apps::{AppProblem, ProblemKind};
use mesoform_api::cluster::{Health, Member};
use mesoform_api::images::ContentUsage;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_endpoints::{Privacy, Table};
use mesoform_identity::Role;
use mesoform_problems::rules::{self, START_SERVICE};
use mesoform_settings::SchedulerSettings;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const RUN_STATUS: &str = "`mesoform status` names the cause";
/// The number of apps that one warning names, or that get a warning of the same kind.
const MAX_APPS: usize = 10;

pub struct Facts {
    pub settings: Arc<SchedulerSettings>,
    pub view: Arc<View>,
    /// Why the leader refuses changes.
    pub refusal: Option<String>,
    pub health: Health,
    pub agents: Vec<AgentRow>,
    pub followers: Followers,
    pub table: Table,
    /// The boot whose end each host has announced in the last minutes.
    pub shutdowns: BTreeMap<String, String>,
    /// Whether services have had the time to find this leader.
    pub has_waited: bool,
    pub content: Option<ContentUsage>,
    /// When the cluster's CA expires.
    pub root_ends: Option<Timestamp>,
    pub now: Timestamp,
}

impl Facts {
    /// The master lists a removed agent as unreachable for two weeks.
    pub fn update_retired(&self, retired: &mut BTreeSet<String>) {
        let active = self.active_hosts();
        retired.retain(|host| !active.contains(host.as_str()));
        let agents = self.followers.iter().filter(|(_, role, _)| *role == Role::Agent);
        let leaving = agents.filter(|(.., follower)| follower.is_leaving);
        retired.extend(leaving.map(|(host, ..)| host.to_owned()));
    }

    /// Without those of apps. `names` has the host of each address that the elections may have forgotten.
    pub fn findings(
        &self,
        retired: &BTreeSet<String>,
        names: &BTreeMap<&str, &str>,
    ) -> Vec<Problem> {
        let mut findings = Vec::from_iter(self.of_leadership());
        findings.extend(self.of_members(names));
        findings.extend(self.of_agents(retired));
        findings.extend(self.of_silent_followers());
        findings.extend(self.of_reports());
        findings.extend(self.of_clocks());
        findings.extend(self.root_ends.and_then(|end| rules::of_root_ca(end, self.now)));
        findings.extend(self.content.as_ref().and_then(ContentUsage::problem));
        findings.extend(self.view.job_problems(self.now).map(|problem| problem.explained()));
        findings.extend(self.of_placement());
        findings
    }

    /// `lost_host_of` returns the host whose loss has cost an app an instance.
    pub fn of_apps(
        &self,
        secrets: &Secrets,
        lost_host_of: impl Fn(&str) -> Option<String>,
    ) -> Vec<Problem> {
        let drained = self.view.state.drained.values().next().map(|drain| drain.host.as_str());
        let explain = |mut problem: AppProblem| {
            use ProblemKind::{Stalled, Unhealthy, Unreachable, Waiting};
            let waits_for_host = matches!(problem.kind, Waiting | Unreachable | Stalled);
            // `status` also says how to give up a host's volumes. An alert comes while the host may only be rebooting.
            if waits_for_host && problem.remedy.is_some() {
                problem.remedy = Some("check the host that has its volumes; if this does not pass, `mesoform status` says how to go on".into());
            }
            let may_be_an_effect = waits_for_host || problem.kind == Unhealthy;
            let host = if may_be_an_effect { lost_host_of(&problem.app) } else { None };
            Problem { host, ..problem.explained(drained) }
        };
        app_problems(secrets, &self.view, self.now).into_iter().map(explain).collect()
    }

    /// The hosts on which a follower, voter, master or scheduler answers.
    pub fn answering_hosts(&self) -> BTreeSet<&str> {
        let Health { quorum, masters, schedulers, .. } = &self.health;
        let members = [quorum, masters, schedulers].into_iter().flatten();
        let members = members.filter(|member| member.reachable).map(|member| member.host.as_str());
        self.following_hosts().chain(members).collect()
    }

    pub fn active_hosts(&self) -> BTreeSet<&str> {
        let active = self.agents.iter().filter(|agent| agent.state == AgentState::Active);
        active.map(|agent| agent.host.as_str()).collect()
    }

    fn following_hosts(&self) -> impl Iterator<Item = &str> {
        self.followers.iter().filter(|(.., follower)| !follower.is_leaving).map(|(host, ..)| host)
    }

    fn of_leadership(&self) -> Option<Problem> {
        let cause = match &self.refusal {
            Some(refusal) => format!("the scheduler refuses all changes: {refusal}"),
            None if self.has_waited && self.view.master.is_none() => {
                "the scheduler reaches no leading master, so no task can start".to_owned()
            }
            None => return None,
        };
        Some(Problem::new(Kind::Cluster, "", cause, RUN_STATUS))
    }

    fn of_members(&self, names: &BTreeMap<&str, &str>) -> Vec<Problem> {
        let Self { settings, health, .. } = self;
        let voters = Vec::from_iter(health.quorum.iter().map(|voter| voter.address.clone()));
        let schedulers = settings.store.as_ref().map_or(&[][..], |store| &store.peers);
        // The elections also remember removed hosts, and lack those that were down from the start.
        let members_at = |expected: &[String], members: &[Member]| {
            let member_at = |address: &String| {
                let ip = without_port(address);
                let is_there = |member: &&Member| without_port(&member.address) == ip;
                let host = health.masters.iter().find(is_there).map(|master| master.host.as_str());
                let host = host.or(names.get(ip).copied());
                let found = members.iter().filter(is_there).max_by_key(|member| member.reachable);
                let mut member = found.cloned().unwrap_or_else(|| Member {
                    host: ip.to_owned(),
                    address: address.clone(),
                    problem: self.has_waited.then(|| "it takes no part in the election".to_owned()),
                    ..Member::default()
                });
                member.host = host.map_or(member.host, str::to_owned);
                member
            };
            Vec::from_iter(expected.iter().map(member_at))
        };
        let voters = members_at(&voters, &health.quorum);
        let masters = members_at(&settings.masters, &health.masters);
        let schedulers = members_at(schedulers, &health.schedulers);
        let mut findings = rules::of_members(&voters, &masters, &schedulers);
        for voter in &voters {
            findings.extend(voter.findings.iter().map(|found| found.on_host(&voter.host)));
        }
        findings
    }

    fn of_agents(&self, retired: &BTreeSet<String>) -> Vec<Problem> {
        let active = self.active_hosts();
        let reported = self.followers.iter().flat_map(|(.., follower)| &follower.findings);
        let obstacles = reported.filter(|finding| finding.kind == Kind::Obstacle);
        let with_obstacle =
            BTreeSet::from_iter(obstacles.filter_map(|finding| finding.host.as_deref()));
        let mut findings = Vec::new();
        for AgentRow { host, state, obstacles, is_deactivated, .. } in &self.agents {
            if retired.contains(host) || self.view.state.drained.contains_key(host.as_str()) {
                continue;
            }
            // A host that was installed again has a new agent.
            if *state != AgentState::Recovering && !active.contains(host.as_str()) {
                findings.push(self.of_disconnected_agent(host));
            }
            if *state != AgentState::Active {
                continue;
            }
            if *is_deactivated {
                findings.push(rules::of_deactivated_agent(host));
            }
            // The master does not know the kind of an obstacle, so the agent's own finding is better.
            if let Some(obstacle) = obstacles.first()
                && !with_obstacle.contains(host.as_str())
                && self.has_waited
            {
                let tasks = if obstacle.blocks == Blocked::All { "all" } else { "containers" };
                findings.push(rules::of_obstacle(tasks, "", &obstacle.reason).on_host(host));
            }
        }
        findings
    }

    /// An agent that still reports to this scheduler has not stopped.
    fn of_disconnected_agent(&self, host: &str) -> Problem {
        let mut followers = self.followers.iter().filter(|(.., follower)| !follower.is_leaving);
        let runs = followers.any(|(other, role, _)| other == host && role == Role::Agent);
        let leader = self.health.masters.iter().find(|master| master.leader && master.host != host);
        let Some(Member { host: leader, .. }) = leader.filter(|_| runs) else {
            return of_service(Kind::Agent, host, format!("the agent on {host} is not connected"));
        };
        let cause = format!(
            "the agent on {host} runs, but is not connected to the leading master on {leader}"
        );
        let cure = "`mesoform status` names the cause, and `mesoform doctor` shows whether the network blocks it";
        Problem { cure: cure.to_owned(), ..of_service(Kind::Agent, host, cause) }
            .with_peers([leader])
    }

    fn of_silent_followers(&self) -> Vec<Problem> {
        let discovery = &self.settings.discovery;
        let masters = self.health.masters.iter().filter(|master| master.reachable);
        let with_dns = self.following_hosts().chain(masters.map(|master| master.host.as_str()));
        let with_dns = BTreeSet::from_iter(with_dns.filter(|_| discovery.names.is_some()));
        let balancers = discovery.balancers.iter().map(String::as_str);
        let expected = balancers
            .map(|host| (host, Role::Balancer, Kind::Balancer, "load balancer"))
            .chain(with_dns.into_iter().map(|host| (host, Role::Dns, Kind::Dns, "DNS service")));
        let silent =
            expected.filter(|(host, role, ..)| self.has_waited && !self.followers.has(host, *role));
        let finding = |(host, _, kind, name)| {
            let cause = format!("the {name} on {host} is down, or cannot reach the scheduler");
            of_service(kind, host, cause)
        };
        silent.map(finding).collect()
    }

    /// What the followers have measured on their hosts.
    fn of_reports(&self) -> Vec<Problem> {
        let mut findings = Vec::new();
        for (host, _, follower) in self.followers.iter().filter(|(.., one)| !one.is_leaving) {
            let is_drained = self.view.state.drained.contains_key(host);
            let counts = |finding: &&Problem| !(is_drained && finding.kind == Kind::Obstacle);
            findings.extend(follower.findings.iter().filter(counts).cloned());
            let issuer = follower.host.issuer_ends.and_then(|end| rules::of_issuer(end, self.now));
            findings.extend(issuer.map(|finding| finding.on_host(host)));
        }
        findings
    }

    /// Compares with the median, since the wrong clock may be the leader's.
    fn of_clocks(&self) -> Vec<Problem> {
        let offsets =
            self.followers.iter().filter_map(|(host, _, one)| Some((host, one.clock_ms?)));
        let offsets = BTreeMap::from_iter(offsets);
        let mut sorted = Vec::from_iter(offsets.values().copied());
        sorted.sort_unstable();
        let median = sorted.get(sorted.len() / 2).copied().unwrap_or_default();
        let finding = |(host, offset): (&str, i64)| {
            let skew = offset.abs_diff(median);
            let cause = format!("its clock differs from those of other hosts by {} s", skew / 1000);
            let finding = Problem::new(Kind::Clock, "", cause, rules::SET_CLOCK).into_warning();
            (skew > rules::MAX_CLOCK_SKEW_MS).then(|| finding.on_host(host))
        };
        offsets.into_iter().filter_map(finding).collect()
    }

    fn of_placement(&self) -> Vec<Problem> {
        let mut findings = Vec::new();
        if self.active_hosts().len() > self.view.state.drained.len() + 1 {
            let apps = apps_on_one_host(&self.view).take(MAX_APPS);
            findings.extend(apps.map(|app| rules::of_app_on_one_host(app.as_str())));
        }
        let apps = self.table.apps.iter();
        let unprotected = apps.filter(|(_, entry)| entry.app.privacy == Privacy::Unprotected);
        let ids = Vec::from_iter(unprotected.take(MAX_APPS).map(|(id, _)| &**id));
        if !ids.is_empty() {
            findings.push(rules::of_unprotected_apps(&ids.join(" ")));
        }
        findings
    }
}

fn of_service(kind: Kind, host: &str, cause: String) -> Problem {
    Problem { host: Some(host.to_owned()), ..Problem::new(kind, host, cause, START_SERVICE) }
}

fn without_port(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}
