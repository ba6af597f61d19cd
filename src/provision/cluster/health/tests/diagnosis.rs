//! Faults beside which the leaders continue to work.

use super::*;
use insta::assert_snapshot;

const SCHEDULER: &str = "connected_master: \"m1:5055\"";
const LAST_AGENT: &str =
    "a1.example.org:\n  services:\n    agent: {active: active, view: {service: agent,";

fn diagnosis(spec: &ClusterSpec, reports: &Reports) -> String {
    Health::of(spec, reports).with_diagnosis(spec, reports).with_apps(reports).messages().join("\n")
}

/// The diagnosis of problems that `up` and `restart` must not wait for.
fn diagnosis_only(spec: &ClusterSpec, reports: &Reports) -> String {
    assert_eq!(Health::of(spec, reports).messages(), [""; 0]);
    diagnosis(spec, reports)
}

/// A healthy cluster with two more masters, which have no agents. `edit` changes the report of m3.
fn three_masters(edit: impl Fn(String) -> String) -> (ClusterSpec, Reports) {
    let standby = |number: u32| {
        format!(
            "m{number}:
  failed_connections: []
  services:
    quorum: {{active: active, view: {{service: quorum, member_id: 1{number}, leader_id: 11, term: 2}}}}
    master: {{active: active, view: {{service: master, leader: {{host: m1}}}}}}
    scheduler: {{active: active, view: {{service: scheduler, leader: {{host: m1}}}}}}
"
        )
    };
    let leader = HEALTHY.replace("leader_id: 11", "leader_id: 11, term: 2");
    let text = format!("{leader}{}{}", standby(2), edit(standby(3)));
    (spec_with_masters("m1\nm2\nm3"), parse_reports(&text))
}

fn fail_connection(reports: &mut Reports, host: &str, service: Service, address: &str) {
    let Some(Ok(report)) = reports.get_mut(host) else { panic!("{host}") };
    let (address, cause) = (address.to_owned(), "no answer".to_owned());
    report.failed_connections.push(crate::report::FailedConnection { service, address, cause });
}

#[test]
fn healthy_standbys_are_no_problem() {
    let (spec, reports) = three_masters(|report| report);
    assert_eq!(diagnosis(&spec, &reports), "");
}

#[test]
fn voter_without_the_leader_of_the_others_is_cut_off() {
    let (spec, reports) = three_masters(|report| report.replace("leader_id: 11", "leader_id: 0"));
    let message = Health::of(&spec, &reports).messages().join("\n");
    assert_snapshot!(message, @"m3: its voter is cut off from the other voters: they have a leader, but it has no contact with that leader, so the quorum tolerates one failure less; check the network and the firewalls between the voters (port 2380); see `journalctl -u mesoform-quorum.service` there");
    let (spec, mut reports) = three_masters(|report| report.replace("term: 2", "term: 1"));
    assert_eq!(diagnosis(&spec, &reports), message, "it names the leader of an earlier term");

    reports = three_masters(|report| report.replace("leader_id: 11", "leader_id: 0")).1;
    reports.retain(|host, _| host == "m3");
    assert_snapshot!(diagnosis(&spec, &reports), @"the voters that were asked know no leader: the quorum has no consensus, or they are cut off from the other voters; `mesoform status` without --limit shows which");
}

#[test]
fn failed_connections_are_reported_once_at_the_host_that_is_cut_off() {
    let (spec, mut reports) = three_masters(|report| report);
    for other in ["m1", "m2"] {
        fail_connection(&mut reports, other, Service::Quorum, "m3:2380");
        fail_connection(&mut reports, "m3", Service::Quorum, &format!("{other}:2380"));
    }
    fail_connection(&mut reports, "a1.example.org", Service::Master, "m2:5055");
    assert_snapshot!(diagnosis_only(&spec, &reports), @r"
    m3: it cannot connect to m1, m2 (quorum port 2380): no answer; check the network and the firewalls between these hosts
    a1.example.org: it cannot connect to m2 (master port 5055): no answer; check the network and the firewalls between these hosts
    ");
    reports.insert("m2".into(), Err(RunError::Unreachable("timed out".into())));
    assert!(!diagnosis(&spec, &reports).contains("a1.example.org"), "m2 itself is the problem");
}

#[test]
fn standby_that_does_not_know_the_leader_is_reported() {
    let (spec, reports) = three_masters(|report| {
        report.replace("master, leader: {host: m1}", "master").replace("host: m1", "host: m2")
    });
    assert_snapshot!(diagnosis_only(&spec, &reports), @r"
    m3: its master does not know that m1 leads, so it has no contact with the quorum; wait a few seconds; if the problem remains, see `journalctl -u mesoform-master.service` there
    m3: its scheduler does not know that m1 leads, so it has no contact with the quorum; wait a few seconds; if the problem remains, see `journalctl -u mesoform-scheduler.service` there
    ");
}

#[test]
fn invalid_stored_apps_are_only_noted() {
    let apps = format!("{SCHEDULER}, invalid_apps: [{{app: /a, cause: why}}]");
    let health = crate::Health::of(&spec(), &reports_with(SCHEDULER, &apps));
    assert!(
        health.is_healthy() && health.notes[0].contains("/a breaks a rule of this version (why)")
    );
}

#[test]
fn apps_are_reported_with_cause_and_remedy() {
    let apps = format!(
        r#"{SCHEDULER}, apps_with_problems: 5, app_problems: [
        {{app: /a, kind: crashing, cause: "it failed:\nall is well"}},
        {{app: /b, kind: unhealthy, cause: the check fails, deployment: d1, is_update: true}},
        {{app: /c, kind: of a newer version, cause: a cause, deployment: d2}},
        {{app: /db, kind: unreachable, cause: a cause, remedy: repair h5}}]"#
    );
    assert_snapshot!(diagnosis_only(&spec(), &reports_with(SCHEDULER, &apps)), @r"
    the app /a does not run as defined: it failed: all is well; correct the app (`mesoform app logs /a` shows its output); if the cause is gone, `mesoform app restart /a` tries again at once
    the update of the app /b is stuck: the check fails; correct the app or its health check, or raise `gracePeriodSeconds`; if it hangs, run `mesoform app restart /b`; `mesoform app deploy FILE` releases a correction, and `mesoform app rollback /b` undoes the update
    the deployment of the app /c is stuck: a cause; `mesoform app show /c` shows its instances; `mesoform app deploy FILE` releases a correction, and `mesoform app rollback /c` undoes the deployment
    the app /db does not run as defined: a cause; repair h5
    more apps have problems (1); `mesoform status --output json` lists up to 100, as `app_problems`
    ");
}

#[test]
fn jobs_are_reported_with_cause_and_remedy() {
    let jobs = format!(
        "{SCHEDULER}, jobs_with_problems: 3, job_problems: [
        {{job: backup, kind: failing, cause: run 2 failed, remedy: correct it}}]"
    );
    assert_snapshot!(diagnosis_only(&spec(), &reports_with(SCHEDULER, &jobs)), @r"
    the job backup is failing: run 2 failed; correct it
    more jobs have problems (2); `mesoform status --output json` lists up to 100, as `job_problems`
    ");
}

#[test]
fn obstacles_of_agents_are_reported() {
    let agent = |fields: &str| reports_with(LAST_AGENT, &format!("{LAST_AGENT} {fields},"));
    let stopped = agent(
        "lacks_engine: true, obstacles: [{tasks: containers, kind: engine, reason: Docker does \
         not answer}, {tasks: all, kind: disk, reason: the disk is full}]",
    );
    let message = diagnosis_only(&spec(), &stopped);
    assert_snapshot!(message, @r"
    a1.example.org: its agent cannot start containers: Docker does not answer; run `systemctl restart docker` there (or `podman.socket`); the agent then continues automatically
    a1.example.org: its agent cannot start tasks: the disk is full; free some space there; the agent then continues automatically
    ");

    let never_seen = agent("lacks_engine: true");
    assert_eq!(diagnosis(&spec(), &never_seen), "", "nobody asked for an engine");
    let with_docker = spec_with_masters("m1\n[all:vars]\nmesoform_docker=yes");
    assert_snapshot!(diagnosis_only(&with_docker, &never_seen), @"a1.example.org: its agent cannot start containers: mesoform_docker is set, but no container engine answers; `mesoform up` installs and starts the engine");
    assert_eq!(diagnosis(&with_docker, &stopped), message);
    assert_eq!(diagnosis(&with_docker, &healthy_reports()), "", "older hosts do not tell");
}

#[test]
fn crash_loop_is_reported_in_each_state_of_the_service() {
    let crashes =
        "crash_loop: {restarts: 37, exit: exited with code 1, error: a record is too new}";
    let scheduler = |fields: &str| {
        reports_with("scheduler: {active: active", &format!("scheduler: {{{fields}"))
    };
    let message = diagnosis_only(&spec(), &scheduler(&format!("{crashes}, active: active")));
    assert_snapshot!(message, @"m1: the scheduler crashes in a loop (37 restarts); its last process exited with code 1: a record is too new; remove the cause, and systemd starts it again; `mesoform up` repairs its settings and its binary; see `journalctl -u mesoform-scheduler.service` there");
    let starting = scheduler(&format!("{crashes}, active: activating"));
    assert_eq!(diagnosis(&spec(), &starting), message);
    assert_eq!(problems(&starting), [message]);

    let released =
        scheduler("active: activating, status: 'it failed, and systemd will restart it'");
    assert_snapshot!(diagnosis(&spec(), &released), @"m1: the scheduler has crashed, and systemd will restart it; see `journalctl -u mesoform-scheduler.service` there");
}
