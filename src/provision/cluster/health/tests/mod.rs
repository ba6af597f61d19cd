//! The reports of a cluster in various states, and the messages for them.

mod agents;
mod certificates;
mod diagnosis;
mod discovery;
mod disks;
mod findings;
mod leaders;
mod quorum;
mod services;

use super::*;
use mesoform_inventory::{ExtraVars, Inventory};
use std::collections::BTreeMap;
use std::path::Path;

const HEALTHY: &str = include_str!("healthy.yml");

fn spec() -> ClusterSpec {
    spec_with_masters("m1")
}

fn spec_with_masters(masters: &str) -> ClusterSpec {
    let text = format!("[masters]\n{masters}\n[agents]\nm1\na1.example.org\n");
    let inventory = Inventory::parse(&text, Path::new("hosts.ini"), &ExtraVars::default()).unwrap();
    crate::resolve(&inventory).unwrap()
}

fn healthy_reports() -> Reports {
    parse_reports(HEALTHY)
}

/// The reports of a healthy cluster, with `from` replaced by `to`.
fn reports_with(from: &str, to: &str) -> Reports {
    assert!(HEALTHY.contains(from), "{from}");
    parse_reports(&HEALTHY.replace(from, to))
}

fn parse_reports(text: &str) -> Reports {
    let reports: BTreeMap<String, HostReport> = serde_saphyr::from_str(text).unwrap();
    reports.into_iter().map(|(name, report)| (name, Ok(report))).collect()
}

fn problems(reports: &Reports) -> Vec<String> {
    Health::of(&spec(), reports).problems.iter().map(ToString::to_string).collect()
}

#[test]
fn healthy_cluster_has_no_problems() {
    let health = Health::of(&spec(), &healthy_reports());
    assert!(health.is_healthy(), "{health:?}");
    assert_eq!(health.quorum_leader.as_deref(), Some("m1"));
    assert_eq!(health.leading_master.as_deref(), Some("m1"));
    assert_eq!(health.leading_scheduler.as_deref(), Some("m1"));
    assert_eq!((health.agents_registered, health.agents_wanted), (2, 2));
}

#[test]
fn each_problem_has_a_remedy() {
    for (from, to, problem) in [
        (
            "leader_id: 11",
            "leader_id: 0",
            // `zookeeper-equivalent` is an alias of the quorum service.
            "the quorum has no consensus: no voter knows a leader (1 of 1 must run); restart it \
             with `mesoform restart quorum`",
        ),
        (
            "leading: true\n",
            "leading: false\n",
            "there is no leading master; wait a few seconds; if the problem remains, check the service mesoform-quorum",
        ),
        (
            "scheduler, leading: true",
            "scheduler, leading: false",
            "there is no leading scheduler; wait a few seconds; if the problem remains, check the service mesoform-quorum",
        ),
        (
            "connected_master: \"m1:5055\"",
            "apps: 0",
            "the leading scheduler is not connected to a master; see `journalctl -u \
             mesoform-scheduler` on m1",
        ),
        (
            "connected_master: \"m1:5055\"",
            "connected_master: \"m1:5055\", refused: the disks are full",
            "the leading scheduler refuses changes: the disks are full; wait a few seconds; if the \
             problem remains, check the service mesoform-quorum",
        ),
        (
            "hostname: a1.example.org, registered: true",
            "hostname: a1.example.org, registered: false",
            "a1.example.org: its agent is not registered with the leading master; see `journalctl \
             -u mesoform-agent` there",
        ),
        (
            "quorum: {active: active",
            "quorum: {active: activating, status: waiting for m2",
            "m1: the quorum is starting: waiting for m2; wait; if it does not start, see \
             `journalctl -u mesoform-quorum.service` there",
        ),
        (
            "    scheduler: {active: active, view: {service: scheduler, leading: true, connected_master: \"m1:5055\"}}\n",
            "",
            "m1: the scheduler is not installed; run `mesoform up`",
        ),
        (
            "scheduler: {active: active,",
            "scheduler: {active: active, error: no answer within 2 s,",
            "m1: the scheduler does not answer: no answer within 2 s; see `journalctl -u \
             mesoform-scheduler.service` there",
        ),
        (
            "scheduler: {active: active,",
            "scheduler: {active: active, timed_out: true, error: no answer within 2 s,",
            "m1: the scheduler does not answer: no answer within 2 s; if it hangs, `mesoform \
             restart scheduler --limit m1` restarts it; see `journalctl -u \
             mesoform-scheduler.service` there",
        ),
        (
            "scheduler: {active: active,",
            "scheduler: {active: active, unreadable: true, error: the response is invalid,",
            "m1: the state of the scheduler is unknown: the response is invalid; see `journalctl \
             -u mesoform-scheduler.service` there",
        ),
        (
            // Includes the start of the next host's entry, so that only the agent of m1 is replaced.
            "agent: {active: active, view: {service: agent, registered: true}}\na1.",
            "agent: {active: active, full_disk: /data, timed_out: true, error: late}\na1.",
            "m1: the disk with the data of its agent is full, so tasks cannot start or write \
             files; free some space in /data; the agent then continues automatically",
        ),
    ] {
        assert_eq!(problems(&reports_with(from, to)), [problem], "{to}");
    }
}

#[test]
fn unreachable_host_is_a_problem() {
    let mut reports = healthy_reports();
    let timeout = RunError::Unreachable("no connection to a1:22: timed out".into());
    reports.insert("a1.example.org".into(), Err(timeout));
    assert_eq!(
        problems(&reports),
        ["a1.example.org: no connection to a1:22: timed out; repair the host, then run \
             `mesoform up`"]
    );
}

#[test]
fn hosts_excluded_by_limit_have_no_problems() {
    let mut reports = healthy_reports();
    reports.remove("m1");
    let health = Health::of(&spec(), &reports);
    assert!(health.is_healthy(), "{health:?}");
    assert_eq!(health.quorum_leader, None);
}

#[test]
fn missing_installation_is_reported_once_if_it_affects_all_hosts() {
    let not_installed = |name: &str| (name.to_owned(), Err(RunError::Failed(NOT_INSTALLED.into())));
    let all: Reports = [not_installed("m1"), not_installed("a1.example.org")].into();
    let messages = problems(&all);
    let expected =
        "mesoform is not installed on any of these hosts; `mesoform up` creates the cluster";
    assert_eq!(messages, [expected]);
    let mut one = healthy_reports();
    one.extend([not_installed("a1.example.org")]);
    let messages = problems(&one);
    assert_eq!(
        messages,
        ["a1.example.org: mesoform is not installed there; `mesoform up` installs it"]
    );
}
