use super::*;
use mesoform_mesos::capability;

#[test]
fn a_restarted_agent_recovers_its_tasks_and_unsent_updates() {
    let mut before = Agent::registered();
    before.launch();
    before.executor_event(running(7));
    before.kill();
    let mut agent = Agent::with_tasks(before.stored_tasks(), "boot");
    let effects = agent.core.handle(Input::Recovered, agent.now);
    let [Effect::Reconnect { may_be_starting: false, .. }, Effect::Kill { .. }] = &effects[..]
    else {
        panic!("{effects:?}")
    };
    agent.executor_event(running(7));
    let report = agent.core.task_reports().remove(0);
    assert_eq!((report.state, report.pending.len()), (TaskState::Running, 2));
    assert_eq!(states(&agent.register()), [TaskState::Starting]);
}

#[test]
fn a_restarted_agent_repeats_a_kill_with_the_shortest_grace_period() {
    let mut before = Agent::registered();
    before.launch();
    for (grace_ms, seconds) in [(Some(60_000), 60), (Some(90_000), 60), (None, 3)] {
        before.kill_with_grace(grace_ms);
        let mut agent = Agent::with_tasks(before.stored_tasks(), "boot");
        let effects = agent.core.handle(Input::Recovered, agent.now);
        let kill = Effect::Kill { key: key(), grace: seconds * SECOND };
        assert_eq!(effects.last(), Some(&kill));
    }
}

#[test]
fn after_a_reboot_only_partition_aware_frameworks_get_the_state_gone() {
    for (framework, state) in [
        (framework(), TaskState::Lost),
        (framework().with_capability(capability::PARTITION_AWARE), TaskState::Gone),
    ] {
        let mut before = Agent::registered();
        before.receive(MasterMessageKind::Launch {
            framework: Box::new(framework),
            tasks: vec![task()],
        });
        let mut agent = Agent::with_tasks(before.stored_tasks(), "another boot");
        agent.core.handle(Input::Recovered, agent.now);
        agent.ended(Outcome::Lost);
        let last = agent.stored_tasks()[0].1.pending.last().unwrap().status.clone();
        assert_eq!(last.state, state);
        assert_eq!(last.message.as_deref(), Some("the host restarted while the task ran"));
    }
}
