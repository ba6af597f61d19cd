use super::{HEALTHY, parse_reports, problems, reports_with, spec};
use crate::report::HostReport;
use crate::{Health, Service};

const FOLLOWS: &str = r#"follower, scheduler: "m1:8080""#;

#[test]
fn follower_without_a_scheduler_is_a_problem_only_if_one_serves_the_table() {
    let cut_off = HEALTHY.replacen(FOLLOWS, "follower, error: no route to host", 1);
    assert_eq!(problems(&parse_reports(&cut_off)), [""; 0]);
    let serving = cut_off
        .replace("scheduler, leading: true", "scheduler, leading: true, serves_endpoints: true");
    let expected = "m1: the dns gets no changes of apps (no route to host); check that this host \
        reaches the port of the schedulers";
    assert_eq!(problems(&parse_reports(&serving)), [expected]);
}

#[test]
fn busy_port_is_a_warning() {
    let reports = reports_with(FOLLOWS, r#"follower, warnings: ["port 53 is in use; free it"]"#);
    let health = Health::of(&spec(), &reports);
    assert!(health.is_healthy());
    assert_eq!(health.warnings[1].to_string(), "a1.example.org: dns: port 53 is in use; free it");
}

#[test]
fn released_command_lines_get_only_the_services_that_they_know() {
    let report = parse_reports(HEALTHY).remove("m1").unwrap().unwrap();
    let json = serde_json::to_string(&report.clone().for_sending()).unwrap();
    let sent: HostReport = serde_json::from_str(&json).unwrap();
    assert_eq!(Vec::from_iter(sent.services.keys().copied()), Service::CORE);
    assert_eq!(sent.received(), report);
}
