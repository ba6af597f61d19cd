//! Faults of the network between hosts. Both ends of a path report its fault, and several probes may find it.

use crate::causes::{NETWORK_KINDS, explains};
use mesoform_api::monitoring::{Kind, Problem};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The number of reports that a merged problem quotes.
const MAX_REPORTS: usize = 3;

fn is_about_paths(finding: &Problem) -> bool {
    NETWORK_KINDS.contains(&finding.kind) && finding.host.is_some() && !finding.peers.is_empty()
}

/// Whether a voter or an agent runs, but does not reach its leader. `peers` has the hosts on which that leader may run.
pub fn lacks_leader(finding: &Problem) -> bool {
    matches!(finding.kind, Kind::Voter | Kind::Agent)
        && finding.host.is_some()
        && !finding.peers.is_empty()
}

/// The paths on which a service does not reach its leader. A voter notices a broken path first, an agent soon after, and
/// the network probes much later. Only the earliest of these findings is kept, so that one broken path sends one alert.
pub struct PathsToLeaders<'a> {
    of_voters: BTreeSet<Path<'a>>,
    of_agents: BTreeSet<Path<'a>>,
}

impl<'a> PathsToLeaders<'a> {
    pub fn of(findings: &'a [Problem]) -> Self {
        let of_kind = |kind| {
            let found = findings.iter().filter(|it| it.kind == kind && lacks_leader(it));
            found.flat_map(paths_of).collect()
        };
        Self { of_voters: of_kind(Kind::Voter), of_agents: of_kind(Kind::Agent) }
    }

    pub fn explain(&self, finding: &Problem) -> bool {
        let mut paths = paths_of(finding);
        if is_about_paths(finding) {
            return paths.all(|it| self.of_voters.contains(&it) || self.of_agents.contains(&it));
        }
        finding.kind == Kind::Agent
            && lacks_leader(finding)
            && paths.all(|path| self.of_voters.contains(&path))
    }
}

/// A host that is down, or whose overlay service fails, has its own problem.
pub fn without_lost_peers(mut findings: Vec<Problem>) -> Vec<Problem> {
    let is_lost = |finding: &&Problem| explains(finding, Kind::Overlay);
    let lost = findings.iter().filter(is_lost).filter_map(|finding| finding.host.clone());
    let lost = BTreeSet::from_iter(lost);
    findings.retain_mut(|finding| {
        if !is_about_paths(finding) && !lacks_leader(finding) {
            return true;
        }
        finding.peers.retain(|peer| !lost.contains(peer));
        !finding.peers.is_empty()
    });
    findings
}

/// The hosts at the ends of a path, in alphabetical order.
type Path<'a> = [&'a str; 2];

fn paths_of(finding: &Problem) -> impl Iterator<Item = Path<'_>> {
    let host = finding.host.as_deref().unwrap_or_default();
    finding.peers.iter().map(move |peer| [host.min(peer), host.max(peer)])
}

/// Blames the host that has the most faulty paths, and repeats that for the remaining paths.
pub fn merge(findings: Vec<Problem>) -> Vec<Problem> {
    let (reports, mut problems): (Vec<_>, Vec<_>) = findings.into_iter().partition(is_about_paths);
    let mut explained = BTreeSet::new();
    for kind in NETWORK_KINDS {
        let of_kind = Vec::from_iter(reports.iter().filter(|report| report.kind == kind));
        let paths = of_kind.iter().flat_map(|report| paths_of(report));
        let mut open = BTreeSet::from_iter(paths.filter(|path| !explained.contains(path)));
        explained.extend(open.iter().copied());
        while let Some(host) = most_frequent_host(&open) {
            let is_blamed = |path: &Path| path.contains(&host) && open.contains(path);
            let about_host =
                of_kind.iter().filter(|report| paths_of(report).any(|path| is_blamed(&path)));
            problems.extend(combine(host, about_host.copied().collect()));
            open.retain(|path| !path.contains(&host));
        }
    }
    problems
}

fn most_frequent_host<'a>(paths: &BTreeSet<Path<'a>>) -> Option<&'a str> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for host in paths.iter().flatten() {
        *counts.entry(host).or_default() += 1;
    }
    counts.into_iter().min_by_key(|(_, count)| Reverse(*count)).map(|(host, _)| host)
}

/// The report of `host` itself comes first.
fn combine(host: &str, mut reports: Vec<&Problem>) -> Option<Problem> {
    reports.sort_by_key(|report| (report.host.as_deref() != Some(host), &report.host));
    let causes = reports.iter().take(MAX_REPORTS).map(|report| report.cause.as_str());
    Some(Problem {
        subject: format!("{host} "),
        cause: Vec::from_iter(causes).join("; "),
        ..(*reports.first()?).clone()
    })
}
