use super::*;

/// With a majority of the voters unreachable, `mesoform restart` cannot help and refuses to run.
#[test]
fn unreachable_voters_need_another_remedy_than_a_restart() {
    let spec = spec_with_masters("m1\nm2\nm3");
    let roster = "{id: 11, name: m1}, {id: 12, name: m2}, {id: 13, name: m3}";
    let view = format!("leader_id: 0, cluster_id: 7, roster: [{roster}]}}");
    let mut reports = reports_with("leader_id: 11}", &view);
    let message = |reports: &Reports| {
        let problems = Health::of(&spec, reports).problems;
        let is_quorum = |problem: &&HealthProblem| {
            problem.service == Some(Service::Quorum) && problem.host.is_none()
        };
        problems.iter().find(is_quorum).unwrap().to_string()
    };
    let unreachable = || Err(RunError::Unreachable("timed out".into()));
    reports
        .extend([("m2".to_owned(), unreachable()), ("m3".to_owned(), Ok(HostReport::default()))]);
    assert!(message(&reports).ends_with(RESTART_QUORUM), "{}", message(&reports));
    reports.insert("m3".into(), unreachable());
    insta::assert_snapshot!(message(&reports), @"the quorum has no consensus: 2 of its 3 voters must run, but the hosts of m2, m3 are unreachable; repair these hosts; only if they are lost for good, `mesoform restart quorum --force-new-cluster m1` starts a new quorum with the data of m1, and first lists what may be lost");
}

#[test]
fn quorum_state_is_unknown_without_reports() {
    let mut reports = healthy_reports();
    reports.insert("m1".into(), Err(RunError::Unreachable("no key".into())));
    assert_eq!(
        problems(&reports),
        [
            "m1: no key; repair the host, then run `mesoform up`",
            "the state of the quorum is unknown: none of its hosts answered; repair these hosts \
             first",
        ]
    );
}

#[test]
fn voters_are_compared_with_inventory() {
    let view = |roster: &str| {
        let with_roster = format!("leader_id: 11, raft_index: 9, roster: [{roster}]");
        Health::of(&spec(), &reports_with("leader_id: 11", &with_roster))
    };
    assert!(view("{id: 11, name: m1}").is_healthy());
    let messages =
        |health: &[HealthProblem]| health.iter().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!(
        messages(&view("{id: 11, name: m1, learner: true}").problems),
        [
            "m1: its voter has the quorum's data, but no vote; `mesoform up` makes it a voting member"
        ]
    );
    assert_eq!(
        messages(&view("{id: 12, name: m1}").problems),
        ["m1: its voter is not a member of the quorum; `mesoform up` adds it"]
    );
    let with_unlisted_member = view("{id: 11, name: m1}, {id: 13, name: m3}");
    assert!(with_unlisted_member.is_healthy());
    assert_eq!(
        messages(&with_unlisted_member.warnings),
        ["m3 is a member of the quorum, but not a voter in the inventory; `mesoform up \
             --prune` removes it"]
    );
}

#[test]
fn voter_has_no_leader_if_its_leader_has_stepped_down() {
    let former_leader = QuorumView { member_id: 3, leader_id: 0, ..QuorumView::default() };
    let learner = QuorumView { member_id: 1, leader_id: 3, ..QuorumView::default() };
    assert!(!learner.has_active_leader([&former_leader, &learner].into_iter()));
    assert!(
        learner.has_active_leader([&learner].into_iter()),
        "the leader itself has not answered"
    );
    let leads = QuorumView { leader_id: 3, ..former_leader };
    assert!(learner.has_active_leader([&leads, &learner].into_iter()));
}

#[test]
fn leader_that_has_not_answered_is_taken_from_other_voters_reports() {
    let other = "leader_id: 12, roster: [{id: 11, name: m1}, {id: 12, name: m2}]";
    let health = Health::of(&spec(), &reports_with("leader_id: 11", other));
    assert_eq!(health.quorum_leader.as_deref(), Some("m2"));
}
