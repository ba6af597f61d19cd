use super::simulation::Simulation;
use crate::core::{Command, Refusal};
use serde_json::json;

#[test]
fn an_upgrade_keeps_the_old_instances_until_the_new_ones_run() {
    let mut simulation = Simulation::with_agents(4);
    simulation.create_app("/web", 3).send_offers().run_all_tasks();
    simulation.put("/web", json!({ "cmd": "better" })).unwrap();
    simulation.send_offers();
    assert_eq!(simulation.task_count("/web"), 6, "three more instances may run during the upgrade");
    simulation.expect_running("/web", 3).run_all_tasks().send_offers().run_all_tasks();
    assert_eq!(simulation.task_count("/web"), 3);
    simulation.expect_running("/web", 3).expect_deployed().expect_launches(6);
}

#[test]
fn without_spare_capacity_old_instances_are_killed_first() {
    let strategy = json!({ "minimumHealthCapacity": 0.5, "maximumOverCapacity": 0 });
    let mut simulation = Simulation::with_agents(1);
    simulation
        .create(json!({ "id": "/web", "cmd": "a", "instances": 4, "upgradeStrategy": strategy }))
        .send_offers()
        .run_all_tasks();
    simulation.put("/web", json!({ "cmd": "b" })).unwrap();
    assert_eq!(simulation.task_count("/web"), 2);
    for _ in 0..3 {
        simulation.send_offers();
        assert!(simulation.task_count("/web") <= 4);
        simulation.run_all_tasks();
        assert!(simulation.running("/web") >= 2);
    }
    simulation.expect_running("/web", 4).expect_deployed().expect_launches(8);
}

/// Without that extra instance, the upgrade could neither kill an instance nor launch one, and
/// would never end.
#[test]
fn without_over_capacity_one_more_instance_may_run() {
    let strategy = json!({ "minimumHealthCapacity": 1, "maximumOverCapacity": 0 });
    let mut simulation = Simulation::with_agents(1);
    simulation
        .create(json!({ "id": "/web", "cmd": "a", "instances": 2, "upgradeStrategy": strategy }))
        .send_offers()
        .run_all_tasks();
    simulation.put("/web", json!({ "cmd": "b" })).unwrap();
    for _ in 0..3 {
        simulation.send_offers();
        assert!(simulation.task_count("/web") <= 3);
        simulation.run_all_tasks();
    }
    simulation.expect_running("/web", 2).expect_deployed();
}

#[test]
fn scaling_does_not_restart_remaining_instances() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 2).send_offers().run_all_tasks();
    simulation
        .scale("/web", 4)
        .send_offers()
        .run_all_tasks()
        .expect_running("/web", 4)
        .expect_launches(4);
    simulation.scale("/web", 1).expect_running("/web", 1).expect_deployed();
    assert_eq!(simulation.task_count("/web"), 1);
}

#[test]
fn the_youngest_instances_are_killed_first() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    let first = simulation.tasks_where(|_| true);
    simulation.scale("/web", 3).send_offers().run_all_tasks().scale("/web", 1);
    assert_eq!(simulation.tasks_where(|_| true), first);
}

#[test]
fn a_locked_app_changes_only_by_force() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 1);
    let refusal = simulation.put("/web", json!({ "instances": 2 })).unwrap_err();
    assert_eq!(refusal, Refusal::Locked(vec![simulation.last_deployment_id.clone()]));
    simulation.force_put("/web", json!({ "instances": 2 })).unwrap();
    simulation
        .expect_deploying()
        .send_offers()
        .run_all_tasks()
        .expect_running("/web", 2)
        .expect_deployed();
}

#[test]
fn a_cancelled_upgrade_keeps_the_old_instances() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 3).send_offers().run_all_tasks();
    let before = simulation.tasks_where(|_| true);
    simulation.put("/web", json!({ "cmd": "worse" })).unwrap();
    simulation.send_offers();
    let deployment = simulation.last_deployment_id.clone();
    simulation.command(Command::Cancel { deployment, force: false }).unwrap();
    simulation.expect_running("/web", 3).expect_deployed();
    assert_eq!(simulation.tasks_where(|_| true), before);
    assert_eq!(simulation.state().apps[&super::simulation::id("/web")].cmd.as_deref(), Some("run"));
}

#[test]
fn a_restart_replaces_every_instance() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 2).send_offers().run_all_tasks();
    let app = super::simulation::id("/web");
    simulation.command(Command::Restart { app, force: false }).unwrap();
    simulation
        .send_offers()
        .run_all_tasks()
        .expect_running("/web", 2)
        .expect_launches(4)
        .expect_deployed();
}
