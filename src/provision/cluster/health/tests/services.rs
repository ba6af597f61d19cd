use super::*;

#[test]
fn last_status_of_stopped_service_is_not_shown() {
    let reports =
        reports_with("quorum: {active: active", "quorum: {active: inactive, status: leads");
    assert_eq!(
        problems(&reports),
        ["m1: the quorum is not running; `mesoform up` starts it; `journalctl -u \
            mesoform-quorum.service` there shows why it stopped"]
    );
}

#[test]
fn outdated_settings_are_reported_instead_of_missing_leader() {
    let from = "quorum: {active: active, view: {service: quorum, member_id: 11, leader_id: 11}}";
    let to = "quorum: {active: active, error: connection refused, outdated: true}";
    let messages = problems(&reports_with(from, to));
    let expected = "m1: the quorum still runs with the settings from before the last `mesoform up`, \
        which did not restart it; its state is unknown, since its new address does not answer; \
        `mesoform up` restarts it, after the reason for the last failure is fixed";
    assert_eq!(messages, [expected]);
    let from = "scheduler: {active: active, view: {service: scheduler, leading: true, connected_master: \
                \"m1:5055\"}}";
    let messages = problems(&reports_with(from, &to.replace("quorum", "scheduler")));
    assert_eq!(messages, [expected.replace("quorum", "scheduler")]);
    // An error response shows that the service already listens on its new address.
    let answers = "scheduler: {active: active, error: HTTP 503, unreadable: true, outdated: true}";
    let messages = problems(&reports_with(from, answers)).join("\n");
    assert!(
        messages.starts_with("m1: the state of the scheduler is unknown: HTTP 503"),
        "{messages}"
    );
    // The service answers, so it does not listen on its old address.
    assert!(
        problems(&reports_with("quorum: {active: active,", "quorum: {outdated: true,")).is_empty()
    );
}

#[test]
fn stopped_services_of_a_host_are_combined() {
    let mut reports = healthy_reports();
    let services = reports.values_mut().flatten().flat_map(|report| report.services.values_mut());
    for service in services {
        (service.active, service.view) = ("inactive".into(), None);
    }
    let health = Health::of(&spec(), &reports);
    // `zookeeper-equivalent` is an alias of the quorum service.
    insta::assert_snapshot!(health.messages().join("\n"), @r"
    m1: these services are not running: quorum, master, scheduler, agent, dns; `mesoform up` starts them; `journalctl -u 'mesoform-*'` there shows why they stopped
    a1.example.org: these services are not running: agent, dns; `mesoform up` starts them; `journalctl -u 'mesoform-*'` there shows why they stopped
    the quorum has no consensus: no voter knows a leader (1 of 1 must run); restart it with `mesoform restart quorum`
    ");
}

#[test]
fn stopped_agent_is_reported_once() {
    let mut reports = reports_with("hostname: a1.example.org, registered: true", "hostname: x");
    let Some(Ok(report)) = reports.get_mut("a1.example.org") else { panic!() };
    let stopped = ServiceReport { active: "inactive".into(), ..ServiceReport::default() };
    report.services.insert(Service::Agent, stopped);
    let messages = problems(&reports);
    assert!(
        messages.len() == 1 && messages[0].starts_with("a1.example.org: the agent is not running"),
        "{messages:?}"
    );
}
