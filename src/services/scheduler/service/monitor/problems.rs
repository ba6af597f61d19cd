//! The problems of `mesoform status` that the leading scheduler can see. No IO.

use crate::api::app_problems;
use crate::core::View;
use crate::feed::Followers;
use crate::model::Timestamp;
use crate::secrets::Secrets;
use mesoform_api::agents::{AgentRow, AgentState, Blocked};
use mesoform_api::apps::{AppProblem, ProblemKind};
use mesoform_api::cluster::{Health, Member};
use mesoform_api::images::ContentUsage;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_identity::Role;
use mesoform_settings::SchedulerSettings;
use std::collections::BTreeSet;
use std::sync::Arc;

const RUN_STATUS: &str = "`mesoform status` names the cause";
const START_SERVICE: &str = "check the host and its network; `mesoform status` names the cause, and `mesoform up` starts stopped services; a hung one needs `mesoform restart`";

pub struct Facts {
    pub settings: Arc<SchedulerSettings>,
    pub view: Arc<View>,
    /// Why the leader refuses changes.
    pub refusal: Option<String>,
    pub health: Health,
    pub agents: Vec<AgentRow>,
    pub followers: Option<Followers>,
    /// Whether services have had the time to find this leader.
    pub has_waited: bool,
    pub content: Option<ContentUsage>,
}

impl Facts {
    /// The master lists a removed agent as unreachable for two weeks.
    pub fn update_retired(&self, retired: &mut BTreeSet<String>) {
        let active = self.active_hosts();
        retired.retain(|host| !active.contains(host.as_str()));
        let followers = self.followers.iter().flat_map(Followers::iter);
        let leaving = followers.filter(|(_, role, it)| *role == Role::Agent && it.is_leaving);
        retired.extend(leaving.map(|(host, ..)| host.to_owned()));
    }

    /// Causes come before their effects.
    pub fn problems(
        &self,
        retired: &BTreeSet<String>,
        secrets: &Secrets,
        now: Timestamp,
    ) -> Vec<Problem> {
        let mut problems = self.of_control_plane();
        problems.extend(self.of_agents(retired));
        problems.extend(self.of_hosts());
        problems.extend(
            self.followers.iter().filter(|_| self.has_waited).flat_map(|it| self.of_followers(it)),
        );
        problems.extend(self.content.as_ref().and_then(ContentUsage::problem));
        let drained = self.view.state.drained.values().next().map(|it| it.host.as_str());
        problems.extend(
            app_problems(secrets, &self.view, now)
                .into_iter()
                .map(|it| without_last_resort(it).explained(drained)),
        );
        problems.extend(self.view.job_problems(now).map(|it| it.explained()));
        // The number of alerts is limited.
        problems.sort_by_key(|problem| problem.warning);
        problems
    }

    /// What hosts have measured. Services that share a disk report the same problem.
    fn of_hosts(&self) -> Vec<Problem> {
        let followers = self.followers.iter().flat_map(Followers::iter);
        let mut found = Vec::from_iter(followers.flat_map(|(.., it)| it.findings.clone()));
        for voter in &self.health.quorum {
            let is_there = |it: &&Member| without_port(&it.address) == without_port(&voter.address);
            let host = &self.health.masters.iter().find(is_there).unwrap_or(voter).host;
            found.extend(voter.findings.iter().map(|it| it.on_host(host)));
        }
        found
    }

    fn active_hosts(&self) -> BTreeSet<&str> {
        let active = self.agents.iter().filter(|agent| agent.state == AgentState::Active);
        active.map(|agent| agent.host.as_str()).collect()
    }

    fn of_control_plane(&self) -> Vec<Problem> {
        let Self { settings, health, .. } = self;
        let cause = match &self.refusal {
            Some(refusal) => Some(format!("the scheduler refuses all changes: {refusal}")),
            None => (self.has_waited && self.view.master.is_none()).then(|| {
                "the scheduler reaches no leading master, so no task can start".to_owned()
            }),
        };
        let mut problems =
            Vec::from_iter(cause.map(|cause| Problem::new(Kind::Cluster, "", cause, RUN_STATUS)));
        let voters = Vec::from_iter(health.quorum.iter().map(|voter| voter.address.clone()));
        let schedulers = settings.store.as_ref().map_or(&[][..], |store| &store.peers);
        // The elections also remember removed hosts, and lack those that were down from the start.
        for (kind, expected, members) in [
            (Kind::Voter, &voters[..], &health.quorum),
            (Kind::Master, &settings.masters, &health.masters),
            (Kind::Scheduler, schedulers, &health.schedulers),
        ] {
            for address in expected.iter().map(|it| without_port(it)) {
                let is_there = |member: &&Member| without_port(&member.address) == address;
                let cause =
                    match members.iter().filter(is_there).max_by_key(|member| member.reachable) {
                        Some(member) => member.problem.as_deref(),
                        None => self.has_waited.then_some("it takes no part in the election"),
                    };
                let host = health
                    .masters
                    .iter()
                    .chain(members)
                    .find(is_there)
                    .map_or(address, |it| &it.host);
                problems.extend(cause.map(|cause| {
                    if cause.contains("NOSPACE") {
                        let cause = format!("the {kind} on {host} is out of space");
                        return Problem::new(kind, address, cause, "free some on its disk; `mesoform status` tells whether the quorum's own limit is reached");
                    }
                    Problem::new(
                        kind,
                        address,
                        format!("the {kind} on {host} fails: {cause}"),
                        START_SERVICE,
                    )
                }));
            }
        }
        problems
    }

    fn of_agents(&self, retired: &BTreeSet<String>) -> Vec<Problem> {
        let active = self.active_hosts();
        let problem = |AgentRow { host, state, obstacles, .. }: &AgentRow| {
            if *state != AgentState::Active {
                let cure = format!(
                    "{START_SERVICE}; if the host is gone for good, run `mesoform alerts --forget {host}`"
                );
                // A host that was installed again has a new agent.
                let is_missed = *state != AgentState::Recovering && !active.contains(host.as_str());
                return is_missed.then(|| {
                    Problem::new(
                        Kind::Agent,
                        host,
                        format!("the agent on {host} is not connected"),
                        cure,
                    )
                });
            }
            let obstacle = obstacles.first()?;
            let (tasks, cure) = match obstacle.blocks {
                Blocked::All => ("tasks", "free some space there, or see `mesoform logs agent`"),
                Blocked::Containers if obstacle.reason.contains("firewall rules") => {
                    ("containers", "run `systemctl restart docker` there")
                }
                Blocked::Containers => (
                    "containers",
                    "start or restart its container engine, or free some space for it",
                ),
            };
            Some(Problem::new(
                Kind::Obstacle,
                host,
                format!("the agent on {host} cannot start {tasks}: {}", obstacle.reason),
                cure,
            ))
        };
        let is_expected = |agent: &&AgentRow| {
            !retired.contains(&agent.host)
                && !self.view.state.drained.contains_key(agent.host.as_str())
        };
        self.agents.iter().filter(is_expected).filter_map(problem).collect()
    }

    fn of_followers(&self, followers: &Followers) -> Vec<Problem> {
        let discovery = &self.settings.discovery;
        let reporting = || followers.iter().filter(|(.., follower)| !follower.is_leaving);
        let masters =
            self.health.masters.iter().filter(|it| it.reachable).map(|it| it.host.as_str());
        let live_hosts = BTreeSet::from_iter(reporting().map(|(host, ..)| host).chain(masters));
        let with_dns = live_hosts.into_iter().filter(|_| discovery.names.is_some());
        let expected =
            discovery.balancers.iter().map(|host| (host.as_str(), Role::Balancer, "load balancer"));
        let expected = expected.chain(with_dns.map(|host| (host, Role::Dns, "DNS service")));
        let silent = expected.filter(|(host, role, _)| !followers.has(host, *role)).map(
            |(host, role, name)| {
                Problem::new(
                    if role == Role::Dns { Kind::Dns } else { Kind::Balancer },
                    host,
                    format!("the {name} on {host} is down, or cannot reach the scheduler"),
                    START_SERVICE,
                )
            },
        );
        let reported = reporting().filter_map(|(host, role, follower)| {
            let text = follower.problem.as_ref()?;
            let (cause, cure) = text.split_once("; ").unwrap_or((text, RUN_STATUS));
            Some(Problem::new(
                match role {
                    Role::Agent => Kind::AgentReport,
                    Role::Dns => Kind::DnsReport,
                    _ => Kind::BalancerReport,
                },
                host,
                format!("the {role} on {host} reports: {cause}"),
                cure,
            ))
        });
        silent.chain(reported).collect()
    }
}

/// `status` also says how to give up a host's volumes. An alert comes within seconds, while the host may only be rebooting.
fn without_last_resort(mut problem: AppProblem) -> AppProblem {
    let waits_for_host = matches!(
        problem.kind,
        ProblemKind::Waiting | ProblemKind::Unreachable | ProblemKind::Stalled
    );
    if waits_for_host && problem.remedy.is_some() {
        problem.remedy =
            Some("check the host that has its volumes; if this does not pass, `mesoform status` says how to go on".into());
    }
    problem
}

fn without_port(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}
