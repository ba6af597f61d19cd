//! Instances of pods.

use super::simulation::{Simulation, id};
use crate::core::{Command, Definitions, OnConflict, Stage};
use crate::model::Pod;
use mesoform_mesos::TaskState;
use serde_json::json;

fn with_pod() -> Simulation {
    let container = |name| json!({ "name": name, "exec": { "command": { "shell": name } }, "resources": { "cpus": 0.1 } });
    let pod = json!({ "id": "/pod", "containers": (["init", "log", "web"].map(container)) });
    let apps = vec![Pod::read(&pod, "/").unwrap().0];
    let definitions = Definitions { apps, ..Definitions::default() };
    let mut simulation = Simulation::with_agents(1);
    simulation
        .command(Command::Deploy {
            definitions: definitions.into(),
            on_conflict: OnConflict::Refuse,
            stage: Stage::Apply,
        })
        .unwrap();
    simulation.send_offers();
    simulation
}

impl Simulation {
    fn set_container_state(&mut self, name: &str, state: TaskState) -> &mut Self {
        let instance = self.state().all_instances().remove(0);
        self.set_task_state(&instance.task_id_of(name), state)
    }
}

#[test]
fn a_pod_runs_when_all_unfinished_containers_run() {
    let mut simulation = with_pod();
    simulation.set_container_state("init", TaskState::Finished);
    simulation.set_container_state("web", TaskState::Running).expect_running("/pod", 0);
    simulation.failover().set_container_state("log", TaskState::Running);
    simulation.expect_running("/pod", 1).expect_deployed();
    let mut records = simulation
        .records
        .iter()
        .filter(|(key, _)| key.contains("pod") && !key.contains("outcomes"));
    assert!(records.all(|(_, record)| record.starts_with(r#"{"format":3,"#)));
    simulation.delete("/pod").expect_deployed();
    assert_eq!(simulation.task_count("/pod"), 0);
}

#[test]
fn a_failed_container_stops_the_others_before_the_instance_is_replaced() {
    let mut simulation = with_pod();
    simulation.slow_kills = true;
    simulation.run_all_tasks().set_container_state("web", TaskState::Failed);
    simulation.failover().wait(2.0).send_offers().expect_launches(1);
    assert_eq!(simulation.tasks_where(|task| task.state == TaskState::Killing).len(), 2);
    simulation.end_killed_tasks().wait(2.0).send_offers().expect_launches(2);
    let failure = simulation.state().failures[&id("/pod")].clone();
    assert_eq!(failure.state, TaskState::Failed);
    assert!(failure.task_id.ends_with(".web.1"), "{}", failure.task_id);
}
