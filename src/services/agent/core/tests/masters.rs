use super::*;

#[test]
fn messages_of_a_deposed_master_are_refused() {
    let mut agent = Agent::registered();
    let shutdown = MasterMessageKind::Shutdown { reason: "x".into() };
    let [former, leader, next] =
        [4, REVISION, 9].map(|revision| FencingToken::new(QUORUM, revision));
    assert_eq!(
        agent.receive_from(former, shutdown),
        [Effect::RejectMessage { sender: former, newest_leader: leader }]
    );
    let effects = agent.receive_from(next, MasterMessageKind::Ping);
    assert!(
        matches!(effects[..], [Effect::StoreNewestLeader(token), Effect::Pong(_)] if token == next),
        "{effects:?}"
    );
    assert_eq!(
        agent.receive(MasterMessageKind::Ping),
        [Effect::RejectMessage { sender: leader, newest_leader: next }]
    );
}

/// The quorum is the key-value store in which the masters elect their leader.
#[test]
fn messages_of_another_quorum_are_refused_at_any_revision() {
    let mut agent = Agent::registered();
    let newest_leader = agent.core.newest_leader().unwrap();
    for revision in [1, REVISION, 900] {
        let leader = FencingToken::new(QuorumId(8), revision);
        let shutdown = MasterMessageKind::Shutdown { reason: "x".into() };
        assert_eq!(
            agent.receive_from(leader, shutdown),
            [Effect::RejectMessage { sender: leader, newest_leader }]
        );
    }
    assert_eq!(agent.core.newest_leader(), Some(newest_leader));
}

#[test]
fn large_environments_are_not_sent_to_the_next_master() {
    let mut agent = Agent::registered();
    let value = "x".repeat(100_000);
    let mut large = task();
    let command = large.command.as_mut().unwrap();
    command.user = Some("bob".into());
    command.environment = Some([("LARGE".to_owned(), value.clone())].into_iter().collect());
    agent.launch_task(large);
    let reports = agent.core.task_reports();
    assert_eq!(reports[0].task.command.as_ref().unwrap().user.as_deref(), Some("bob"));
    assert!(!serde_json::to_string(&reports).unwrap().contains(&value));
}

#[test]
fn tasks_of_a_removed_framework_are_killed_without_updates() {
    let mut agent = Agent::registered();
    agent.launch();
    let removed = MasterMessageKind::ShutdownFramework { framework_id: FrameworkId::new("f") };
    let effects = agent.receive(removed);
    assert!(matches!(effects[..], [Effect::StoreProgress { .. }, Effect::Kill { .. }]));
    assert_eq!(states(&agent.ended(Outcome::Signal(9))), []);
    assert_eq!(agent.core.task_reports().len(), 0);
}

#[test]
fn a_shutdown_ends_the_agent_when_all_tasks_have_ended() {
    let mut agent = Agent::registered();
    agent.launch();
    let shutdown = || MasterMessageKind::Shutdown { reason: "gone".into() };
    assert!(!agent.receive(shutdown()).iter().any(|e| matches!(e, Effect::Deregister { .. })));
    assert!(
        agent.ended(Outcome::Signal(15)).contains(&Effect::Deregister { reason: "gone".into() })
    );
    let mut idle = Agent::registered();
    assert_eq!(idle.receive(shutdown()), [Effect::Deregister { reason: "gone".into() }]);
}
