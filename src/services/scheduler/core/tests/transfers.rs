//! Moves of volumes, and the rehearsal after a restore.

use super::simulation::{Simulation, id};
use super::volumes::database;
use crate::core::{Command, Destination, Refusal, Switch, TransferStep};
use crate::model::{Awaited, Claim, Instance};
use mesoform_api::backups::BACKUP_SECRET;
use mesoform_api::risks::RiskKind;
use mesoform_mesos::TaskState;
use serde_json::json;
use std::sync::Arc;

/// The steps of a move of `old`.
pub(super) fn commands(old: &Instance) -> [Command; 4] {
    let reserve = TransferStep::Reserve(Destination::AnyExcept(vec![old.host.clone()]));
    [TransferStep::Begin, reserve, TransferStep::Pause, switch(Awaited::Start, true)]
        .map(|step| Command::Transfer { instances: vec![old.id.clone()], step })
}

fn switch(awaits: Awaited, is_stop_confirmed: bool) -> TransferStep {
    TransferStep::Switch(Switch { awaits, origin: Some("a test".into()), is_stop_confirmed })
}

impl Simulation {
    fn step(&mut self, instance: &Instance, step: TransferStep) -> &mut Self {
        self.command(Command::Transfer { instances: vec![instance.id.clone()], step }).unwrap();
        self
    }

    /// All steps before the switch. Returns the copy.
    fn prepare_switch(&mut self, old: &Instance) -> Arc<Instance> {
        for command in commands(old).into_iter().take(3) {
            self.command(command).unwrap();
            self.settle();
        }
        self.state().copy_of(&old.id).unwrap().clone()
    }

    fn crash_database(&mut self) -> &mut Self {
        let task = self.tasks_where(|_| true).remove(0);
        self.set_task_state(&task, TaskState::Failed);
        self
    }
}

fn with_database() -> (Simulation, Arc<Instance>) {
    let mut simulation = Simulation::with_agents(2);
    let old = simulation.create(database(1, 100)).settle().state().with_reservation().remove(0);
    (simulation, old)
}

#[test]
fn a_copy_takes_the_size_of_the_old_one_if_the_agent_has_it_only_once() {
    const SIZE: u32 = 600_000;
    let mut simulation = Simulation::with_agents(1);
    let old = simulation.create(database(1, SIZE)).settle().state().with_reservation().remove(0);
    let first_volumes = simulation.mounted_volumes();
    let reserve = TransferStep::Reserve(Destination::Host(old.host.clone()));
    for step in [TransferStep::Begin, reserve, TransferStep::Pause] {
        simulation.step(&old, step).settle();
    }
    let new = simulation.state().copy_of(&old.id).unwrap().clone();
    simulation
        .step(&old, switch(Awaited::Readiness, true))
        .failover()
        .settle()
        .expect_running("/db", 1);
    let sizes = |simulation: &Simulation| {
        [&old, &new].map(|copy| {
            simulation.state().instance_with_volumes(&copy.id).unwrap().volumes()[0].size
        })
    };
    assert_eq!(sizes(&simulation), [1, SIZE.into()]);

    let choose = TransferStep::Choose(old.id.clone());
    for step in [TransferStep::Begin, choose, TransferStep::Pause, switch(Awaited::Start, true)] {
        simulation.step(&new, step).settle();
    }
    assert_eq!(
        (simulation.mounted_volumes(), sizes(&simulation)),
        (first_volumes, [SIZE.into(), 1])
    );
}

#[test]
fn a_failover_before_the_switch_leaves_only_the_old_copy() {
    for steps in 1..4 {
        let (mut simulation, old) = with_database();
        let before = (simulation.mounted_volumes(), simulation.reserved());
        for command in commands(&old).into_iter().take(steps) {
            simulation.command(command).unwrap();
            simulation.settle();
        }
        simulation.expect_running("/db", usize::from(steps < 3)).failover();
        assert!(simulation.command(commands(&old)[3].clone()).is_err());
        simulation.settle().expect_running("/db", 1);
        assert_eq!((simulation.mounted_volumes(), simulation.reserved()), before);
    }
}

#[test]
fn no_restore_and_no_scaling_brings_the_old_copy_back() {
    for (backup_step, is_new_host_down) in (0..4).flat_map(|step| [(step, false), (step, true)]) {
        let ((mut simulation, old), mut backups) = (with_database(), Vec::new());
        for command in commands(&old) {
            backups.push(simulation.records.clone());
            simulation.command(command).unwrap();
            simulation.settle();
        }
        let (new, new_agent) = (simulation.mounted_volumes(), usize::from(old.host == "h1"));
        assert_eq!(simulation.hosts("/db"), [format!("h{}", new_agent + 1)]);
        if is_new_host_down {
            let launches = simulation.agent_lost(new_agent).launches_of(&id("/db"));
            simulation.restore(&backups[backup_step]);
            (0..8).for_each(|_| _ = simulation.settle());
            assert_eq!(simulation.launches_of(&id("/db")), launches);
            simulation.agent_back_with_new_id(new_agent);
        } else {
            simulation.restore(&backups[backup_step]);
        }
        assert_eq!(
            simulation.settle().settle().mounted_volumes(),
            new,
            "{backup_step} {is_new_host_down}"
        );
        simulation.scale("/db", 2).settle().expect_running("/db", 2);
        assert_eq!(
            simulation.state().instance_with_volumes(&old.id).unwrap().claim(),
            Some(Claim::Replaced)
        );
        assert_eq!(simulation.volumes().len(), 3);
        simulation
            .command(Command::DeleteVolumes { instance: old.id.to_string(), force: false })
            .unwrap();
        assert_eq!(simulation.settle().volumes(), simulation.mounted_volumes());
        assert!(!simulation.reserved().contains(&old.mark()));
    }
}

#[test]
fn a_second_restore_leaves_no_instance_that_waits_for_the_lost_host() {
    let (mut simulation, old) = with_database();
    let backup = simulation.records.clone();
    for command in commands(&old) {
        simulation.command(command).unwrap();
        simulation.settle();
    }
    simulation.agent_lost(usize::from(old.host != "h1")).restore(&backup);
    (0..8).for_each(|_| _ = simulation.settle());
    let state = simulation.expect_running("/db", 1).state();
    assert_eq!(state.instance_with_volumes(&old.id).unwrap().claim(), Some(Claim::Replaced));
}

#[test]
fn a_restored_cluster_with_backups_runs_no_jobs_until_it_is_confirmed() {
    let mut simulation = Simulation::with_agents(1);
    simulation
        .set_secret(BACKUP_SECRET)
        .define(json!({ "name": "bill", "schedule": "* * * * *" }))
        .run_job("bill");
    let backup = simulation.records.clone();
    simulation.restore(&backup).settle().failover().wait(600.0).settle().expect_launches(0);
    simulation.command(Command::ConfirmRestore).unwrap();
    simulation.launch().expect_launches(1);
}

#[test]
fn a_dump_that_is_not_read_to_its_end_leaves_only_the_old_data() {
    for failure in ["client", "leader", "crash"] {
        let (mut simulation, old) = with_database();
        let (before, new) = (simulation.volumes(), simulation.prepare_switch(&old));
        assert_ne!(
            simulation
                .step(&old, switch(Awaited::Dump, true))
                .settle()
                .expect_running("/db", 1)
                .mounted_volumes(),
            before
        );
        match failure {
            "client" => simulation.step(&new, TransferStep::End),
            "leader" => simulation.failover(),
            _ => simulation.crash_database(),
        };
        assert_eq!(simulation.settle().settle().mounted_volumes(), before, "{failure}");
        assert_eq!(simulation.volumes(), before, "{failure}");
    }
}

#[test]
fn after_its_trial_only_a_user_returns_to_the_old_copy() {
    let (mut simulation, old) = with_database();
    let (before, new) = (simulation.volumes(), simulation.prepare_switch(&old));
    let in_trial = simulation.step(&old, switch(Awaited::Dump, true)).settle().records.clone();
    let imported = simulation.step(&new, TransferStep::Loaded).mounted_volumes();
    assert_eq!(
        simulation.crash_database().settle().restore(&in_trial).settle().mounted_volumes(),
        imported
    );

    let before_return = simulation.records.clone();
    for step in [
        TransferStep::Begin,
        TransferStep::Choose(old.id.clone()),
        TransferStep::Pause,
        switch(Awaited::Start, true),
    ] {
        simulation.step(&new, step).settle();
    }
    assert_eq!((simulation.mounted_volumes(), simulation.volumes().len()), (before.clone(), 2));
    assert_eq!(simulation.restore(&before_return).settle().settle().mounted_volumes(), before);
}

#[test]
fn a_task_on_a_silent_agent_does_not_count_as_stopped() {
    let (mut simulation, old) = with_database();
    simulation.agent_lost(usize::from(old.host == "h2")).prepare_switch(&old);
    let command = Command::Transfer {
        instances: vec![old.id.clone()],
        step: switch(Awaited::Readiness, false),
    };
    assert!(matches!(simulation.own_command(command.clone(), &[]), Err(Refusal::Risky(_))));
    simulation.own_command(command, &[RiskKind::RunTwice]).unwrap();
}
