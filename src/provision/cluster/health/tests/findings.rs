//! `status` shows what the leading scheduler would send.

use super::*;
use crate::report::{FailedConnection, View};

const AGENT: &str = "a1.example.org";

fn view_of<'a>(reports: &'a mut Reports, host: &str, service: Service) -> &'a mut View {
    let report = reports.get_mut(host).unwrap().as_mut().unwrap();
    report.services.get_mut(&service).unwrap().view.as_mut().unwrap()
}

fn status(reports: &Reports) -> Health {
    let mut health =
        Health::of(&spec(), reports).with_diagnosis(&spec(), reports).with_apps(reports);
    health.name_cluster(&["prod.ini".to_owned()]);
    health
}

#[test]
fn each_kind_of_finding_has_the_kind_cause_and_cure_of_its_alert() {
    // No host reports the first, and `status` reads the second at the source.
    let kinds = Kind::ALL.iter().filter(|kind| ![Kind::Host, Kind::Obstacle].contains(kind));
    for (&kind, warning) in kinds.flat_map(|kind| [(kind, false), (kind, true)]) {
        let finding =
            Problem { warning, ..Problem::new(kind, "it", "a cause", "run `mesoform up`") };
        let mut reports = healthy_reports();
        let View::Agent(agent) = view_of(&mut reports, AGENT, Service::Agent) else { panic!() };
        agent.status.findings.push(finding.clone());

        let alert = mesoform_problems::judge([finding.on_host(AGENT)]).problems.remove(0);
        let health = status(&reports);
        let list = if alert.warning { &health.warnings } else { &health.problems };
        let shown = list.iter().filter(|shown| shown.kind == kind && shown.message == "a cause");
        let expected = format!("{}; run `mesoform up -i prod.ini`", alert.cause);
        assert_eq!(Vec::from_iter(shown.map(ToString::to_string)), [expected], "{kind}");
    }
}

#[test]
fn a_lost_host_names_its_apps_and_explains_the_paths_to_it() {
    let mut reports = healthy_reports();
    reports.insert(AGENT.into(), Err(RunError::Unreachable("timed out".into())));
    let View::Agent(agent) = view_of(&mut reports, "m1", Service::Agent) else { panic!() };
    agent
        .status
        .findings
        .push(Problem::new(Kind::Tunnel, "", "no answer", "").with_peers([AGENT, "removed"]));
    let View::Master(master) = view_of(&mut reports, "m1", Service::Master) else { panic!() };
    master.agents.retain(|agent| agent.hostname != AGENT);
    let View::Scheduler(leader) = view_of(&mut reports, "m1", Service::Scheduler) else { panic!() };
    let lost = Problem::new(Kind::Host, AGENT, "down", "").with_apps(["/db"]);
    leader.problems.push(Problem { host: Some(AGENT.into()), ..lost });
    assert_eq!(
        status(&reports).messages(),
        [
            "a1.example.org: timed out (this affects /db); repair the host, then run `mesoform up -i prod.ini`"
        ]
    );
}

#[test]
fn only_a_lost_host_gets_its_warnings_from_the_leader() {
    let mut reports = healthy_reports();
    let View::Scheduler(leader) = view_of(&mut reports, "m1", Service::Scheduler) else { panic!() };
    let warning = Problem::new(Kind::DiskSpace, "/var", "nearly full", "free some").into_warning();
    leader.problems.push(warning.on_host(AGENT));
    let warnings = |reports: &Reports| {
        Vec::from_iter(status(reports).warnings.iter().map(ToString::to_string))
    };
    assert_eq!(warnings(&reports), [""; 0]);

    reports.insert(AGENT.into(), Err(RunError::Unreachable("timed out".into())));
    assert_eq!(warnings(&reports), ["a1.example.org: nearly full; free some"]);
}

#[test]
fn a_broken_path_has_the_kind_of_the_one_alert_about_it() {
    for kind in [Kind::Agent, Kind::Voter] {
        let mut reports = healthy_reports();
        let View::Agent(agent) = view_of(&mut reports, "m1", Service::Agent) else { panic!() };
        agent.status.findings.push(Problem::new(Kind::Overlay, "", "", "").with_peers([AGENT]));
        let View::Master(master) = view_of(&mut reports, "m1", Service::Master) else { panic!() };
        master.agents.retain(|agent| agent.hostname != AGENT);
        let View::Scheduler(leader) = view_of(&mut reports, "m1", Service::Scheduler) else {
            panic!()
        };
        leader.problems.push(Problem::new(kind, "", "", "").with_peers(["m1"]).on_host(AGENT));
        let (address, cause) = (spec().host("m1").unwrap().at(5050), "timed out".to_owned());
        let failed = FailedConnection { service: Service::Master, address, cause };
        reports.get_mut(AGENT).unwrap().as_mut().unwrap().failed_connections.push(failed);

        let problems = status(&reports).problems;
        let shown = Vec::from_iter(problems.iter().map(|it| (it.kind, it.message.as_str())));
        let expected = [
            (kind, "its agent is not registered with the leading master"),
            (kind, "it cannot connect to m1 (master port 5050): timed out"),
        ];
        assert_eq!(shown, expected);
    }
}
