//! Sessions that start and stop units.

use super::test_host::{TestHost, failure, file, plan, unit};
use mesoform_plan::{ChangeKind, Event, Plan, Reply, Request, StartUnit};
use std::fs;

fn start_request(unit: &str) -> Request {
    let unit = StartUnit { name: unit.into(), inputs: vec!["/etc/a.yml".into()] };
    Request::Start { units: vec![unit], restart: false, deadline_ms: 20_000 }
}

fn host_with_unit() -> (TestHost, Plan) {
    let test_host = TestHost::new();
    let wanted = plan(vec![
        file("/etc/a.yml", "a: 1\n"),
        file("/etc/systemd/system/a.service", ""),
        unit("a.service", &["/etc/a.yml"]),
    ]);
    test_host.apply(&wanted);
    test_host.fake.take_changing_calls();
    (test_host, wanted)
}

fn change_kinds(test_host: &TestHost, plan: &Plan) -> Vec<ChangeKind> {
    let observed = test_host.observe(&mesoform_plan::state_query(plan));
    let found = mesoform_plan::changes(plan, &observed, jiff::Timestamp::now());
    found.iter().map(|change| change.kind).collect()
}

#[test]
fn unit_start_reports_status() {
    let (test_host, wanted) = host_with_unit();
    assert_eq!(change_kinds(&test_host, &wanted), [ChangeKind::Start]);
    test_host.fake.set_states_after_start(
        "a.service",
        &[("activating", "waiting for consensus"), ("active", "leads")],
    );
    let mut operator = test_host.session();
    operator.lock("ann");
    let (events, reply) = operator.request(start_request("a.service"));
    let changed = |reply: Reply| match reply {
        Reply::Started { units } => units[0].changed,
        other => panic!("{other:?}"),
    };
    assert!(changed(reply));
    let texts: Vec<&str> = events
        .iter()
        .map(|event| match event {
            Event::Unit { status, .. } => status.as_str(),
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(texts, ["waiting for consensus", "leads"]);
    assert_eq!(test_host.fake.take_changing_calls(), ["systemctl start --no-block -- a.service"]);
    assert_eq!(change_kinds(&test_host, &wanted), []);
    assert!(!changed(operator.request(start_request("a.service")).1));
    fs::write(test_host.at("/etc/a.yml"), "a: 2\n").unwrap();
    assert!(changed(operator.request(start_request("a.service")).1));
    assert_eq!(test_host.fake.take_changing_calls(), ["systemctl restart --no-block -- a.service"]);

    // The host has no `b.service`.
    let stop =
        Request::Stop { units: vec!["a.service".into(), "b.service".into()], deadline_ms: 5000 };
    assert!(matches!(operator.request(stop).1, Reply::Stopped { .. }));
    assert_eq!(test_host.fake.take_changing_calls(), ["systemctl stop --no-block -- a.service"]);
}

#[test]
fn failed_unit_reports_its_log() {
    let (test_host, wanted) = host_with_unit();
    test_host.fake.set_states_after_start("a.service", &[("activating", ""), ("failed", "")]);
    let mut operator = test_host.session();
    operator.lock("ann");
    let reply = operator.request(start_request("a.service")).1;
    let text = failure(reply);
    assert!(text.contains("a.service: it failed (exit-code)"), "{text}");
    assert!(
        text.contains("simulated journal") && text.contains("journalctl -u a.service"),
        "{text}"
    );
    assert_eq!(change_kinds(&test_host, &wanted), [ChangeKind::Start]);
    test_host.fake.take_changing_calls();
    test_host.fake.set_states_after_start("a.service", &[("active", "")]);
    assert!(matches!(operator.request(start_request("a.service")).1, Reply::Started { .. }));
    assert_eq!(
        test_host.fake.take_changing_calls(),
        ["systemctl reset-failed -- a.service", "systemctl start --no-block -- a.service"]
    );
}

#[test]
fn start_timeout_reports_last_status() {
    let (test_host, _) = host_with_unit();
    test_host.fake.set_states_after_start("a.service", &[("activating", "waiting for 2 of 3")]);
    let mut operator = test_host.session();
    operator.lock("ann");
    let Request::Start { units, restart, .. } = start_request("a.service") else { panic!() };
    let late = failure(operator.request(Request::Start { units, restart, deadline_ms: 100 }).1);
    assert!(late.contains("still activating after 0 s: waiting for 2 of 3"), "{late}");
}
