//! Which services of each host report to the leader, and the problems that they name. Does no IO.

use mesoform_api::monitoring::Problem;
use mesoform_endpoints::{ContainerFacts, Report};
use mesoform_identity::{Peer, Role};
use std::collections::BTreeMap;
use tokio::time::Instant;

const MAX_FINDINGS: usize = 16;

/// By the name of the host.
#[derive(Debug, Clone, Default)]
pub struct Followers(BTreeMap<(String, Role), Follower>);

#[derive(Debug, Clone)]
pub struct Follower {
    expires_at: Instant,
    pub is_leaving: bool,
    /// See [`Report::problem`].
    pub problem: Option<String>,
    pub findings: Vec<Problem>,
    pub containers: Vec<ContainerFacts>,
}

impl Followers {
    pub fn record(&mut self, peer: &Peer, report: &Report, now: Instant) {
        let problem = report.problem.as_deref().map(mesoform_api::monitoring::excerpt);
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
                findings: report
                    .findings
                    .iter()
                    .take(MAX_FINDINGS)
                    .map(|it| it.on_host(&peer.host))
                    .collect(),
                problem,
            },
        );
    }

    /// Forgets those that are silent without having announced it.
    pub fn expire(&mut self, now: Instant) {
        self.0.retain(|_, follower| follower.is_leaving || now < follower.expires_at);
    }

    pub fn has(&self, host: &str, role: Role) -> bool {
        self.0.contains_key(&(host.to_owned(), role))
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, Role, &Follower)> {
        self.0.iter().map(|((host, role), follower)| (host.as_str(), *role, follower))
    }
}
