use super::*;
use mesoform_mesos::reason;

#[test]
fn the_next_update_waits_for_the_acknowledgement_of_the_previous_one() {
    let mut agent = Agent::registered();
    let starting = sent(&agent.launch()).remove(0);
    assert_eq!(states(&agent.executor_event(running(7))), []);
    assert_eq!(states(&agent.ended(Outcome::Code(0))), []);
    let running = sent(&agent.acknowledge(&starting)).remove(0);
    assert_eq!(running.state, TaskState::Running);
    assert_eq!(running.container_status.as_ref().unwrap().executor_pid, Some(7));
    assert_eq!(states(&agent.acknowledge(&starting)), [], "an old acknowledgement is ignored");
    let finished = sent(&agent.acknowledge(&running)).remove(0);
    assert_eq!(finished.state, TaskState::Finished);
    assert_eq!(finished.message.as_deref(), Some("exited with status 0"));
    assert_eq!(agent.core.task_reports().len(), 1);
    assert_eq!(states(&agent.acknowledge(&finished)), []);
    assert_eq!(
        agent.core.task_reports().len(),
        0,
        "the task has ended, and its updates are acknowledged"
    );
}

#[test]
fn a_task_that_ended_before_its_start_was_reported_is_first_reported_as_running() {
    let mut agent = Agent::registered();
    agent.launch();
    agent.ended(Outcome::Code(0));
    let pending: Vec<_> =
        agent.stored_tasks()[0].1.pending.iter().map(|u| u.status.state).collect();
    assert_eq!(pending, [TaskState::Starting, TaskState::Running, TaskState::Finished]);
}

#[test]
fn updates_are_resent_with_growing_delays() {
    let mut agent = Agent::registered();
    agent.launch();
    assert_eq!(agent.core.wake_at(), Some(11 * SECOND));
    assert_eq!(states(&agent.advance(9 * SECOND)).len(), 0);
    assert_eq!(states(&agent.advance(SECOND)).len(), 1);
    assert_eq!(states(&agent.advance(19 * SECOND)).len(), 0);
    assert_eq!(states(&agent.advance(SECOND)).len(), 1);
    for _ in 0..20 {
        assert_eq!(states(&agent.advance(600 * SECOND)).len(), 1);
    }
}

#[test]
fn updates_wait_for_the_next_master() {
    let mut agent = Agent::registered();
    agent.launch();
    agent.executor_event(running(7));
    agent.core.handle(Input::Disconnected, agent.now);
    assert_eq!(agent.core.wake_at(), None);
    assert_eq!(agent.advance(600 * SECOND), []);
    assert_eq!(agent.core.task_reports()[0].pending.len(), 2);
    assert_eq!(states(&agent.register()), [TaskState::Starting]);
}

#[test]
fn progress_is_reported_while_no_other_update_waits() {
    let mut agent = Agent::registered();
    agent.launch();
    let pulling = || ExecutorEvent::Preparing("pulling nginx".into());
    assert_eq!(
        agent.executor_event(pulling()),
        [],
        "the first update waits for its acknowledgement"
    );
    agent.acknowledge_all();
    let status = sent(&agent.executor_event(pulling())).remove(0);
    assert_eq!(
        (status.state, status.message.as_deref()),
        (TaskState::Starting, Some("pulling nginx"))
    );
    agent.acknowledge_all();
    agent.executor_event(running(1));
    assert_eq!(agent.executor_event(pulling()), [], "the task runs already");
}

#[test]
fn a_change_of_health_is_reported_once() {
    let mut agent = Agent::registered();
    agent.launch();
    agent.acknowledge_all();
    agent.executor_event(running(1));
    agent.acknowledge_all();
    let health = |healthy| {
        let health_message = Some("status 503".to_owned());
        let addresses = vec!["172.17.0.2".parse().unwrap()];
        ExecutorEvent::Running(Running {
            pid: 1,
            addresses,
            healthy: Some(healthy),
            health_message,
            ..Running::default()
        })
    };
    let status = sent(&agent.executor_event(health(false))).remove(0);
    assert_eq!((status.state, status.healthy), (TaskState::Running, Some(false)));
    assert_eq!(status.reason.as_deref(), Some(reason::TASK_HEALTH_CHECK_STATUS_UPDATED));
    let network = status.container_status.unwrap().network_infos.remove(0);
    assert_eq!(network.ip_addresses[0].ip_address.as_deref(), Some("172.17.0.2"));
    agent.acknowledge_all();
    assert_eq!(agent.executor_event(health(false)), [], "unchanged health is not reported again");
    assert_eq!(sent(&agent.executor_event(health(true)))[0].healthy, Some(true));
}
