//! `/mesoform/health`: the voters, masters and schedulers, as this service reaches them. It needs no leader.

use crate::client::get_json;
use crate::gateway::Gateway;
use crate::leader_client::LeaderClient;
use futures::future::{BoxFuture, join_all};
use mesoform_api::Route as _;
use mesoform_api::cluster::{Health, Member, ServedBy};
use mesoform_api::routes::ShowStatus;
use mesoform_api::status::SchedulerStatus;
use mesoform_coordination::VoterStatus;
use mesoform_problems::rules;
use serde::Deserialize;
use std::time::Duration;
use tokio::time::Instant;

/// Time limit for the answer of each service.
const TIMEOUT: Duration = Duration::from_millis(1500);

/// The response of a master's `/version`, or of a scheduler's `/v2/info`.
#[derive(Deserialize)]
struct Version {
    /// The version of the API of Mesos or Marathon.
    version: String,
    /// `mesoform-VERSION`.
    #[serde(alias = "git_tag")]
    buildref: Option<String>,
}

pub async fn check(gateway: &Gateway) -> Health {
    let (health, status) =
        tokio::join!(gateway.health_of_services(), leader_status(&gateway.schedulers));
    let (jobs_with_problems, job_problems) =
        status.map(|it| (it.jobs_with_problems, it.job_problems)).unzip();
    Health { jobs_with_problems, job_problems, ..health }
}

impl Gateway {
    /// Without the problems of jobs.
    pub fn health_of_services(&self) -> BoxFuture<'_, Health> {
        Box::pin(check_services(self))
    }
}

async fn check_services(gateway: &Gateway) -> Health {
    let (voters, mut masters, mut schedulers) = tokio::join!(
        gateway.coordination.voter_statuses(TIMEOUT),
        check_candidates(&gateway.masters, "/version"),
        check_candidates(&gateway.schedulers, "/v2/info"),
    );
    let external_etcd = gateway.coordination.is_external_etcd();
    let has_consensus =
        voters.iter().any(|(_, status)| status.as_ref().is_ok_and(|status| status.knows_leader));
    let mut quorum: Vec<Member> =
        voters.into_iter().map(|(address, status)| voter(address, status, external_etcd)).collect();
    let mut problems = Vec::new();
    if !has_consensus {
        problems.push("the quorum has lost consensus, or this host cannot reach it".to_owned());
        // The elections are outdated. Without the quorum, no leader can keep its leadership.
        let members = masters.iter_mut().chain(&mut schedulers).chain(&mut quorum);
        members.for_each(|member| member.leader = false);
    }
    for (service, members) in [("master", &masters), ("scheduler", &schedulers)] {
        if !members.iter().any(|member| member.leader) {
            problems.push(format!("no {service} leads"));
        }
    }
    let of_members = rules::of_members(&quorum, &masters, &schedulers);
    problems.extend(of_members.into_iter().map(|problem| problem.cause));
    let own = &gateway.own;
    Health {
        cluster: own.cluster.clone(),
        served_by: ServedBy {
            service: own.role.to_string(),
            host: own.host.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        },
        healthy: problems.is_empty(),
        problems,
        jobs_with_problems: None,
        job_problems: None,
        external_etcd,
        quorum,
        masters,
        schedulers,
    }
}

async fn leader_status(schedulers: &LeaderClient) -> Option<SchedulerStatus> {
    let address = schedulers.election.borrow().leader.as_ref()?.address.clone();
    get_json(schedulers.proxy.client(), &address, ShowStatus::PATH, TIMEOUT).await.ok()
}

/// Asks each candidate of an election for its version at `path`.
async fn check_candidates(leaders: &LeaderClient, path: &str) -> Vec<Member> {
    let election = leaders.election.borrow().clone();
    let leader = election.leader.map(|leader| leader.address);
    let mut checks = Vec::new();
    for (address, candidate) in election.candidates {
        if candidate.is_remembered(Instant::now()) {
            let is_elected = leader.as_ref() == Some(&address);
            checks.push(async move {
                let answer = get_json(leaders.proxy.client(), &address, path, TIMEOUT).await;
                Member {
                    host: candidate.host,
                    address,
                    leader: is_elected && answer.is_ok(),
                    reachable: answer.is_ok(),
                    problem: answer.as_ref().err().cloned(),
                    version: answer.ok().map(Version::of_mesoform),
                    ..Member::default()
                }
            });
        }
    }
    let mut members = join_all(checks).await;
    members.sort_by(|one, other| one.host.cmp(&other.host));
    members
}

fn voter(address: String, status: Result<VoterStatus, String>, external_etcd: bool) -> Member {
    let host = address.rsplit_once(':').map_or(address.as_str(), |(host, _)| host).to_owned();
    match status {
        Ok(status) => Member {
            is_out_of_space: status.is_out_of_space(),
            findings: serde_json::from_str(&status.disk_warnings).unwrap_or_default(),
            host: status.name.unwrap_or(host),
            address,
            leader: status.is_leader,
            reachable: true,
            version: external_etcd.then_some(status.version),
            problem: (!status.errors.is_empty()).then(|| status.errors.join("; ")),
        },
        Err(cause) => Member { host, address, problem: Some(cause), ..Member::default() },
    }
}

impl Version {
    fn of_mesoform(self) -> String {
        let build = self.buildref.as_deref().and_then(|build| build.strip_prefix("mesoform-"));
        build.map(str::to_owned).unwrap_or(self.version)
    }
}
