use super::simulation::{Simulation, id};
use crate::core::{Change, Command, Input, RequestSource};
use crate::model::AppUpdate;
use mesoform_mesos::TaskState;
use serde_json::json;

#[test]
fn an_app_is_launched_when_offers_come() {
    Simulation::with_agents(3)
        .create_app("/web", 3)
        .expect_deploying()
        .expect_launches(0)
        .send_offers()
        .expect_launches(3)
        .run_all_tasks()
        .expect_running("/web", 3)
        .expect_deployed();
}

#[test]
fn instances_are_spread_over_hosts() {
    let mut simulation = Simulation::with_agents(3);
    simulation.create_app("/web", 3).send_offers();
    assert_eq!(simulation.hosts("/web"), ["h1", "h2", "h3"]);
}

#[test]
fn several_instances_fit_one_offer() {
    Simulation::with_agents(1).create_app("/web", 4).send_offers().expect_launches(4);
}

/// The master sends all tasks of one offer to the agent in one message, whose size is limited.
#[test]
fn tasks_with_large_environments_are_spread_over_several_offers() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create(json!({
        "id": "/web", "cmd": "run", "cpus": 0.05, "instances": 40, "ports": [],
        "env": { "LARGE": "x".repeat(100 << 10) },
    }));
    simulation.calls.clear();
    simulation.send_offers();
    assert!((1..40).contains(&simulation.launched), "{}", simulation.launched);
    assert_eq!(simulation.calls, ["REVIVE"]);
    simulation.send_offers().expect_launches(40);
}

#[test]
fn an_app_that_does_not_fit_waits() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 6).send_offers().expect_launches(4);
    assert_eq!(simulation.queued("/web"), 2);
}

#[test]
fn offers_are_suppressed_until_an_app_needs_them() {
    let mut simulation = Simulation::with_agents(1);
    assert_eq!(simulation.calls, ["SUPPRESS"]);
    simulation.create_app("/web", 1);
    assert_eq!(simulation.calls, ["SUPPRESS", "REVIVE"]);
    simulation.send_offers();
    assert_eq!(simulation.calls, ["SUPPRESS", "REVIVE", "SUPPRESS"]);
}

#[test]
fn unused_offers_are_declined() {
    let mut simulation = Simulation::with_agents(2);
    let offers = simulation.make_offers();
    simulation.input(Input::Offers(offers));
    assert_eq!(simulation.calls, ["SUPPRESS", "DECLINE"]);
}

#[test]
fn a_new_leader_continues_the_deployment() {
    Simulation::with_agents(2)
        .create_app("/web", 2)
        .send_offers()
        .run_all_tasks()
        .failover()
        .expect_running("/web", 2)
        .send_offers()
        .expect_launches(2);
}

#[test]
fn a_launch_that_was_recorded_but_never_sent_is_replaced() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 2);
    let offers = simulation.make_offers();
    simulation.crash_after_commit(Input::Offers(offers)).expect_launches(0);
    assert_eq!(simulation.queued("/web"), 2, "the master does not know these tasks");
    simulation
        .send_offers()
        .run_all_tasks()
        .expect_launches(2)
        .expect_running("/web", 2)
        .expect_deployed();
}

#[test]
fn an_uncommitted_change_has_no_effect() {
    let mut simulation = Simulation::with_agents(2);
    let update = AppUpdate::read(&json!({ "cmd": "run" })).unwrap();
    let command =
        Command::Create { change: Box::new(Change { app: id("/web"), update }), force: false };
    let command = Input::Command { id: 9, command, source: RequestSource::default() };
    simulation.crash_before_commit(command).send_offers().expect_launches(0);
    assert!(simulation.state().apps.is_empty());
}

#[test]
fn every_status_is_acknowledged() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    assert_eq!(simulation.acknowledged, 1);
    let task = simulation.tasks_where(|_| true).remove(0);
    simulation.set_task_state(&task, TaskState::Failed);
    assert_eq!(simulation.acknowledged, 2);
}

#[test]
fn task_ids_are_those_of_marathon() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create(json!({ "id": "/shop/web", "cmd": "run" })).send_offers();
    let task = simulation.tasks_where(|_| true).remove(0);
    assert!(task.starts_with("shop_web.instance-") && task.ends_with("._app.1"), "{task}");
}
