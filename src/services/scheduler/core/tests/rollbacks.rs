//! Deployments with a deadline.

use super::simulation::{Simulation, id};
use mesoform_mesos::TaskState;
use serde_json::{Value, json};

fn version(command: &str) -> Value {
    json!({ "id": "/web", "cmd": command, "instances": 2, "labels": { "MESOFORM_DEADLINE_SECONDS": "100" } })
}

fn with_good_version() -> Simulation {
    let mut simulation = Simulation::with_agents(2);
    simulation.create(version("good")).send_offers().run_all_tasks().expect_deployed();
    simulation
}

fn command(simulation: &Simulation) -> Option<String> {
    simulation.state().apps.get(&id("/web"))?.cmd.clone()
}

fn reasons(simulation: &Simulation) -> Vec<String> {
    simulation.state().rollbacks.values().map(|it| it.reason.clone()).collect()
}

#[test]
fn a_late_update_is_rolled_back_and_spares_the_old_tasks() {
    let mut simulation = with_good_version();
    let old_tasks = simulation.tasks_where(|_| true);
    simulation.put("/web", version("bad")).unwrap();
    for task in simulation.send_offers().tasks_where(|task| task.state == TaskState::Staging) {
        simulation.set_task_state(&task, TaskState::Failed);
    }
    simulation.wait(99.0).send_offers().expect_deploying().wait(2.0).expect_deployed().failover();
    assert_eq!(
        (command(&simulation).unwrap().as_str(), simulation.tasks_where(|_| true)),
        ("good", old_tasks)
    );
    let [reason] = &reasons(&simulation)[..] else { panic!() };
    assert!(reason.starts_with("/web was not ready within 100 s: a task on h"), "{reason}");
}

#[test]
fn a_finished_deployment_stays() {
    let mut simulation = with_good_version();
    simulation.put("/web", version("better")).unwrap();
    simulation.wait(94.0).send_offers().run_all_tasks().kill("/web").unwrap();
    simulation.wait(1000.0);
    assert_eq!((command(&simulation).unwrap().as_str(), reasons(&simulation).len()), ("better", 0));
}

#[test]
fn a_new_leader_keeps_the_deadline_but_first_learns_the_state() {
    for (failover_at, left) in [(10.0, 90.0), (95.0, 60.0)] {
        let mut simulation = with_good_version();
        simulation.put("/web", version("bad")).unwrap();
        simulation.wait(failover_at).failover().wait(left - 1.0).expect_deploying();
        simulation.wait(2.0).expect_deployed();
    }
}

#[test]
fn a_failed_correction_returns_to_the_last_good_version() {
    let mut simulation = with_good_version();
    simulation.put("/web", version("bad")).unwrap();
    simulation.wait(50.0).force_put("/web", version("worse")).unwrap();
    simulation.wait(101.0).expect_deployed();
    assert_eq!(command(&simulation).unwrap(), "good");
}

#[test]
fn a_rollback_is_not_rolled_back() {
    let mut simulation = with_good_version();
    simulation.put("/web", version("bad")).unwrap();
    simulation.kill("/web").unwrap();
    simulation.wait(500.0).failover().wait(500.0).expect_deploying();
    assert_eq!((command(&simulation).unwrap().as_str(), reasons(&simulation).len()), ("good", 1));
}

#[test]
fn a_new_app_that_is_late_is_removed() {
    let mut simulation = Simulation::with_agents(0);
    simulation.create(version("bad")).wait(101.0).expect_deployed();
    assert_eq!((command(&simulation), reasons(&simulation).len()), (None, 1));
}
