use super::*;
use crate::executor::{FailureReason, StopCause};
use mesoform_mesos::{capability, reason};

#[test]
fn final_state_depends_on_how_the_task_ended() {
    for (outcome, cause, state) in [
        (Outcome::Code(0), None, TaskState::Finished),
        (Outcome::Code(3), None, TaskState::Failed),
        (Outcome::Signal(9), None, TaskState::Failed),
        (Outcome::NotStarted, None, TaskState::Failed),
        (Outcome::Lost, None, TaskState::Failed),
        (Outcome::Code(0), Some(StopCause::Terminated), TaskState::Failed),
    ] {
        let mut agent = Agent::new();
        agent.launch();
        agent.executor_event(running(1));
        let effects =
            agent.executor_event(ExecutorEvent::Ended(Exit::now(outcome, cause, "m".into())));
        assert!(matches!(effects[..], [Effect::StoreProgress { .. }, Effect::Release { .. }]));
        assert_eq!(agent.stored_tasks()[0].1.state, state, "{outcome:?} {cause:?}");
    }
}

#[test]
fn the_cause_of_a_failure_is_reported() {
    for (reason, state, reason_code) in [
        (FailureReason::OutOfMemory, TaskState::Failed, Some(reason::CONTAINER_LIMITATION_MEMORY)),
        (FailureReason::Unhealthy, TaskState::Killed, None),
        (FailureReason::Other, TaskState::Failed, Some(reason::COMMAND_EXECUTOR_FAILED)),
    ] {
        let mut agent = Agent::new();
        agent.launch();
        let exit = Exit::now(Outcome::Signal(9), None, "m".into());
        agent.executor_event(ExecutorEvent::Ended(Exit { reason: Some(reason), ..exit }));
        let status = agent.stored_tasks()[0].1.pending.last().unwrap().status.clone();
        assert_eq!((status.state, status.reason.as_deref()), (state, reason_code), "{reason:?}");
        assert_eq!(status.healthy, (reason == FailureReason::Unhealthy).then_some(false));
    }
}

#[test]
fn a_kill_reaches_the_executor_and_the_task_ends_killed() {
    let mut agent = Agent::registered();
    agent.launch();
    let effects = agent.kill();
    let [Effect::StoreProgress { .. }, Effect::Kill { grace, .. }] = &effects[..] else {
        panic!("{effects:?}")
    };
    assert_eq!(*grace, 3 * SECOND);
    agent.ended(Outcome::Signal(15));
    assert_eq!(agent.stored_tasks()[0].1.state, TaskState::Killed);
    assert_eq!(agent.kill(), [], "the task has ended already");
}

#[test]
fn task_killing_is_reported_once_to_frameworks_that_support_it() {
    let mut agent = Agent::registered();
    let framework = framework().with_capability(capability::TASK_KILLING_STATE);
    let launch = MasterMessageKind::Launch { framework: Box::new(framework), tasks: vec![task()] };
    agent.receive(launch);
    agent.kill();
    agent.kill();
    let pending: Vec<_> =
        agent.stored_tasks()[0].1.pending.iter().map(|u| u.status.state).collect();
    assert_eq!(pending, [TaskState::Starting, TaskState::Killing]);
    agent.executor_event(running(1));
    assert_eq!(agent.stored_tasks()[0].1.state, TaskState::Killing, "the state does not go back");
}

#[test]
fn the_kill_of_an_unknown_task_is_answered() {
    let status = sent(&Agent::registered().kill()).remove(0);
    assert_eq!(status.state, TaskState::Lost);
    assert_eq!(status.message.as_deref(), Some("unknown task"));
}
