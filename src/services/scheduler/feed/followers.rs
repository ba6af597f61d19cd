//! Which services of each host report to the leader, and what they report.

use mesoform_alerts::Boot;
use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Kind, Problem, excerpt};
use mesoform_endpoints::{ContainerFacts, HostFacts, Report};
use mesoform_identity::{Peer, Role};
use mesoform_problems::rules;
use std::collections::BTreeMap;
use tokio::time::Instant;

const MAX_FINDINGS: usize = 32;

/// By the name of the host.
#[derive(Debug, Clone, Default)]
pub struct Followers(BTreeMap<(String, Role), Follower>);

#[derive(Debug, Clone)]
pub struct Follower {
    expires_at: Instant,
    pub is_leaving: bool,
    address: String,
    pub host: HostFacts,
    /// By how much the host's clock is ahead of the leader's.
    pub clock_ms: Option<i64>,
    pub findings: Vec<Problem>,
    pub containers: Vec<ContainerFacts>,
}

impl Followers {
    pub fn record(&mut self, peer: &Peer, report: &Report, now: Instant) {
        let kind = match peer.role {
            Role::Agent => Kind::AgentReport,
            Role::Dns => Kind::DnsReport,
            _ => Kind::BalancerReport,
        };
        let text = report.problem.as_ref().filter(|_| !report.has_typed_findings);
        let of_text = text.map(|text| rules::of_older_service(kind, peer.role.as_str(), text));
        let findings = of_text.iter().chain(&report.findings).take(MAX_FINDINGS);
        let own_time = Timestamp::now().millis();
        self.0.insert(
            (peer.host.clone(), peer.role),
            Follower {
                expires_at: now + 2 * report.poll_time(),
                is_leaving: report.is_leaving,
                containers: report
                    .containers
                    .iter()
                    .take(ContainerFacts::MAX_PER_REPORT)
                    .cloned()
                    .collect(),
                findings: findings.map(|finding| finding.on_host(&peer.host)).collect(),
                address: report.address.clone(),
                host: report.host.clone(),
                clock_ms: report.host.time.map(|time| time.millis().saturating_sub(own_time)),
            },
        );
    }

    /// Forgets those that are silent without having announced it.
    pub fn expire(&mut self, now: Instant) {
        self.0.retain(|_, follower| follower.is_leaving || now < follower.expires_at);
    }

    /// Until the followers of the last boot have expired, a host has two boots. The later report counts.
    pub fn boots(&self) -> BTreeMap<&str, Boot> {
        let mut followers = Vec::from_iter(self.iter());
        followers.sort_by_key(|(.., follower)| follower.expires_at);
        let boot_of = |follower: &Follower| {
            Some(Boot {
                id: excerpt(follower.host.boot.as_ref()?),
                address: follower.address.clone(),
            })
        };
        followers.into_iter().filter_map(|(host, _, one)| Some((host, boot_of(one)?))).collect()
    }

    pub fn has(&self, host: &str, role: Role) -> bool {
        self.0.contains_key(&(host.to_owned(), role))
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, Role, &Follower)> {
        self.0.iter().map(|((host, role), follower)| (host.as_str(), *role, follower))
    }
}
