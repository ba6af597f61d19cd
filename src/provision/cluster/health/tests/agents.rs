use super::*;

#[test]
fn unregistered_agent_is_reported_although_no_master_was_queried() {
    let mut reports = healthy_reports();
    reports.remove("m1");
    let Some(Ok(report)) = reports.get_mut("a1.example.org") else { panic!() };
    let agent = report.services.get_mut(&Service::Agent).unwrap();
    let Some(View::Agent(view)) = &mut agent.view else { panic!() };
    view.status.registered = false;
    let unregistered = "a1.example.org: its agent is not registered with the leading master; see \
                        `journalctl -u mesoform-agent` there";
    assert_eq!(problems(&reports), [unregistered]);
}

#[test]
fn agent_of_other_quorum_is_reported() {
    let registered_agents = "agents:
          - {id: A1, hostname: m1, registered: true}
          - {id: A2, hostname: a1.example.org, registered: true}";
    let refusing_agent = "quorum: b2
        leadership: 4
        fenced: [{hostname: a1.example.org, seen_quorum: a1, seen_leadership: 90}]";
    let health = Health::of(&spec(), &reports_with(registered_agents, refusing_agent));
    let fenced =
        health.problems.iter().find(|problem| problem.host.as_deref() == Some("a1.example.org"));
    let fenced = fenced.unwrap();
    assert!(fenced.permanent);
    assert_eq!(
        fenced.to_string(),
        "a1.example.org: its agent has accepted messages from the masters of quorum a1 up to \
         revision 90, and refuses those of quorum b2 (revision 4); if the first quorum is \
         permanently lost, restore its backup (`mesoform restore FILE --overwrite`), or, without \
         a backup, run `mesoform restart agent --accept-quorum`; otherwise start that quorum again"
    );
}

#[test]
fn orphaned_tasks_are_a_warning() {
    let frameworks = "leading: true
        leader: {http: \"m1:5050\"}
        frameworks:
          - {id: F-0, name: marathon, recovered: true, tasks: 3}
          - {id: F-1, name: marathon, connected: true, tasks: 3}
";
    let health = Health::of(&spec(), &reports_with("leading: true\n", frameworks));
    assert!(health.is_healthy(), "{health:?}");
    let [warning] = health.warnings.as_slice() else { panic!("{health:?}") };
    assert_eq!(
        warning.to_string(),
        "3 tasks of the disconnected framework marathon (F-0) still run; they end with its \
         failover time-out, or at once by POST of frameworkId=F-0 to m1:5050/master/teardown"
    );
}
