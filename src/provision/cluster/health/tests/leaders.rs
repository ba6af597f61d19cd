use super::*;
use crate::report::Leader;

#[test]
fn leader_may_be_on_host_outside_limit() {
    let spec = spec_with_masters("m1\nm2\nm3");
    let follower = "leader: {host: m2}, leading: false";
    let mut reports =
        reports_with("leading: true, connected_master", &format!("{follower}, connected_master"));
    set_known_leader(&mut reports, Some("m2"));
    let health = Health::of(&spec, &reports);
    assert!(health.is_healthy(), "{health:?}");
    for unknown in [None, Some("m1")] {
        set_known_leader(&mut reports, unknown);
        let problems = Health::of(&spec, &reports).problems;
        let expected = "m1: its master knows no leading master; wait a few seconds; if the problem \
            remains, check the service mesoform-quorum";
        assert_eq!(problems.iter().map(ToString::to_string).collect::<Vec<_>>(), [expected]);
    }
    for host in ["m2", "m3"] {
        reports.insert(host.into(), Err(RunError::Unreachable("timed out".into())));
    }
    let problems = Health::of(&spec, &reports).problems;
    let expected = "there is no leading master among the hosts that answered";
    assert!(problems.iter().any(|problem| problem.message == expected), "{problems:?}");
}

#[test]
fn services_on_unlisted_hosts_are_reported() {
    let agents = "agents:\n          - {id: A9, hostname: a9, registered: true}";
    let health = Health::of(&spec(), &reports_with("agents:", agents));
    assert!(health.is_healthy(), "{health:?}");
    assert_eq!(
        health.warnings[0].to_string(),
        "the agent on a9 receives tasks, but it is not in the inventory; add the host to the \
         inventory again, and remove it with `mesoform down -l a9`"
    );
    let mut reports = healthy_reports();
    set_known_leader(&mut reports, Some("m9"));
    assert_eq!(
        problems(&reports),
        ["the master on m9 leads, but it is not in the inventory; stop it there (`systemctl \
             disable --now mesoform-master.service`); or add the host to the inventory again, \
             and remove it with `mesoform down -l m9`"]
    );
    // If the scheduler is also disconnected, only the permanent cause is reported: the leading
    // master that is not in the inventory.
    let Some(Ok(report)) = reports.get_mut("m1") else { panic!() };
    let scheduler = report.services.get_mut(&Service::Scheduler).unwrap();
    let Some(View::Scheduler(view)) = &mut scheduler.view else { panic!() };
    view.connected_master = None;
    let remaining = Health::of(&spec(), &reports).problems;
    assert!(matches!(&remaining[..], [HealthProblem { permanent: true, .. }]), "{remaining:?}");
    set_known_leader(&mut reports, Some("a1.example.org"));
    assert_eq!(
        problems(&reports),
        ["the master on a1.example.org leads, but it is not in the inventory; `mesoform up \
             --prune` removes it"]
    );
}

/// Makes the master of m1 a follower that reports `host` as the leader.
fn set_known_leader(reports: &mut Reports, host: Option<&str>) {
    let Some(Ok(report)) = reports.get_mut("m1") else { panic!() };
    let master = report.services.get_mut(&Service::Master).unwrap();
    let Some(View::Master(view)) = &mut master.view else { panic!() };
    let leader = host.map(|host| Leader { host: host.into(), ..Leader::default() });
    (view.leading, view.leader) = (false, leader);
}
