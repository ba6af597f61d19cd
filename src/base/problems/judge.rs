//! Keeps one problem for each cause.

use crate::causes::explains;
use crate::paths::{self, PathsToLeaders};
use mesoform_api::monitoring::{Kind, Problem};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Causes come before their effects, and problems before warnings.
    pub problems: Vec<Problem>,
    /// The findings that one of `problems` explains.
    pub replaced: Vec<Problem>,
}

/// Of several findings with the same kind and subject, the first counts.
pub fn judge(findings: impl IntoIterator<Item = Problem>) -> Verdict {
    let mut known = BTreeSet::new();
    let is_new = |finding: &Problem| known.insert((finding.kind, finding.subject.clone()));
    let findings = paths::without_lost_peers(findings.into_iter().filter(is_new).collect());
    let causes = Causes::of(&findings);
    let (replaced, rest) = findings.iter().cloned().partition(|finding| causes.explain(finding));
    let mut problems = paths::merge(rest);
    problems.sort_by_key(|problem| (problem.warning, problem.kind));
    Verdict { problems, replaced }
}

/// The findings that may explain others, indexed so that a large cluster is judged quickly.
struct Causes<'a> {
    by_host: BTreeMap<&'a str, Vec<&'a Problem>>,
    /// The apps that a lost host affects.
    affected_apps: BTreeSet<&'a str>,
    paths: PathsToLeaders<'a>,
}

impl<'a> Causes<'a> {
    fn of(findings: &'a [Problem]) -> Self {
        let paths = PathsToLeaders::of(findings);
        let mut causes = Self { by_host: BTreeMap::new(), affected_apps: BTreeSet::new(), paths };
        for finding in findings {
            if let Some(host) = &finding.host {
                causes.by_host.entry(host).or_default().push(finding);
            }
            if explains(finding, Kind::App) {
                causes.affected_apps.extend(finding.apps.iter().map(String::as_str));
            }
        }
        causes
    }

    fn explain(&self, finding: &Problem) -> bool {
        if finding.kind == Kind::Responses {
            return self.affected_apps.contains(finding.subject.as_str());
        }
        let on_host = finding.host.as_deref().and_then(|host| self.by_host.get(host));
        on_host.into_iter().flatten().any(|cause| explains(cause, finding.kind))
            || self.paths.explain(finding)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(host: &str, kind: Kind) -> Problem {
        Problem::new(kind, "", kind.as_str(), "cure").on_host(host)
    }

    fn causes(findings: impl IntoIterator<Item = Problem>) -> Vec<String> {
        judge(findings).problems.into_iter().map(|problem| problem.cause).collect()
    }

    #[test]
    fn a_lost_host_replaces_its_services_and_the_errors_of_its_apps() {
        let errors = |app| Problem::new(Kind::Responses, app, app, "").into_warning();
        let services = [Kind::Voter, Kind::Master, Kind::Scheduler, Kind::Agent, Kind::Balancer];
        let others = [
            on("h1", Kind::Overlay).with_peers(["h2"]),
            on("h2", Kind::Host).with_apps(["/shop/web"]),
            on("h3", Kind::Dns),
            errors("/shop/web"),
            errors("/blog"),
        ];
        let findings = services.map(|kind| on("h2", kind)).into_iter().chain(others);
        assert_eq!(causes(findings), ["h2: host", "h3: dns", "/blog"]);
    }

    #[test]
    fn only_a_host_without_memory_explains_its_silence() {
        let silence = [on("h1", Kind::Host), on("h1", Kind::Agent)];
        let with = |memory| causes(silence.iter().cloned().chain([memory]));
        assert_eq!(with(on("h1", Kind::Memory)), ["h1: memory"]);
        assert_eq!(with(on("h1", Kind::Memory).into_warning()), ["h1: host", "h1: memory"]);
    }

    #[test]
    fn two_faults_of_one_host_are_two_problems() {
        let findings = [Kind::DiskSpace, Kind::Obstacle, Kind::Checks, Kind::DiskSpace];
        assert_eq!(causes(findings.map(|kind| on("h1", kind))), ["h1: obstacle", "h1: disk-space"]);
    }

    #[test]
    fn a_broken_path_to_a_leader_is_one_problem() {
        let path = |host, kind, peer| on(host, kind).with_peers([peer]);
        let probes = [path("h1", Kind::Overlay, "h2"), path("h2", Kind::Tunnel, "h1")];
        let with = |more: &[Problem]| causes(probes.iter().chain(more).cloned());
        let (voter, agent) = (path("h1", Kind::Voter, "h2"), path("h2", Kind::Agent, "h1"));
        assert_eq!(with(&[path("h1", Kind::Agent, "h2")]), ["h1: agent"]);
        assert_eq!(with(&[agent, voter.clone()]), ["h1: voter"]);
        assert_eq!(with(&[voter, path("h1", Kind::Agent, "h3")]), ["h1: voter", "h1: agent"]);
        for other_fault in [on("h1", Kind::Agent), path("h1", Kind::Agent, "h3")] {
            assert_eq!(with(&[other_fault]), ["h1: agent", "h2: tunnel"]);
        }
    }

    #[test]
    fn a_blocked_host_is_one_problem_in_any_order_of_the_reports() {
        let mut findings = vec![
            on("h1", Kind::Tunnel).with_peers(["h3"]),
            on("h1", Kind::Overlay).with_peers(["h3"]),
            on("h2", Kind::Tunnel).with_peers(["h3"]),
            on("h3", Kind::Tunnel).with_peers(["h1", "h2"]),
            on("h4", Kind::Overlay).with_peers(["h5"]),
        ];
        for _ in 0..findings.len() {
            findings.rotate_left(1);
            let problems = judge(findings.clone()).problems;
            let found = problems.iter().map(|problem| (&*problem.subject, &*problem.cause));
            assert_eq!(
                Vec::from_iter(found),
                [("h3 ", "h3: tunnel; h1: tunnel; h2: tunnel"), ("h4 ", "h4: overlay")]
            );
        }
    }
}
