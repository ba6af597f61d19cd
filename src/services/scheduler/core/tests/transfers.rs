//! Moves of volumes, and the rehearsal after a restore.

use super::simulation::{Simulation, id};
use super::volumes::database;
use crate::core::{Command, Destination, TransferStep};
use crate::model::{Claim, Instance};
use mesoform_api::backups::BACKUP_SECRET;
use serde_json::json;
use std::sync::Arc;

/// The steps of a move of `old`.
pub(super) fn commands(old: &Instance) -> [Command; 4] {
    let reserve = TransferStep::Reserve(Destination::AnyExcept(vec![old.host.clone()]));
    [TransferStep::Begin, reserve, TransferStep::Pause, TransferStep::Switch { is_loading: false }]
        .map(|step| Command::Transfer { instances: vec![old.id.clone()], step })
}

fn with_database() -> (Simulation, Arc<Instance>) {
    let mut simulation = Simulation::with_agents(2);
    let old = simulation.create(database(1, 100)).settle().state().with_reservation().remove(0);
    (simulation, old)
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
