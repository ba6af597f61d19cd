use super::simulation::{Simulation, id, update};
use crate::core::{Change, Command, CommandResult, KillScope, Refusal};
use serde_json::json;

#[test]
fn creating_an_existing_app_is_refused() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 1);
    let change = Box::new(Change { app: id("/web"), update: update(&json!({ "cmd": "x" })) });
    let refusal = simulation.command(Command::Create { change, force: true }).unwrap_err();
    assert_eq!(refusal.to_string(), "An app with id [/web] already exists.");
}

#[test]
fn an_app_cannot_be_nested_in_an_app() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/shop/web", 1);
    for path in ["/shop", "/shop/web/a/b"] {
        let refusal = simulation.force_put(path, json!({ "cmd": "x" })).unwrap_err();
        assert!(matches!(refusal, Refusal::Invalid(_)), "{path}");
    }
    simulation.create_app("/shop/web2", 1);
}

#[test]
fn deleting_kills_all_tasks_and_removes_the_versions() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 3).send_offers().run_all_tasks().delete("/web").expect_deployed();
    assert_eq!(simulation.task_count("/web"), 0);
    let remaining: Vec<&String> = simulation.records.keys().collect();
    assert_eq!(remaining, ["/mesoform/scheduler/framework"]);
}

#[test]
fn a_deleted_app_is_locked_until_its_instances_are_gone() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    simulation.agents[0].reachable = false;
    simulation.delete("/web");
    let refusal = simulation.put("/web", json!({ "cmd": "x" })).unwrap_err();
    assert!(matches!(refusal, Refusal::Locked(_)));
}

#[test]
fn the_error_names_an_unknown_app() {
    let refusal = Simulation::with_agents(1).kill("/nope").unwrap_err();
    assert_eq!(refusal.to_string(), "App '/nope' does not exist");
}

#[test]
fn killed_tasks_are_replaced() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 2).send_offers().run_all_tasks();
    let Ok(CommandResult::Killing(killed)) = simulation.kill("/web") else { panic!() };
    assert_eq!(killed.len(), 2);
    simulation.send_offers().run_all_tasks().expect_running("/web", 2).expect_launches(4);
}

#[test]
fn killing_with_scale_reduces_the_instances() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 2).send_offers().run_all_tasks();
    simulation.kill_and_scale("/web").unwrap();
    simulation.expect_deployed().send_offers().expect_launches(2);
    assert_eq!(simulation.state().apps[&id("/web")].instances, 0);
}

#[test]
fn a_task_that_is_named_twice_reduces_the_instances_once() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 3).send_offers().run_all_tasks();
    let task = simulation.tasks_where(|_| true).remove(0);
    let scope = KillScope::Tasks(vec![task.clone(), task]);
    simulation.command(Command::Kill { scope, scale: true, force: false }).unwrap();
    assert_eq!(simulation.state().apps[&id("/web")].instances, 2);
    simulation.expect_running("/web", 2).expect_deployed();
}

#[test]
fn a_change_that_changes_nothing_makes_no_deployment() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    let before = simulation.records.clone();
    simulation.put("/web", json!({ "cmd": "run", "instances": 1 })).unwrap();
    assert_eq!(simulation.records, before);
}

#[test]
fn an_app_can_return_to_an_older_version() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    let first = simulation.state().apps[&id("/web")].version;
    simulation.put("/web", json!({ "cmd": "b" })).unwrap();
    simulation.send_offers().run_all_tasks();
    simulation.put("/web", json!({ "version": first })).unwrap();
    let app = simulation.state().apps[&id("/web")].clone();
    assert_eq!(app.cmd.as_deref(), Some("run"));
    assert!(app.version > first);
    assert_eq!(simulation.state().versions[&id("/web")].len(), 3);
}

#[test]
fn service_ports_are_unique_and_stable() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/a", 1).create_app("/b", 1);
    let port = |simulation: &Simulation, app: &str| {
        simulation.state().apps[&id(app)].port_definitions[0].port
    };
    assert_eq!((port(&simulation, "/a"), port(&simulation, "/b")), (10000, 10001));
    simulation.force_put("/b", json!({ "ports": [0, 0] })).unwrap();
    assert_eq!(port(&simulation, "/b"), 10001);
}

#[test]
fn a_list_of_apps_changes_together_or_not_at_all() {
    let mut simulation = Simulation::with_agents(1);
    let change = |app: &str, value| Change { app: id(app), update: update(&value) };
    let changes = vec![change("/a", json!({ "cmd": "x" })), change("/b", json!({}))];
    let command = Command::Update { changes, partial: true, may_create: true, force: false };
    assert!(matches!(simulation.command(command), Err(Refusal::Invalid(_))));
    assert!(simulation.state().apps.is_empty());
    assert_eq!(simulation.records.len(), 1, "only the framework has a record");
}
