use super::simulation::{Simulation, id};
use crate::core::Command;
use mesoform_mesos::TaskState;
use serde_json::{Value, json};

fn version(command: &str) -> Value {
    json!({ "id": "/web", "cmd": command, "cpus": 0.1, "instances": 4, "labels": { "MESOFORM_DEADLINE_SECONDS": "100" } })
}

fn with_stable_version(definition: Value) -> Simulation {
    let mut simulation = Simulation::with_agents(2);
    simulation.create(definition).send_offers().send_offers().run_all_tasks().expect_deployed();
    simulation
}

fn with_canary() -> Simulation {
    let mut simulation = with_stable_version(version("old"));
    simulation.deploy_canary(&version("new"), 10, false).unwrap();
    simulation.send_offers().run_all_tasks();
    simulation
}

/// Those of the old and of the new version.
fn tasks(simulation: &Simulation) -> [Vec<String>; 2] {
    ["old", "new"]
        .map(|name| simulation.tasks_where(|task| task.definition.cmd.as_deref() == Some(name)))
}

fn counts(simulation: &Simulation) -> [usize; 2] {
    tasks(simulation).map(|tasks| tasks.len())
}

fn promote(simulation: &mut Simulation) -> &mut Simulation {
    simulation.command(Command::Promote { app: id("/web") }).unwrap();
    simulation
}

#[test]
fn a_canary_waits_without_deadline_and_becomes_part_of_the_update() {
    let mut simulation = with_canary();
    let before = tasks(&simulation);
    simulation
        .wait(1000.0)
        .failover()
        .wait(1000.0)
        .send_offers()
        .expect_deploying()
        .expect_stored_state();
    assert_eq!((counts(&simulation), tasks(&simulation)), ([4, 1], before.clone()));
    promote(&mut simulation).wait(90.0).failover().send_offers().run_all_tasks().expect_deployed();
    assert_eq!(counts(&simulation), [0, 4]);
    assert!(tasks(&simulation)[1].contains(&before[1][0]));
}

#[test]
fn the_deadline_begins_with_the_promotion() {
    let mut simulation = with_canary();
    promote(simulation.wait(1000.0))
        .wait(99.0)
        .expect_deploying()
        .wait(2.0)
        .send_offers()
        .run_all_tasks();
    assert_eq!(counts(simulation.expect_deployed()), [4, 0]);
}

#[test]
fn a_rollback_stops_only_the_canary() {
    let mut simulation = with_canary();
    let [stable, _] = tasks(&simulation);
    let deployment = simulation.state().canary(&id("/web")).unwrap().deployment.id.clone();
    simulation.command(Command::Cancel { deployment, force: false }).unwrap();
    assert_eq!(tasks(simulation.send_offers().expect_deployed()), [stable, Vec::new()]);
}

#[test]
fn each_version_is_repaired_and_the_share_can_change() {
    let mut simulation = with_canary();
    for of_version in tasks(&simulation) {
        simulation.set_task_state(&of_version[0], TaskState::Failed);
    }
    assert_eq!(counts(simulation.wait(10.0).send_offers().send_offers().run_all_tasks()), [4, 1]);
    for (percent, canaries) in [(75, 3), (0, 1)] {
        simulation.deploy_canary(&version("new"), percent, false).unwrap();
        assert_eq!(counts(simulation.send_offers().run_all_tasks()), [4, canaries]);
    }
}

#[test]
fn only_a_promotion_releases_the_version() {
    let mut simulation = with_canary();
    let deployment = simulation.state().canary(&id("/web")).unwrap().deployment.id.clone();
    for refusal in [
        simulation.force_put("/web", json!({ "instances": 9 })),
        simulation.force_put("/web", json!({ "backoffSeconds": 2 })),
        simulation.command(Command::Cancel { deployment, force: true }),
        simulation.command(Command::Restart { app: id("/web"), force: true }),
    ] {
        assert!(refusal.unwrap_err().to_string().contains("mesoform app promote /web"));
    }
    assert_eq!(counts(simulation.send_offers().run_all_tasks()), [4, 1]);
}

#[test]
fn apps_that_cannot_run_twice_refuse_a_canary() {
    let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": 1 } });
    for (field, value, cause) in [
        ("container", json!({ "type": "MESOS", "volumes": [volume] }), "it has a volume"),
        ("labels", json!({ "MESOFORM_STABLE_INDEX": "true" }), "after its predecessor has ended"),
        (
            "upgradeStrategy",
            json!({ "minimumHealthCapacity": 0.5, "maximumOverCapacity": 0 }),
            "no further instance",
        ),
        ("instances", json!(0), "no instances"),
    ] {
        let [mut old, mut new] = ["old", "new"].map(version);
        (old[field], new[field]) = (value.clone(), value);
        let refusal =
            with_stable_version(old).deploy_canary(&new, 10, false).unwrap_err().to_string();
        assert!(refusal.contains(cause), "{refusal}");
    }
}

#[test]
fn an_unfinished_release_is_no_stable_version() {
    let mut simulation = with_stable_version(version("old"));
    simulation.put("/web", version("unproven")).unwrap();
    let refusal = simulation.deploy_canary(&version("new"), 10, true).unwrap_err().to_string();
    assert!(refusal.contains("while its deployment runs"), "{refusal}");
}

#[test]
fn the_file_of_a_waiting_canary_does_not_count_as_deployed() {
    assert!(
        format!("{:?}", with_canary().deploy(&[version("new")]).unwrap_err()).contains("promote")
    );
}
