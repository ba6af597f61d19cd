//! One instance on every agent, stable indexes, single instances, and even groups.

use super::simulation::{Simulation, id};
use crate::core::{Command, Refusal};
use mesoform_mesos::TaskState;
use serde_json::json;

fn with_label(label: &str, instances: u32) -> Simulation {
    let mut simulation = Simulation::with_agents(4);
    simulation.create(
        json!({ "id": "/app", "cmd": "v1", "instances": instances, "labels": { label: "true" } }),
    );
    simulation.list_agents().send_offers().run_all_tasks().expect_deployed();
    simulation
}

fn indexes(simulation: &Simulation) -> Vec<u32> {
    let mut indexes: Vec<u32> =
        simulation.state().instances_of(&id("/app")).filter_map(|it| it.index).collect();
    indexes.sort();
    indexes
}

/// Updates the app, and calls `check` whenever its tasks have changed.
fn update(simulation: &mut Simulation, check: impl Fn(&Simulation)) {
    simulation.slow_kills = true;
    simulation.put("/app", json!({ "cmd": "v2" })).unwrap();
    for _ in 0..5 {
        check(simulation.send_offers());
        check(simulation.failover().list_agents().end_killed_tasks().send_offers());
        check(simulation.run_all_tasks());
    }
    simulation.expect_deployed();
}

#[test]
fn instances_follow_the_matching_agents() {
    let mut simulation = Simulation::with_agents(4);
    simulation.agents[2].reachable = false;
    simulation.create(json!({
        "id": "/app", "cmd": "run", "constraints": [["rack", "IS", "r1"]], "labels": { "MESOFORM_EVERY_AGENT": "True" },
    }));
    simulation.expect_deploying().list_agents().send_offers().run_all_tasks().expect_deployed();
    assert_eq!(simulation.hosts("/app"), ["h1"]);
    simulation.agent_back(2).list_agents().send_offers().run_all_tasks();
    assert_eq!(simulation.hosts("/app"), ["h1", "h3"]);
    simulation.agents[0].attributes.clear();
    assert_eq!(simulation.list_agents().send_offers().hosts("/app"), ["h3"]);
    simulation.command(Command::Drain { host: "h3".into() }).unwrap();
    assert_eq!((simulation.send_offers().task_count("/app"), simulation.queued("/app")), (0, 0));
}

#[test]
fn an_incomplete_list_of_agents_stops_nothing() {
    let mut simulation = with_label("MESOFORM_EVERY_AGENT", 1);
    simulation.failover().input(crate::core::Input::Agents(Vec::new()));
    simulation.wait(60.0).send_offers().expect_running("/app", 4).expect_launches(4);
}

#[test]
fn an_app_on_every_agent_is_updated_one_agent_at_a_time_and_cannot_be_scaled() {
    let mut simulation = with_label("MESOFORM_EVERY_AGENT", 1);
    update(&mut simulation, |simulation| {
        assert!(simulation.hosts("/app").windows(2).all(|pair| pair[0] != pair[1]));
        assert!(simulation.running("/app") >= 3);
    });
    simulation.expect_launches(8).slow_kills = false;
    assert!(matches!(simulation.put("/app", json!({ "instances": 2 })), Err(Refusal::Invalid(_))));
    assert!(matches!(simulation.kill_and_scale("/app"), Err(Refusal::Invalid(_))));
    simulation.scale("/app", 0).expect_running("/app", 0).expect_deployed();
    simulation.scale("/app", 1).send_offers().run_all_tasks().expect_running("/app", 4);
}

#[test]
fn an_index_has_one_instance_through_failures_updates_and_scaling() {
    let mut simulation = with_label("MESOFORM_STABLE_INDEX", 4);
    let second = simulation
        .state()
        .instances_of(&id("/app"))
        .find(|it| it.index == Some(1))
        .unwrap()
        .task_id();
    simulation.set_task_state(&second, TaskState::Failed).wait(2.0).send_offers().run_all_tasks();
    assert_eq!(indexes(&simulation), [0, 1, 2, 3]);
    update(&mut simulation, |simulation| {
        assert!(indexes(simulation).windows(2).all(|pair| pair[0] != pair[1]));
        assert!(simulation.running("/app") >= 3);
    });
    simulation.scale("/app", 2).end_killed_tasks().expect_deployed().expect_launches(9);
    assert_eq!(indexes(&simulation), [0, 1]);
}

#[test]
fn a_running_app_gets_indexes_by_an_update() {
    let mut simulation = with_label("other", 3);
    simulation.put("/app", json!({ "labels": { "MESOFORM_STABLE_INDEX": "true" } })).unwrap();
    simulation.expect_running("/app", 3).send_offers().run_all_tasks().expect_deployed();
    assert_eq!(indexes(&simulation), [0, 1, 2]);
}

#[test]
fn a_single_instance_app_never_has_two_tasks() {
    let mut simulation = with_label("MARATHON_SINGLE_INSTANCE_APP", 1);
    assert!(matches!(simulation.put("/app", json!({ "instances": 2 })), Err(Refusal::Invalid(_))));
    update(&mut simulation, |simulation| assert!(simulation.task_count("/app") <= 1));
    simulation.expect_launches(2);
}

#[test]
fn a_scale_down_keeps_groups_even() {
    let mut simulation = Simulation::with_agents(2);
    simulation.agents[1].reachable = false;
    simulation.create(json!({ "id": "/app", "cmd": "run", "instances": 3, "constraints": [["rack", "GROUP_BY"]] }));
    simulation.send_offers().run_all_tasks().wait(10.0).agent_back(1);
    simulation.scale("/app", 6).send_offers().run_all_tasks().scale("/app", 2);
    assert_eq!(simulation.hosts("/app"), ["h1", "h2"]);
}

#[test]
fn the_last_failure_outlasts_its_leader_and_is_no_success() {
    let mut simulation = with_label("other", 2);
    let tasks = simulation.tasks_where(|_| true);
    simulation
        .set_task_state(&tasks[0], TaskState::Failed)
        .set_task_state(&tasks[1], TaskState::Finished);
    assert_eq!(simulation.failover().state().failures[&id("/app")].task_id, tasks[0]);
    assert!(simulation.delete("/app").failover().state().failures.is_empty());
}
