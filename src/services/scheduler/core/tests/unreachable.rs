use super::simulation::Simulation;
use crate::core::{Core, Input, State, StatusUpdate};
use mesoform_mesos::{TaskState, reason};
use serde_json::{Value, json};

/// An app with one instance, whose agent is unreachable.
fn with_unreachable_instance(strategy: Value) -> Simulation {
    let mut simulation = Simulation::with_agents(3);
    let app = json!({
        "id": "/web", "cmd": "run", "cpus": 1, "instances": 1, "unreachableStrategy": strategy,
    });
    simulation.create(app).send_offers().run_all_tasks().expect_deployed();
    let host = simulation.hosts("/web")[0].trim_start_matches('h').parse::<usize>().unwrap();
    simulation.agent_lost(host - 1);
    simulation
}

fn reconnect_all_agents(simulation: &mut Simulation) {
    for agent in 0..3 {
        simulation.agent_back(agent);
    }
}

fn status(task_id: &str, state: TaskState, reason: &str) -> Input {
    Input::Update(StatusUpdate {
        task_id: task_id.to_owned(),
        agent_id: Some("A0".to_owned()),
        state,
        uuid: None,
        message: String::new(),
        reason: Some(reason.to_owned()),
        healthy: None,
        addresses: Vec::new(),
    })
}

#[test]
fn an_instance_whose_agent_does_not_answer_is_shown_as_unreachable() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    let task_id = simulation.tasks.keys().next().unwrap().clone();
    let mut report = |reason: &str| {
        simulation.input(status(&task_id, TaskState::Running, reason));
        let view = simulation.core.view(simulation.now());
        let instance = view.state.all_instances().remove(0);
        (view.state_of(&instance), simulation.launched)
    };
    assert_eq!(report(reason::AGENT_DISCONNECTED), (TaskState::Unreachable, 1));
    assert_eq!(report(reason::AGENT_REREGISTERED), (TaskState::Running, 1));
}

#[test]
fn an_unreachable_instance_is_replaced_after_some_time() {
    let mut simulation = with_unreachable_instance(
        json!({ "inactiveAfterSeconds": 60, "expungeAfterSeconds": 600 }),
    );
    simulation.wait(59.0).send_offers().expect_launches(1).expect_running("/web", 0);
    simulation.wait(2.0).send_offers().run_all_tasks().expect_launches(2).expect_running("/web", 1);
    assert_eq!(simulation.state().all_instances().len(), 2, "the agent may reconnect");
    simulation.wait(560.0);
    assert_eq!(simulation.state().all_instances().len(), 1);
}

#[test]
fn an_instance_that_returns_in_time_stays() {
    let mut simulation = with_unreachable_instance(
        json!({ "inactiveAfterSeconds": 60, "expungeAfterSeconds": 600 }),
    );
    reconnect_all_agents(&mut simulation);
    simulation.wait(700.0).send_offers().expect_launches(1).expect_running("/web", 1);
}

#[test]
fn the_excess_instance_is_killed_if_a_replaced_instance_returns() {
    let mut simulation = with_unreachable_instance(
        json!({ "inactiveAfterSeconds": 60, "expungeAfterSeconds": 600 }),
    );
    simulation.wait(61.0).send_offers().run_all_tasks();
    reconnect_all_agents(&mut simulation);
    simulation.expect_running("/web", 1).expect_launches(2);
    assert_eq!(simulation.task_count("/web"), 1);
}

#[test]
fn with_a_disabled_strategy_the_instance_is_never_replaced() {
    let mut simulation = with_unreachable_instance(json!("disabled"));
    simulation.wait(100_000.0).send_offers().expect_launches(1);
    simulation.failover().wait(100_000.0).send_offers().expect_launches(1);
}

#[test]
fn a_new_leader_resumes_the_unreachable_timeout() {
    let mut simulation = with_unreachable_instance(
        json!({ "inactiveAfterSeconds": 60, "expungeAfterSeconds": 600 }),
    );
    simulation.wait(50.0).failover().wait(5.0).send_offers().expect_launches(1);
    simulation.wait(6.0).send_offers().expect_launches(2);
}

#[test]
fn an_instance_that_returned_while_the_scheduler_was_disconnected_stays() {
    let mut simulation = with_unreachable_instance(
        json!({ "inactiveAfterSeconds": 60, "expungeAfterSeconds": 600 }),
    );
    simulation.disconnect().wait(700.0);
    simulation.agents.iter_mut().for_each(|agent| agent.reachable = true);
    simulation.connect().send_offers().expect_launches(1).expect_running("/web", 1);
}

/// After an election, the timeouts may expire before the master knows whether the agent returns, since the master's
/// reregistration timeout is configurable.
#[test]
fn a_new_leader_waits_until_the_master_reports_an_agent_as_unreachable() {
    let mut simulation = with_unreachable_instance(
        json!({ "inactiveAfterSeconds": 60, "expungeAfterSeconds": 600 }),
    );
    let now = simulation.advance(700.0);
    let records = simulation.records.iter().map(|(k, v)| (k.as_str(), v.as_bytes()));
    let mut core = Core::new(State::load(records).unwrap(), 8, now);
    let (framework_id, master) = ("F1".to_owned(), "h1:5050".to_owned());
    core.handle(Input::Connected { framework_id, master }, now);
    let now = simulation.advance(3600.0);
    assert!(core.handle(Input::Wake, now).ops.is_empty());
    let task_id = simulation.tasks.keys().next().unwrap();
    let report = status(task_id, TaskState::Unreachable, reason::RECONCILIATION);
    assert_eq!(core.view(now).queue().count(), 0);
    core.handle(report, now);
    assert_eq!(core.view(now).queue().count(), 1, "the instance is replaced");
}
