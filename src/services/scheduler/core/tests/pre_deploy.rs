use super::simulation::{Simulation, id};
use crate::core::GroupOptions;
use crate::core::{Command, Refusal};
use crate::model::{GroupChange, GroupId};
use mesoform_mesos::TaskState;
use serde_json::{Value, json};

fn version(command: &str) -> Value {
    let labels = json!({ "MESOFORM_PRE_DEPLOY": "migrate", "MESOFORM_DEADLINE_SECONDS": "100" });
    json!({ "id": "/web", "cmd": command, "cpus": 0.1, "instances": 2, "env": { "VERSION": command }, "labels": labels })
}

fn tasks(simulation: &Simulation, command: &str) -> Vec<String> {
    simulation.tasks_where(|task| task.definition.cmd.as_deref() == Some(command))
}

fn end_command(simulation: &mut Simulation, state: TaskState) -> &mut Simulation {
    let [task] = &tasks(simulation.launch(), "migrate")[..] else {
        panic!("{:?}", simulation.tasks.keys())
    };
    simulation.set_task_state(task, state).launch()
}

/// The command of `new` runs.
fn updating() -> Simulation {
    let mut simulation = Simulation::with_agents(2);
    simulation.deploy(&[version("old")]).unwrap();
    assert_eq!(simulation.launch().task_count("/web"), 0);
    end_command(&mut simulation, TaskState::Finished).launch().expect_deployed();
    simulation.deploy(&[version("new")]).unwrap();
    simulation.launch();
    simulation
}

#[test]
fn the_command_runs_once_across_failovers() {
    let mut simulation = updating();
    let before = simulation.tasks_where(|_| true);
    let command = &simulation.tasks[&tasks(&simulation, "migrate")[0]].definition;
    assert_eq!(command.env, simulation.state().apps.get(&id("/web")).unwrap().env);
    simulation
        .failover()
        .wait(30.0)
        .launch()
        .failover()
        .launch()
        .expect_deploying()
        .expect_stored_state();
    assert_eq!(simulation.tasks_where(|_| true), before);
    end_command(&mut simulation, TaskState::Finished)
        .failover()
        .launch()
        .launch()
        .expect_deployed();
    assert_eq!((tasks(&simulation, "new").len(), simulation.tasks.len()), (2, 2));
    simulation.expect_launches(6);
}

#[test]
fn a_leader_that_fails_while_it_records_the_end_starts_no_second_command() {
    for records in 0..8 {
        let mut simulation = updating();
        let task = tasks(&simulation, "migrate").remove(0);
        let end = simulation.exit_status(&task, 0);
        simulation.tasks.remove(&task);
        simulation.crash_during_commit(end, records).wait(10.0).launch();
        assert_eq!(tasks(&simulation, "migrate"), [""; 0], "{records}");
    }
}

#[test]
fn a_failure_touches_no_instance_and_is_not_retried() {
    for state in [TaskState::Failed, TaskState::Gone] {
        let mut simulation = updating();
        let old = tasks(&simulation, "old");
        end_command(&mut simulation, state)
            .wait(100.0)
            .launch()
            .expect_deployed()
            .expect_launches(4);
        assert_eq!(simulation.tasks_where(|_| true), old);
        let reason = simulation.state().rollbacks.values().next().unwrap().reason.clone();
        assert!(reason.starts_with("the migration of /web has failed"), "{reason}");
        assert_eq!(simulation.deploy(&[version("new")]).unwrap().commands.len(), 1);
    }
}

#[test]
fn the_old_version_is_repaired_meanwhile_and_no_change_skips_the_command() {
    let mut simulation = updating();
    let crashed = tasks(&simulation, "old").remove(0);
    simulation.set_task_state(&crashed, TaskState::Failed).wait(10.0).launch();
    assert_eq!((tasks(&simulation, "old").len(), tasks(&simulation, "new").len()), (2, 0));
    assert!(matches!(
        simulation.force_put("/web", json!({ "instances": 3 })),
        Err(Refusal::Conflict(_))
    ));
    let deployment = simulation.last_deployment_id.clone();
    simulation.command(Command::Cancel { deployment, force: false }).unwrap();
    assert_eq!(
        simulation.launch().expect_deployed().tasks_where(|_| true),
        tasks(&simulation, "old")
    );
}

#[test]
fn scaling_restarts_and_rollbacks_run_no_command() {
    let mut simulation = updating();
    end_command(&mut simulation, TaskState::Finished).launch().expect_deployed();
    simulation.scale("/web", 3).launch().expect_deployed();
    simulation.command(Command::Restart { app: id("/web"), force: false }).unwrap();
    simulation.launch().launch().expect_deployed();
    let oldest = *simulation.state().versions.get(&id("/web")).unwrap().keys().next().unwrap();
    simulation.put("/web", json!({ "version": oldest })).unwrap();
    simulation.launch().launch().expect_deployed();
    assert_eq!(simulation.tasks_where(|_| true), tasks(&simulation, "old"));
}

#[test]
fn the_command_waits_for_dependencies() {
    let (mut simulation, mut web) = (Simulation::with_agents(2), version("new"));
    web["dependencies"] = json!(["/db"]);
    simulation.deploy(&[web, json!({ "id": "/db", "cmd": "db", "cpus": 0.1 })]).unwrap();
    assert_eq!(
        simulation.send_offers().send_offers().tasks_where(|_| true),
        tasks(&simulation, "db")
    );
    let database = tasks(simulation.run_all_tasks(), "db");
    end_command(&mut simulation, TaskState::Failed).expect_deployed();
    assert_eq!(simulation.tasks_where(|_| true), database);
}

#[test]
fn the_deadline_or_a_forced_correction_ends_a_command_that_hangs() {
    let mut simulation = updating();
    assert_eq!(
        simulation.wait(101.0).expect_deployed().tasks_where(|_| true),
        tasks(&simulation, "old")
    );

    let mut simulation = updating();
    let hanging = tasks(&simulation, "migrate");
    simulation.force_put("/web", version("corrected")).unwrap();
    assert_ne!(tasks(simulation.launch(), "migrate"), hanging);
    assert_eq!(simulation.tasks.len(), 3);
    end_command(&mut simulation, TaskState::Finished).launch().expect_deployed();
    assert_eq!(simulation.tasks_where(|_| true), tasks(&simulation, "corrected"));
}

#[test]
fn apps_that_the_deployment_removes_run_until_the_command_has_succeeded() {
    let mut simulation = Simulation::with_agents(2);
    let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": 1 } });
    let database = json!({ "id": "/db", "cmd": "db", "cpus": 0.1, "container": { "type": "MESOS", "volumes": [volume] } });
    simulation.create(database).create_app("/plain", 1);
    (0..4).for_each(|_| _ = simulation.list_agents().answer_survey().launch());
    let before = simulation.expect_deployed().tasks_where(|_| true);
    for state in [TaskState::Failed, TaskState::Finished] {
        let change =
            GroupChange::read(&json!({ "id": "/", "apps": [version("new")] }), &GroupId::root())
                .unwrap()
                .into();
        simulation
            .command(Command::ChangeGroup { change, options: GroupOptions::default() })
            .unwrap();
        assert!(before.iter().all(|task| simulation.launch().failover().tasks.contains_key(task)));
        end_command(&mut simulation, state).launch().expect_deployed().expect_stored_state();
        assert_eq!(
            simulation.tasks_where(|_| true),
            if state == TaskState::Failed { before.clone() } else { tasks(&simulation, "new") }
        );
    }
    assert_eq!(simulation.volumes().len(), 1);
}

#[test]
fn a_command_fits_beside_a_large_app_and_one_that_fits_nowhere_is_a_problem() {
    let (mut simulation, mut large) = (Simulation::with_agents(1), version("old"));
    large["cpus"] = json!((simulation.agents[0].cpus as f64 - 100.0) / 2000.0);
    simulation.deploy(std::slice::from_ref(&large)).unwrap();
    end_command(&mut simulation, TaskState::Finished).launch().expect_deployed();
    large["cmd"] = json!("new");
    simulation.deploy(std::slice::from_ref(&large)).unwrap();
    end_command(&mut simulation, TaskState::Failed);

    large["constraints"] = json!([["rack", "IS", "typo"]]);
    simulation.deploy(&[large]).unwrap();
    let now = simulation.send_offers().wait(31.0).now();
    let cause = simulation.core.view(now).app_problem(&id("/web"), now.wall).unwrap().cause;
    assert!(cause.starts_with("its migration cannot be launched"), "{cause}");
}

#[test]
fn only_the_dependencies_of_a_failed_command_are_updated() {
    let mut simulation = Simulation::with_agents(2);
    for (name, end) in [("old", TaskState::Finished), ("new", TaskState::Failed)] {
        let mut web = version(name);
        web["dependencies"] = json!(["/db"]);
        let other = |id: &str| json!({ "id": id, "cmd": format!("{name} {id}"), "cpus": 0.1 });
        simulation.deploy(&[web, other("/db"), other("/worker")]).unwrap();
        end_command(simulation.launch(), end).launch().expect_deployed();
    }
    assert_eq!(["new /db", "old /worker"].map(|cmd| tasks(&simulation, cmd).len()), [1, 1]);
}

#[test]
fn failed_releases_do_not_displace_the_files_of_good_ones() {
    let mut simulation = Simulation::with_agents(2);
    let digest = |build: u8| mesoform_oci::Digest::of(&[build]);
    for build in 1..9 {
        let mut web = version("web");
        web["fetch"] =
            json!([{ "uri": mesoform_oci::file_uri(digest(build)), "destPath": "file" }]);
        simulation.deploy(&[web]).unwrap();
        let end = if build < 3 { TaskState::Finished } else { TaskState::Failed };
        end_command(&mut simulation, end).launch().wait(30.0).expect_deployed();
    }
    assert!(simulation.state().used_content().files.contains(&digest(1).to_string()));
}

#[test]
fn the_correction_of_a_first_version_does_not_start_that() {
    for (end, instances) in [(TaskState::Finished, 2), (TaskState::Failed, 0)] {
        let mut simulation = Simulation::with_agents(2);
        simulation.deploy(&[version("old")]).unwrap();
        simulation.launch().force_put("/web", version("new")).unwrap();
        assert_eq!(simulation.launch().task_count("/web"), 0);
        end_command(&mut simulation, end)
            .launch()
            .expect_deployed()
            .expect_running("/web", instances);
    }
}
