//! Deployments wait for readiness checks.

use super::simulation::{Simulation, id};
use serde_json::json;

fn with_app() -> Simulation {
    let mut simulation = Simulation::with_agents(2);
    simulation.create(json!({
        "id": "/web", "cmd": "v1", "instances": 2,
        "portDefinitions": [{ "port": 0, "name": "http-api" }],
        "readinessChecks": [{ "path": "/migrated" }, { "path": "/warm" }],
    }));
    simulation
}

#[test]
fn a_deployment_ends_when_all_tasks_have_passed_their_checks() {
    let mut simulation = with_app();
    simulation.send_offers().fail_health_checks("/web").run_all_tasks();
    simulation.wait(3600.0).expect_deploying().expect_running("/web", 2).expect_launches(2);
    let problem =
        simulation.core.view(simulation.now()).app_problem(&id("/web"), simulation.now().wall);
    assert!(problem.unwrap().cause.starts_with("the readiness check fails for 2 of 2 instances"));
    simulation.unhealthy.clear();
    simulation.wait(30.0).expect_deployed();
}

#[test]
fn an_update_keeps_the_old_tasks_until_new_ones_are_ready() {
    let mut simulation = with_app();
    simulation.send_offers().run_all_tasks().expect_deployed();
    simulation.all_unhealthy = true;
    simulation.put("/web", json!({ "cmd": "v2" })).unwrap();
    simulation.send_offers().run_all_tasks().wait(1.0).failover().wait(1.0);
    simulation.expect_deploying().expect_running("/web", 4);
    simulation.all_unhealthy = false;
    simulation.wait(0.5).expect_deployed().expect_running("/web", 2);
}

#[test]
fn a_ready_task_is_not_checked_again_by_the_next_leader() {
    let mut simulation = with_app();
    simulation.send_offers().run_all_tasks().fail_health_checks("/web").failover().wait(60.0);
    let view = simulation.core.view(simulation.now());
    assert!(view.readiness.is_empty());
    assert!(view.state.instances_of(&id("/web")).all(|it| !view.state.awaits_readiness(it)));
}
