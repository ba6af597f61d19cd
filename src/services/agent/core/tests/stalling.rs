//! Launches that make no progress.

use super::*;
use crate::core::launch_timer::LAUNCH_TIMEOUT;

fn starting_agent() -> Agent {
    let mut agent = Agent::registered();
    agent.launch();
    agent.acknowledge_all();
    agent
}

fn kill() -> Effect {
    Effect::Kill { key: key(), grace: 3 * SECOND }
}

#[test]
fn a_stalled_launch_is_killed_and_fails_only_when_its_end_is_confirmed() {
    let mut agent = starting_agent();
    for _ in 0..10 {
        assert_eq!(agent.advance(LAUNCH_TIMEOUT - SECOND), []);
        agent.executor_event(ExecutorEvent::Preparing("pulling nginx".into()));
        agent.acknowledge_all();
    }
    assert_eq!(agent.advance(LAUNCH_TIMEOUT), [kill()]);
    assert_eq!(agent.advance(LAUNCH_TIMEOUT), [kill()], "the kill is repeated");
    let status = sent(&agent.ended(Outcome::NotStarted)).remove(0);
    assert_eq!(status.state, TaskState::Failed);
    assert_eq!(
        status.message.unwrap(),
        "the launch made no progress for 120 s after \"pulling nginx\""
    );
}

#[test]
fn a_running_task_has_no_time_limit() {
    let mut agent = starting_agent();
    agent.executor_event(running(7));
    agent.acknowledge_all();
    assert_eq!(agent.core.wake_at(), None);
}

#[test]
fn a_launch_times_out_after_a_restart_and_without_a_master() {
    let mut agent = Agent::with_tasks(starting_agent().stored_tasks(), "boot");
    agent.core.handle(Input::Recovered, agent.now);
    assert_eq!(agent.core.wake_at(), Some(agent.now.monotonic + LAUNCH_TIMEOUT));
    assert_eq!(agent.advance(LAUNCH_TIMEOUT), [kill()]);
}

#[test]
fn a_restart_of_the_agent_does_not_extend_the_max_completion_time() {
    let (mut agent, mut task) = (Agent::registered(), task());
    task.extra.insert(
        "max_completion_time".into(),
        serde_json::json!({"nanoseconds": 5_000_000_000_u64}),
    );
    agent.launch_task(task);
    agent.executor_event(running(7));
    agent.acknowledge_all();

    let mut agent = Agent::with_tasks(agent.stored_tasks(), "boot");
    agent.now.unix_seconds += 3.0;
    agent.register();
    agent.executor_event(running(7));
    assert_eq!(agent.advance(SECOND), []);
    assert!(agent.advance(SECOND).contains(&Effect::Kill { key: key(), grace: Duration::ZERO }));
    let status = sent(&agent.ended(Outcome::Signal(9))).remove(0);
    assert_eq!(status.state, TaskState::Failed);
    assert_eq!(status.reason.unwrap(), "REASON_MAX_COMPLETION_TIME_REACHED");
}
