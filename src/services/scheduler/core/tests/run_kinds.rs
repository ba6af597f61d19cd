//! Instances of pods and runs of jobs.

use super::simulation::{Simulation, id};
use crate::core::{Command, Definitions, Input, Output};
use crate::model::{AppDefinition, AppId, Pod, RunKind};
use mesoform_mesos::TaskState;
use serde_json::json;
use std::sync::Arc;

fn with_pod() -> Simulation {
    let pod = json!({ "containers": [{ "name": "init" }, { "name": "log" }, { "name": "web" }] });
    let pod: Pod = serde_json::from_value(pod).unwrap();
    let kind = RunKind::Pod(Arc::new(pod));
    let apps = vec![AppDefinition { kind, ..AppDefinition::with_defaults(id("/pod")) }];
    let definitions = Definitions { apps, groups: Vec::new() };
    let mut simulation = Simulation::with_agents(1);
    simulation.command(Command::Deploy { definitions, force: false, dry_run: false }).unwrap();
    simulation.send_offers();
    simulation
}

impl Simulation {
    fn set_container_state(&mut self, name: &str, state: TaskState) -> &mut Self {
        let instance = self.state().all_instances().remove(0);
        self.set_task_state(&instance.task_id_of(name), state)
    }

    fn start_job_run(&mut self) -> AppId {
        let id = AppId::of_job_run("Nightly backup", 7);
        let mut output = Output::default();
        self.core.start_run(AppDefinition::with_defaults(id.clone()), self.now(), &mut output);
        self.carry_out(output);
        self.input(Input::Wake);
        id
    }

    fn has_run(&self) -> bool {
        self.records.keys().any(|key| key.contains("JOB"))
    }
}

#[test]
fn a_pod_runs_when_all_unfinished_containers_run() {
    let mut simulation = with_pod();
    simulation.set_container_state("init", TaskState::Finished);
    simulation.set_container_state("web", TaskState::Running).expect_running("/pod", 0);
    simulation.failover().set_container_state("log", TaskState::Running);
    simulation.expect_running("/pod", 1).expect_deployed();
    let mut records = simulation.records.iter().filter(|(key, _)| key.contains("pod"));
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

#[test]
fn a_run_is_launched_once() {
    let mut simulation = Simulation::with_agents(1);
    let run = simulation.start_job_run();
    assert_eq!(run.as_str(), "/JOB/nightly-backup/7");
    simulation.failover().send_offers().run_all_tasks().failover().send_offers();
    let task = simulation.tasks_where(|_| true).remove(0);
    simulation.set_task_state(&task, TaskState::Finished);
    simulation.wait(5.0).send_offers().expect_launches(1);
    assert!(!simulation.has_run() && simulation.state().failures.is_empty());
}

#[test]
fn a_stopped_run_ends_with_or_without_a_task() {
    for is_launched in [false, true] {
        let mut simulation = Simulation::with_agents(usize::from(is_launched));
        let run = simulation.start_job_run();
        simulation.send_offers();
        let mut output = Output::default();
        simulation.core.stop_run(&run, simulation.now(), &mut output);
        simulation.carry_out(output);
        simulation.input(Input::Wake);
        assert!(!simulation.has_run() && simulation.tasks.is_empty() && simulation.suppressed);
    }
}
