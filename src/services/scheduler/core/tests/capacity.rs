//! Instances count towards the capacity of their app until they have ended.

use super::simulation::{Simulation, id};
use crate::core::Command;
use mesoform_mesos::TaskState;
use serde_json::{Value, json};

/// A running app without over-capacity, whose tasks end slowly.
fn running_app(instances: u32, minimum_health: f64) -> Simulation {
    let strategy = json!({ "minimumHealthCapacity": minimum_health, "maximumOverCapacity": 0 });
    running(json!({ "id": "/db", "cmd": "a", "instances": instances, "upgradeStrategy": strategy }))
}

fn running(app: Value) -> Simulation {
    let mut simulation = Simulation::with_agents(2);
    simulation.create(app).send_offers().run_all_tasks().expect_deployed();
    simulation.slow_kills = true;
    simulation
}

fn update(simulation: &mut Simulation, cmd: &str) {
    simulation.force_put("/db", json!({ "cmd": cmd })).unwrap();
}

fn restart(simulation: &mut Simulation) {
    simulation.command(Command::Restart { app: id("/db"), force: false }).unwrap();
}

#[test]
fn a_single_instance_ends_before_the_next_one_starts() {
    type Change = fn(&mut Simulation);
    let changes: [(&str, Change); 7] = [
        ("update", |simulation| update(simulation, "b")),
        ("restart", restart),
        ("forced update", |simulation| {
            update(simulation, "b");
            update(simulation, "c");
        }),
        ("rollback", |simulation| {
            update(simulation, "b");
            let deployment = simulation.last_deployment_id.clone();
            simulation.command(Command::Cancel { deployment, force: false }).unwrap();
        }),
        ("kill", |simulation| {
            simulation.kill("/db").unwrap();
        }),
        ("scale to 0 and back", |simulation| {
            simulation.scale("/db", 0).scale("/db", 1);
        }),
        ("delete and create", |simulation| {
            let strategy = json!({ "minimumHealthCapacity": 0, "maximumOverCapacity": 0 });
            let app = json!({ "cmd": "a", "upgradeStrategy": strategy });
            simulation.delete("/db").force_put("/db", app).unwrap();
        }),
    ];
    for (name, change) in changes {
        let mut simulation = running_app(1, 0.0);
        change(&mut simulation);
        simulation.send_offers().wait(30.0).failover().send_offers();
        assert_eq!(simulation.launched, 1, "{name}");
        simulation.end_killed_tasks().send_offers().run_all_tasks();
        simulation.expect_launches(2).expect_running("/db", 1).expect_deployed();
    }
}

#[test]
fn a_rolling_restart_stays_within_the_capacity_to_its_end() {
    let mut simulation = running_app(4, 0.75);
    restart(&mut simulation);
    for replaced in 0..4 {
        simulation.send_offers().expect_launches(4 + replaced).expect_running("/db", 3);
        simulation.end_killed_tasks().send_offers().run_all_tasks();
    }
    simulation.expect_launches(8).expect_running("/db", 4).expect_deployed();
}

#[test]
fn a_scale_down_does_not_delay_the_replacement_of_a_failed_instance() {
    let mut simulation = running_app(4, 0.0);
    simulation.scale("/db", 1);
    let remaining = simulation.tasks_where(|task| task.state == TaskState::Running).remove(0);
    simulation.set_task_state(&remaining, TaskState::Failed).wait(5.0).send_offers();
    simulation.run_all_tasks().expect_running("/db", 1);
}

#[test]
fn constraints_count_an_instance_until_it_has_ended() {
    let constraints = json!([["hostname", "UNIQUE"]]);
    let mut simulation =
        running(json!({ "id": "/db", "cmd": "a", "instances": 2, "constraints": constraints }));
    simulation.scale("/db", 1).scale("/db", 2).send_offers().expect_launches(2);
    simulation.end_killed_tasks().send_offers().run_all_tasks().expect_deployed();
    assert_eq!(simulation.hosts("/db"), ["h1", "h2"]);
}
