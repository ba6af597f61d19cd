use super::{Simulation, cpus, task_report};
use crate::core::StreamId;
use mesoform_mesos::agent_protocol::MasterMessageKind;
use mesoform_mesos::scheduler::{Accept, CallBody};
use mesoform_mesos::{
    AgentId, CommandInfo, ExecutorInfo, Offer, Operation, TaskInfo, TaskState, agent_capability,
};
use serde_json::json;

/// An executor with one core.
fn executor() -> ExecutorInfo {
    let executor =
        json!({ "type": "DEFAULT", "executor_id": { "value": "e" }, "resources": cpus(1.0) });
    serde_json::from_value(executor).unwrap()
}

fn task(id: &str, agent: &AgentId, cores: f64) -> TaskInfo {
    TaskInfo::command(id, agent.clone(), CommandInfo::shell("run"), cpus(cores))
}

/// Launches the tasks `a` and `b` on an agent with 4 cores. Returns the streams of the agent and the framework.
fn launch(simulation: &mut Simulation, cores: f64) -> (StreamId, StreamId, Offer) {
    let (agent, agent_id) = simulation.add_agent("h1", 4.0);
    let (framework, id) = simulation.add_framework("web");
    simulation.await_offers();
    let offer = simulation.take_offers(framework).remove(0);
    let tasks = vec![task("a", &agent_id, cores), task("b", &agent_id, cores)];
    let (offer_ids, operations) =
        (vec![offer.id.clone()], vec![Operation::launch_group(executor(), tasks)]);
    simulation.call(
        framework,
        &id,
        CallBody::Accept(Accept { offer_ids, operations, filters: None }),
    );
    (agent, framework, offer)
}

fn with_groups() -> Simulation {
    let mut simulation = Simulation::new();
    simulation.agent_capabilities.push(agent_capability::TASK_GROUPS.to_owned());
    simulation
}

#[test]
fn the_executor_keeps_its_resources_until_its_last_task_has_ended() {
    let mut simulation = with_groups();
    let (agent, _, Offer { agent_id, framework_id, .. }) = launch(&mut simulation, 1.0);
    let messages = simulation.take_messages(agent);
    let [MasterMessageKind::Launch { tasks, .. }] = &messages[..] else { panic!("{messages:?}") };
    let used = |simulation: &Simulation| simulation.core.agents[&agent_id].used.scalar("cpus");
    assert_eq!(used(&simulation), 3.0);

    let report = |task: &TaskInfo| task_report(task, &framework_id, TaskState::Running);
    simulation.close_stream(agent);
    let reports = tasks.iter().map(report).collect();
    simulation.subscribe_agent(Some(&agent_id), "h1", cpus(4.0), reports).unwrap();
    assert_eq!(used(&simulation), 3.0);
    for (task, left) in tasks.iter().zip([2.0, 0.0]) {
        simulation.report("h1", &agent_id, &framework_id, &task.task_id, TaskState::Finished);
        assert_eq!(used(&simulation), left);
    }
    simulation.check_invariants();
}

#[test]
fn a_group_is_launched_whole_or_not_at_all() {
    for (mut simulation, cores, cause) in [
        (with_groups(), 2.0, "Task 'b' is invalid: Task uses more resources"),
        (Simulation::new(), 1.0, "the agent h1 is too old for pods"),
    ] {
        let (agent, framework, _) = launch(&mut simulation, cores);
        let statuses = simulation.take_statuses(framework);
        assert_eq!(statuses.iter().map(|it| it.state).collect::<Vec<_>>(), [TaskState::Error; 2]);
        assert!(statuses[0].message.as_ref().unwrap().starts_with(cause), "{statuses:?}");
        assert_eq!(simulation.take_messages(agent), []);
        simulation.check_invariants();
    }
}
