use super::*;
use mesoform_mesos::{ContainerInfo, ContainerType, HealthCheck};

#[test]
fn a_launch_is_stored_then_executed_then_reported() {
    let effects = Agent::registered().launch();
    let [
        Effect::StoreLaunch { .. },
        Effect::StoreProgress { progress, .. },
        Effect::Launch { .. },
        Effect::Report(report),
    ] = &effects[..]
    else {
        panic!("{effects:?}")
    };
    assert_eq!(progress.pending, report.updates);
    let status = &report.updates[0].status;
    assert_eq!(status.state, TaskState::Starting);
    assert_eq!((report.revision, status.timestamp), (REVISION, Some(1e9)));
    let address = &status.container_status.as_ref().unwrap().network_infos[0].ip_addresses[0];
    assert_eq!(address.ip_address.as_deref(), Some("10.0.0.1"));
}

#[test]
fn a_task_is_launched_once() {
    let mut agent = Agent::registered();
    agent.launch();
    assert_eq!(agent.launch(), []);
    agent.ended(Outcome::Code(1));
    assert_eq!(agent.launch(), []);
}

/// Mesos also allows frameworks to reuse task ids.
#[test]
fn the_id_of_an_ended_task_can_be_used_again() {
    let mut agent = Agent::registered();
    agent.launch();
    agent.ended(Outcome::Code(0));
    agent.acknowledge_all();
    assert_eq!(states(&agent.launch()), [TaskState::Starting]);
    let (first, second) = (key(), TaskKey { run: 1, ..key() });
    assert_ne!(first.short_name(), second.short_name(), "each has its own folder and container");
    let state = |key| agent.core.task(key).unwrap().progress.state;
    assert_eq!([state(&first), state(&second)], [TaskState::Finished, TaskState::Starting]);
    assert_eq!(agent.launch(), [], "the master has repeated the message");
    let kill = Effect::Kill { key: second.clone(), grace: 3 * SECOND };
    assert_eq!(agent.kill().last(), Some(&kill));

    let mut agent = Agent::with_tasks(agent.stored_tasks(), "boot");
    assert_eq!(agent.core.handle(Input::Recovered, agent.now).last(), Some(&kill));
    agent.core.handle(Input::FolderRemoved(first.clone()), agent.now);
    assert!(agent.core.task(&first).is_none() && agent.core.task(&second).is_some());
}

#[test]
fn invalid_tasks_fail_at_once() {
    let mut untyped_check = task();
    untyped_check.health_check = Some(HealthCheck::default());
    let mut docker = task();
    docker.container = Some(ContainerInfo::new(ContainerType::Docker));
    let mut without_command = task();
    without_command.command = None;
    let mut without_program = task();
    let arguments = vec![String::new(), "x".into()];
    let command = CommandInfo { shell: Some(false), arguments, ..CommandInfo::default() };
    without_program.command = Some(command);
    for (task, state, text) in [
        (untyped_check, TaskState::Error, "the health check has no type"),
        (docker, TaskState::Failed, "has no image"),
        (without_command, TaskState::Error, "no command"),
        (without_program, TaskState::Error, "the command is empty"),
    ] {
        let effects = Agent::registered().launch_task(task);
        assert!(!effects.iter().any(|e| matches!(e, Effect::Launch { .. })));
        let status = sent(&effects).remove(0);
        assert_eq!(status.state, state);
        assert!(status.message.unwrap().contains(text));
    }
}

#[test]
fn short_names_are_unique() {
    let key = |framework: &str, task: &str| {
        TaskKey::new(&FrameworkId::new(framework), &TaskId::new(task))
    };
    assert_ne!(key("a", "bc").short_name(), key("ab", "c").short_name());
    assert_eq!(key("a", "../../x").short_name().len(), 16);
}
