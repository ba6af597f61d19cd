//! Deadlines, rollbacks, and the record of ready versions.

use super::simulation::{Simulation, id, update};
use crate::core::{Command, CommandResult, Definitions, DeployResult, OnConflict, Stage};
use crate::model::{AppDefinition, Outcome};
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

/// Like `app deploy --force`.
pub(super) fn deploy(simulation: &mut Simulation, apps: &[Value], dry_run: bool) -> DeployResult {
    let definition = |app: &Value| {
        update(app).apply_to(AppDefinition::with_defaults(id(app["id"].as_str().unwrap()))).unwrap()
    };
    let definitions =
        Definitions { apps: apps.iter().map(definition).collect(), ..Definitions::default() };
    match simulation.command(Command::Deploy {
        definitions: definitions.into(),
        on_conflict: OnConflict::Replace,
        stage: if dry_run { Stage::Plan } else { Stage::Apply },
    }) {
        Ok(CommandResult::Deployed(result)) => *result,
        other => panic!("{other:?}"),
    }
}

fn too_large(command: &str) -> Value {
    let mut app = version(command);
    app["cpus"] = json!(9);
    app
}

fn mail(command: &str) -> Value {
    json!({ "id": "/mail", "cmd": command })
}

fn outcomes(simulation: &Simulation) -> Vec<Outcome> {
    let state = simulation.state();
    state.versions["/web"].values().map(|app| state.outcome(app)).collect()
}

#[test]
fn a_deadline_outlasts_each_forced_change_and_a_failover() {
    type Force = fn(&mut Simulation);
    let cases: [(Force, Option<&str>); 7] = [
        (|it| _ = it.scale("/mail", 2), Some("1")),
        (|it| _ = it.scale("/web", 1), Some("1")),
        (|it| _ = deploy(it, &[too_large("worse"), mail("3")], false), Some("1")),
        (|it| _ = deploy(it, &[too_large("worse"), mail("2")], false), Some("1")),
        (|it| _ = deploy(it, &[mail("hotfix")], false), Some("hotfix")),
        (|it| _ = deploy(it.scale("/web", 1), &[mail("hotfix")], false), Some("hotfix")),
        (|it| _ = it.delete("/mail"), None),
    ];
    for (number, (force, expected)) in cases.into_iter().enumerate() {
        let mut simulation = with_good_version();
        simulation.create(mail("1")).run_for(1);
        deploy(&mut simulation, &[too_large("bad"), mail("2")], false);
        force(simulation.run_for(10));
        simulation
            .run_for(10)
            .failover()
            .expect_deploying()
            .wait(100.0)
            .run_for(10)
            .expect_deployed();
        let mail = simulation.state().apps.get("/mail").and_then(|app| app.cmd.clone());
        assert_eq!(
            (command(&simulation).as_deref(), mail.as_deref()),
            (Some("good"), expected),
            "{number}"
        );
    }
}

#[test]
fn scaling_a_broken_release_gains_neither_success_nor_time() {
    let mut simulation = with_good_version();
    let checks = json!([{ "protocol": "HTTP", "maxConsecutiveFailures": 0 }]);
    let strategy = json!({ "minimumHealthCapacity": 0 });
    simulation.all_unhealthy = true;
    simulation
        .put("/web", json!({ "cmd": "bad", "healthChecks": checks, "upgradeStrategy": strategy }))
        .unwrap();
    simulation.run_for(2).wait(80.0).scale("/web", 1).wait(1.0).expect_deploying().wait(20.0);
    assert_eq!(command(&simulation).unwrap(), "good");
}

#[test]
fn a_new_app_whose_correction_is_late_is_removed() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create(too_large("bad")).force_put("/web", too_large("worse")).unwrap();
    assert_eq!(command(simulation.wait(101.0).expect_deployed()), None);
}

#[test]
fn a_rollback_finds_the_last_ready_version_after_any_number_of_corrections() {
    let mut simulation = with_good_version();
    for number in 0..60 {
        simulation
            .force_put("/web", json!({ "cmd": format!("bad {number}"), "labels": {} }))
            .unwrap();
    }
    let deployment = simulation.last_deployment_id.clone();
    simulation.failover().command(Command::Cancel { deployment, force: false }).unwrap();
    assert_eq!(command(simulation.expect_deployed().expect_launches(2)).unwrap(), "good");
}

#[test]
fn without_the_record_only_late_and_unfinished_versions_count_as_never_ready() {
    use Outcome::{NeverReady, Ready, Unknown};
    let mut simulation = with_good_version();
    simulation.put("/web", version("bad")).unwrap();
    simulation.wait(101.0).put("/web", version("worse")).unwrap();
    assert_eq!(outcomes(&simulation), [Ready, NeverReady, Ready, NeverReady]);
    simulation.records.retain(|key, _| !key.starts_with(crate::records::OUTCOMES));
    assert_eq!(outcomes(simulation.failover()), [Unknown, NeverReady, Unknown, NeverReady]);
}

#[test]
fn an_app_that_fails_at_its_start_is_not_ready_until_a_retry_works() {
    let mut simulation = Simulation::with_agents(1);
    let app = json!({ "id": "/web", "cmd": "run", "backoffFactor": 3 });
    simulation.create(app.clone());
    for _ in 0..3 {
        let task = simulation.wait(4.0).send_offers().run_all_tasks().tasks_where(|_| true);
        simulation.set_task_state(&task[0], TaskState::Failed);
    }
    let problems = |it: &Simulation| it.core.view(it.now()).app_problems(it.now().wall).count();
    assert_eq!((outcomes(&simulation), problems(&simulation)), (vec![Outcome::NeverReady], 1));
    assert_eq!(deploy(&mut simulation, &[app], false).retried, [id("/web")]);
    simulation.send_offers().run_all_tasks().expect_running("/web", 1);
    assert_eq!((outcomes(&simulation), problems(&simulation)), (vec![Outcome::Ready], 0));
}

#[test]
fn a_number_that_autoscaling_overrides_gets_a_warning() {
    let (mut simulation, app) = (Simulation::with_agents(1), [super::autoscaling::web(1, 4)]);
    simulation.create(app[0].clone()).push(30.0);
    assert_eq!(deploy(&mut simulation, &app, true).warnings, [""; 0]);
    let warnings = deploy(simulation.scale("/web", 2), &app, true).warnings;
    assert!(warnings[0].contains("autoscaling is paused at 2"), "{warnings:?}");
}

#[test]
fn a_version_without_a_record_is_tried_only_once() {
    let mut simulation = with_good_version();
    let good = simulation.state().apps["/web"].cmd.clone();
    for cmd in ["bad", "worse"] {
        simulation.force_put("/web", json!({ "cmd": cmd, "labels": {} })).unwrap();
    }
    simulation.records.retain(|key, _| !key.starts_with(crate::records::OUTCOMES));
    for expected in [Some("bad".to_owned()), good] {
        let deployment = simulation.failover().last_deployment_id.clone();
        simulation.command(Command::Cancel { deployment, force: false }).unwrap();
        assert_eq!(simulation.state().apps["/web"].cmd, expected);
    }
}

#[test]
fn a_deadline_does_not_count_the_time_in_which_old_instances_stop() {
    let mut simulation = with_good_version();
    simulation.slow_kills = true;
    simulation.put("/web", version("better")).unwrap();
    simulation.send_offers().run_all_tasks().wait(200.0).end_killed_tasks().expect_deployed();
    assert_eq!((command(&simulation).unwrap().as_str(), reasons(&simulation).len()), ("better", 0));
}
