//! The health of pods, and pods under random faults.

use super::simulation::{Simulation, id};
use crate::core::{Command, Input};
use crate::model::Pod;
use mesoform_mesos::TaskState;
use proptest::prelude::*;
use serde_json::{Value, json};

const CONTAINERS: [&str; 3] = ["init", "log", "web"];

impl Simulation {
    /// Replaces `/pod`, whose containers get the `fields`.
    fn put_pod(&mut self, instances: u32, fields: &Value) -> &mut Self {
        let containers = CONTAINERS.map(|name| {
            let mut container = json!({
                "name": name, "exec": { "command": { "shell": "run" } },
                "resources": { "cpus": 0.1, "mem": 16 }, "endpoints": [{ "name": name }],
            });
            container.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
            container
        });
        let mut pod = json!({ "id": "/pod", "containers": containers, "scaling": { "instances": instances } });
        if fields.get("volumeMounts").is_some() {
            pod["volumes"] = json!([{ "name": "data", "persistent": { "size": 10 } }]);
        }
        let pod = Box::new(Pod::read(&pod, "/").unwrap().0);
        self.command(Command::PutPod { pod, is_new: false, force: true }).unwrap();
        self
    }

    fn nth_task(&self, number: usize) -> Option<String> {
        let all = self.tasks_where(|_| true);
        all.get(number % all.len().max(1)).cloned()
    }
}

#[test]
fn a_deployment_waits_until_each_container_is_healthy_or_has_finished() {
    let mut simulation = Simulation::with_agents(1);
    let check = json!({ "healthCheck": { "exec": { "command": { "argv": ["true"] } } } });
    simulation.put_pod(1, &check).send_offers().run_all_tasks().expect_deploying();
    let instance = simulation.state().all_instances().remove(0);
    let [init, log, web] = CONTAINERS.map(|name| instance.task_id_of(name));
    simulation.report_health(&web, true).expect_deploying();
    simulation.set_task_state(&init, TaskState::Finished).expect_deploying();
    simulation.failover().report_health(&log, false).expect_deploying();
    simulation.report_health(&log, true).expect_deployed();
}

#[test]
fn a_pod_returns_to_its_volume_after_a_failure_and_an_update() {
    let mut simulation = Simulation::with_agents(3);
    let mut fields = json!({ "volumeMounts": [{ "name": "data", "mountPath": "data" }] });
    simulation.put_pod(1, &fields).settle().expect_deployed();
    let (volumes, instance) = (simulation.volumes(), simulation.state().all_instances().remove(0));
    assert_eq!(volumes.len(), 1);
    simulation.set_task_state(&instance.task_id_of("log"), TaskState::Failed).settle();
    fields["resources"] = json!({ "cpus": 0.2, "mem": 32 });
    simulation.put_pod(1, &fields).settle().expect_deployed();
    let expected = CONTAINERS.map(|name| format!("{}.{name}.3", instance.id));
    assert_eq!(simulation.tasks_where(|_| true), expected);
    assert_eq!(simulation.volumes(), volumes);
}

/// Numbers select a task or an agent.
#[derive(Debug, Clone)]
enum Step {
    Put { instances: u32, version: u8 },
    Delete,
    Offers,
    Task(usize, TaskState),
    SlowKills(bool),
    AgentLost(usize),
    AgentBack(usize),
    Failover,
    CrashAfterCommit,
    Wait(u16),
}

fn step() -> impl Strategy<Value = Step> {
    let ends = vec![TaskState::Finished, TaskState::Failed, TaskState::Killed, TaskState::Gone];
    prop_oneof![
        3 => (0..4u32, 0..2u8).prop_map(|(instances, version)| Step::Put { instances, version }),
        1 => Just(Step::Delete),
        6 => Just(Step::Offers),
        10 => (0..20usize).prop_map(|n| Step::Task(n, TaskState::Running)),
        4 => (0..20usize, prop::sample::select(ends)).prop_map(|(n, end)| Step::Task(n, end)),
        2 => any::<bool>().prop_map(Step::SlowKills),
        1 => (0..2usize).prop_map(Step::AgentLost),
        2 => (0..2usize).prop_map(Step::AgentBack),
        2 => Just(Step::Failover),
        1 => Just(Step::CrashAfterCommit),
        2 => (1..400u16).prop_map(Step::Wait),
    ]
}

fn perform(simulation: &mut Simulation, step: Step) {
    match step {
        Step::Put { instances, version } => {
            simulation.put_pod(instances, &json!({ "environment": { "V": version } }));
        }
        Step::Delete => drop(simulation.command(Command::Delete { app: id("/pod"), force: true })),
        Step::Offers => drop(simulation.send_offers()),
        Step::Task(number, state) => {
            if let Some(task) = simulation.nth_task(number)
                && (state.is_terminal() || simulation.tasks[&task].state == TaskState::Staging)
            {
                simulation.set_task_state(&task, state);
            }
        }
        Step::SlowKills(slow) => simulation.slow_kills = slow,
        Step::AgentLost(agent) => drop(simulation.agent_lost(agent)),
        Step::AgentBack(agent) => drop(simulation.agent_back(agent)),
        Step::Failover => drop(simulation.failover()),
        Step::CrashAfterCommit => {
            let offers = simulation.make_offers();
            simulation.crash_after_commit(Input::Offers(offers));
        }
        Step::Wait(seconds) => drop(simulation.wait(f64::from(seconds))),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn pods_converge_after_random_faults(steps in prop::collection::vec(step(), 1..60)) {
        let mut simulation = Simulation::with_agents(2);
        steps.into_iter().for_each(|step| perform(&mut simulation, step));
        simulation.slow_kills = false;
        simulation.agent_back(0).agent_back(1);
        for _ in 0..10 {
            simulation.end_killed_tasks().wait(310.0).send_offers().run_all_tasks();
        }
        let state = simulation.expect_deployed().state();
        let wanted = state.apps.get(&id("/pod")).map_or(0, |pod| pod.instances as usize);
        prop_assert_eq!(simulation.running("/pod"), wanted);
        let instances = state.all_instances();
        let mut recorded: Vec<String> = instances.iter().flat_map(|it| it.live_task_ids()).collect();
        recorded.sort();
        prop_assert_eq!(recorded, simulation.tasks_where(|_| true));
        prop_assert!(instances.iter().all(|instance| instance.failed_task().is_none()));
    }
}
