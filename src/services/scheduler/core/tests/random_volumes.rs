//! A resident app under random changes and faults: no data is lost, no instance starts with an empty
//! volume in place of its data, and no reservation leaks.

use super::random_faults::{check_records, config};
use super::simulation::{Backup, Simulation, id};
use super::volumes::database;
use crate::core::{Command, KillScope};
use crate::model::{Claim, Instance};
use mesoform_mesos::TaskState;
use proptest::prelude::*;
use std::collections::BTreeSet;

/// Fields of type `usize` are indexes of tasks, instances or agents.
#[derive(Debug, Clone)]
enum Step {
    Put {
        instances: u32,
        cpus: u32,
        size: u32,
    },
    Delete,
    RollBack,
    Wipe(usize),
    Offers,
    TasksRun,
    TaskFails(usize),
    SlowKills(bool),
    AgentLost(usize),
    AgentBack {
        agent: usize,
        has_new_id: bool,
    },
    Drain {
        agent: usize,
        is_drained: bool,
    },
    /// The leader fails after this many operations on an offer.
    Crash(usize),
    Backup,
    Restore,
    Wait(u16),
}

fn step() -> impl Strategy<Value = Step> {
    let agent_and_flag = || (0..3usize, any::<bool>());
    prop_oneof![
        4 => (0..4u32, 1..3u32, 1..4u32).prop_map(|(instances, cpus, size)| Step::Put { instances, cpus, size }),
        1 => Just(Step::Delete),
        1 => Just(Step::RollBack),
        1 => (0..9usize).prop_map(Step::Wipe),
        12 => Just(Step::Offers),
        4 => Just(Step::TasksRun),
        2 => (0..9usize).prop_map(Step::TaskFails),
        1 => any::<bool>().prop_map(Step::SlowKills),
        1 => (0..3usize).prop_map(Step::AgentLost),
        2 => agent_and_flag().prop_map(|(agent, has_new_id)| Step::AgentBack { agent, has_new_id }),
        1 => agent_and_flag().prop_map(|(agent, is_drained)| Step::Drain { agent, is_drained }),
        4 => (0..4usize).prop_map(Step::Crash),
        1 => Just(Step::Backup),
        1 => Just(Step::Restore),
        4 => (1..40u16).prop_map(Step::Wait),
    ]
}

struct Scenario {
    simulation: Simulation,
    backup: Backup,
    /// The volumes that a task has used, unless their deletion was requested since.
    with_data: BTreeSet<String>,
}

impl Scenario {
    fn perform(&mut self, step: Step) {
        let simulation = &mut self.simulation;
        match step {
            Step::Put { instances, cpus, size } => {
                let mut app = database(instances, size);
                app["cpus"] = (f64::from(cpus) / 4.0).into();
                app["labels"]["MESOFORM_VOLUME_RETENTION_SECONDS"] = "30".into();
                if size == 1 {
                    app["labels"]["MESOFORM_DEADLINE_SECONDS"] = "20".into();
                }
                simulation.force_put("/db", app).unwrap();
            }
            Step::Delete => {
                drop(simulation.command(Command::Delete { app: id("/db"), force: true }))
            }
            Step::RollBack => {
                let deployment = simulation.last_deployment_id.clone();
                let _ = simulation.command(Command::Cancel { deployment, force: false });
            }
            Step::Wipe(n) => {
                let all = simulation.state().with_reservation();
                let Some(instance) = all.get(n % all.len().max(1)) else { return };
                let scope = KillScope::Tasks(vec![instance.task_id()]);
                simulation.command(Command::Wipe { scope }).unwrap();
            }
            Step::Offers => drop(simulation.send_offers()),
            Step::TasksRun => drop(simulation.end_killed_tasks().run_all_tasks()),
            Step::TaskFails(n) => {
                let all = simulation.tasks_where(|_| true);
                let Some(task) = all.get(n % all.len().max(1)) else { return };
                simulation.set_task_state(task, TaskState::Failed);
            }
            Step::SlowKills(slow) => simulation.slow_kills = slow,
            Step::AgentLost(agent) => drop(simulation.agent_lost(agent)),
            Step::AgentBack { agent, has_new_id: true } => {
                simulation.agent_back_with_new_id(agent);
            }
            Step::AgentBack { agent, .. } => drop(simulation.agent_back(agent)),
            Step::Drain { agent, is_drained } => drain(simulation, agent, is_drained),
            Step::Crash(count) => drop(simulation.crash_between_operations(count)),
            Step::Backup => self.backup = simulation.records.clone(),
            Step::Restore => {
                // Nothing tells a restored scheduler about the newer volumes of an agent that is down.
                simulation.agent_back(0).agent_back(1).agent_back(2).restore(&self.backup);
            }
            Step::Wait(seconds) => drop(simulation.wait(f64::from(seconds))),
        }
    }

    /// Performs `step`, and checks its effect on the data.
    fn check(&mut self, step: Step) {
        let may_give_up_data = matches!(step, Step::Delete | Step::RollBack | Step::Wipe(_));
        let (volumes, mounted) = (self.simulation.volumes(), self.simulation.mounted_volumes());
        self.perform(step);
        let (simulation, state) = (&self.simulation, self.simulation.state());
        check_records(simulation);
        for instance in state.with_reservation().iter().filter(|_| may_give_up_data) {
            if matches!(instance.claim(), Some(Claim::Retained { .. } | Claim::Deleting)) {
                self.with_data
                    .retain(|id| instance.volumes().iter().all(|it| it.persistence_id != *id));
            }
        }
        assert!(simulation.volumes().is_superset(&self.with_data), "data was lost");
        if !simulation.volumes().is_subset(&volumes) {
            let wanted = state.apps[&id("/db")].instances as usize;
            assert!(self.with_data.len() < wanted, "an empty volume takes the place of data");
        }
        self.with_data.extend(simulation.mounted_volumes().difference(&mounted).cloned());
    }
}

fn drain(simulation: &mut Simulation, agent: usize, is_drained: bool) {
    let host = simulation.agents[agent].host.clone();
    let command = if is_drained { Command::Drain { host } } else { Command::Undrain { host } };
    simulation.command(command).unwrap();
}

/// Deletes the volumes of the stopped instances that `is_selected` accepts.
fn delete_volumes(simulation: &mut Simulation, is_selected: impl Fn(&Instance) -> bool) {
    for instance in simulation.state().stopped_of(&id("/db")).filter(|it| is_selected(it)) {
        let instance = instance.id.to_string();
        let _ = simulation.command(Command::DeleteVolumes { instance, force: false });
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: config().cases / 4, ..config() })]
    #[test]
    fn volumes_survive_random_faults_and_nothing_leaks(steps in prop::collection::vec(step(), 1..80)) {
        let simulation = Simulation::with_agents(3);
        let backup = simulation.records.clone();
        let mut scenario = Scenario { simulation, backup, with_data: BTreeSet::new() };
        steps.into_iter().for_each(|step| scenario.check(step));

        let simulation = &mut scenario.simulation;
        simulation.slow_kills = false;
        for agent in 0..3 {
            drain(simulation.agent_back(agent), agent, false);
        }
        simulation.wait(310.0).settle();
        // A backup may have instances whose volumes were deleted later.
        for _ in 0..3 {
            simulation.wait(20.0);
            let view = simulation.core.view(simulation.now());
            delete_volumes(simulation, |instance| view.lacks_volumes(instance));
        }
        simulation.wait(310.0).settle().expect_deployed();
        let wanted = simulation.state().apps.get(&id("/db")).map_or(0, |app| app.instances as usize);
        prop_assert_eq!((simulation.running("/db"), simulation.task_count("/db")), (wanted, wanted));
        prop_assert!(simulation.volumes().is_superset(&scenario.with_data));

        let _ = simulation.command(Command::Delete { app: id("/db"), force: true });
        delete_volumes(simulation, |_| true);
        simulation.settle();
        prop_assert!(simulation.reserved().is_empty(), "{} is still reserved", simulation.reserved());
        prop_assert!(simulation.state().with_reservation().is_empty() && simulation.suppressed);
    }
}
