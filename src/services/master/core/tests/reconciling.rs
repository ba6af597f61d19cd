use super::{Simulation, cpus, task_report};
use crate::core::AgentRecord;
use mesoform_mesos::scheduler::{CallBody, Reconcile, ReconcileTask};
use mesoform_mesos::{ContainerId, ContainerStatus, TaskState, TaskStatus};

#[test]
fn reconciliation_sends_the_known_states() {
    let mut simulation = Simulation::with_records(vec![AgentRecord::new("A-S9".into(), "h9")]);
    let (web, id) = simulation.add_framework("web");
    let (_, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    let tasks = simulation.accept(web, &offer, &[("t1", 1.0)]);
    simulation.report("h1", &agent, &id, &tasks[0].task_id, TaskState::Running);
    simulation.take_events(web);

    simulation.call(web, &id, CallBody::Reconcile(Reconcile::default()));
    let statuses = simulation.take_statuses(web);
    let [status] = statuses.as_slice() else { panic!("{statuses:?}") };
    assert_eq!((status.task_id.as_str(), status.state), ("t1", TaskState::Running));
    assert_eq!(status.uuid, None);

    let query = |task: &str, agent: Option<&str>| ReconcileTask {
        task_id: task.into(),
        agent_id: agent.map(Into::into),
    };
    let tasks = vec![
        query("t1", None),
        query("unknown-task", Some(agent.as_str())),
        query("unknown-task", Some("unknown-agent")),
        // No answer: the agent A-S9 may still register with these tasks.
        query("unknown-task", Some("A-S9")),
        query("unknown-task", None),
    ];
    simulation.call(web, &id, CallBody::Reconcile(Reconcile { tasks }));
    let states: Vec<_> = simulation.take_statuses(web).iter().map(|s| s.state).collect();
    assert_eq!(states, [TaskState::Running, TaskState::Gone, TaskState::Unknown]);
}

/// mesos-term fails if a task has two statuses with the same state, or no container.
#[test]
fn a_task_has_one_status_for_each_state_also_after_an_election() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let (_, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    let task = simulation.accept(web, &offer, &[("t1", 1.0)]).remove(0);
    let states = |simulation: &Simulation| -> Vec<String> {
        let state = simulation.core.state_json().parse();
        let statuses = state["frameworks"][0]["tasks"][0]["statuses"].as_array().unwrap().iter();
        statuses.map(|status| status["state"].as_str().unwrap().to_owned()).collect()
    };
    for state in [TaskState::Starting, TaskState::Starting, TaskState::Running, TaskState::Running]
    {
        simulation.report("h1", &agent, &id, &task.task_id, state);
    }
    simulation.call(web, &id, CallBody::Reconcile(Reconcile::default()));
    assert_eq!(states(&simulation), ["TASK_STARTING", "TASK_RUNNING"]);

    let mut next = Simulation::with_records(vec![AgentRecord::new(agent.clone(), "h1")]);
    let mut running = TaskStatus::new(task.task_id.clone(), TaskState::Running);
    let container_id = Some(ContainerId::new("c1"));
    running.container_status = Some(ContainerStatus { container_id, ..Default::default() });
    let mut report = task_report(&task, &id, TaskState::Running);
    report.statuses = vec![running];
    next.subscribe_agent(Some(&agent), "h1", cpus(4.0), vec![report]).unwrap();
    assert_eq!(states(&next), ["TASK_RUNNING"]);
    let state = next.core.state_json().parse();
    let container = &state["frameworks"][0]["tasks"][0]["statuses"][0]["container_status"];
    assert_eq!(container["container_id"]["value"], "c1");
}
