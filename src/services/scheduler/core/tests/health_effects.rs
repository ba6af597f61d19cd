use super::simulation::{Simulation, id};
use crate::core::{Command, Input, MAX_PROBES, ProbeResult};
use mesoform_mesos::TaskState;
use serde_json::{Value, json};

/// An app with a health check every 10 s, and a limit of 3 failures.
fn app_with_health_checks(instances: u32, fields: Value) -> Value {
    let mut app = json!({
        "id": "/web", "cmd": "run", "cpus": 1, "instances": instances,
        "healthChecks": [{ "path": "/", "intervalSeconds": 10, "gracePeriodSeconds": 60 }],
    });
    app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    app
}

fn alive(simulation: &Simulation) -> Vec<Option<bool>> {
    let health = simulation.core.view(simulation.now()).health;
    let results = health.get(&id("/web")).cloned().unwrap_or_default();
    results.values().flat_map(|checks| checks.iter()).map(|check| check.alive).collect()
}

#[test]
fn an_app_is_deployed_when_all_its_instances_are_healthy() {
    let mut simulation = Simulation::with_agents(2);
    simulation
        .create(app_with_health_checks(2, json!({})))
        .send_offers()
        .run_all_tasks()
        .expect_running("/web", 2);
    simulation.expect_deploying();
    assert_eq!(alive(&simulation), [None, None]);
    simulation.wait(3.0).expect_deployed();
    assert_eq!(alive(&simulation), [Some(true), Some(true)]);
}

#[test]
fn first_checks_are_early_unless_their_failures_count() {
    for (grace, expected) in [(60, Some(true)), (0, None)] {
        let mut simulation = Simulation::with_agents(1);
        simulation.all_unhealthy = true;
        let checks = json!({ "healthChecks": [{ "path": "/", "gracePeriodSeconds": grace }] });
        simulation
            .create(app_with_health_checks(1, checks))
            .send_offers()
            .run_all_tasks()
            .wait(0.3);
        simulation.all_unhealthy = false;
        simulation.wait(0.4);
        assert_eq!(alive(&simulation), [expected], "{grace}");
    }
}

#[test]
fn failures_count_after_the_grace_period_or_the_first_success() {
    let mut simulation = Simulation::with_agents(1);
    simulation.all_unhealthy = true;
    simulation
        .create(app_with_health_checks(1, json!({})))
        .send_offers()
        .run_all_tasks()
        .wait(59.0);
    assert_eq!(alive(&simulation), [None]);
    simulation.wait(12.0);
    assert_eq!(alive(&simulation), [Some(false)]);
    simulation.wait(20.0).send_offers().expect_launches(2);
    let failure = simulation.state().failures[&id("/web")].message.clone();
    assert_eq!(failure, "Task was killed since health check failed. Reason: status 503");
}

#[test]
fn an_unhealthy_instance_is_replaced() {
    let mut simulation = Simulation::with_agents(2);
    simulation
        .create(app_with_health_checks(2, json!({})))
        .send_offers()
        .run_all_tasks()
        .wait(5.0)
        .expect_deployed();
    let unhealthy = simulation.tasks_where(|_| true).remove(0);
    simulation.unhealthy.insert(unhealthy.clone());
    simulation.wait(11.0).send_offers().expect_launches(2);
    assert_eq!(simulation.task_count("/web"), 2, "one failed check kills no task");
    simulation.wait(20.0);
    assert!(!simulation.tasks.contains_key(&unhealthy));
    simulation.send_offers().run_all_tasks().wait(3.0).expect_running("/web", 2).expect_launches(3);
}

#[test]
fn a_check_that_fails_during_the_pause_for_a_snapshot_does_not_count() {
    let mut simulation = Simulation::with_agents(1);
    let checks = json!([{ "intervalSeconds": 1, "maxConsecutiveFailures": 1 }]);
    let app = app_with_health_checks(1, json!({ "healthChecks": checks }));
    simulation.create(app).send_offers().run_all_tasks().wait(5.0).expect_deployed();
    simulation.command(Command::NotePause { has_ended: false }).unwrap();
    simulation.all_unhealthy = true;
    assert_eq!(alive(simulation.wait(2.0)), [Some(true)]);
    // The end of this pause is never reported.
    simulation.wait(3.0).send_offers().expect_launches(2);
}

#[test]
fn with_max_consecutive_failures_0_no_task_is_killed() {
    let mut simulation = Simulation::with_agents(1);
    let checks =
        json!([{ "intervalSeconds": 1, "gracePeriodSeconds": 0, "maxConsecutiveFailures": 0 }]);
    simulation
        .create(app_with_health_checks(1, json!({ "healthChecks": checks })))
        .send_offers()
        .run_all_tasks();
    simulation.all_unhealthy = true;
    simulation.wait(1000.0).expect_launches(1).expect_running("/web", 1).expect_deploying();
}

#[test]
fn old_instances_stay_until_new_ones_are_healthy() {
    let mut simulation = Simulation::with_agents(4);
    simulation
        .create(app_with_health_checks(3, json!({})))
        .send_offers()
        .run_all_tasks()
        .wait(5.0)
        .expect_deployed();
    let old = simulation.tasks_where(|_| true);
    simulation.put("/web", json!({ "cmd": "better" })).unwrap();
    simulation.send_offers();
    let new = simulation.tasks_where(|t| t.state == TaskState::Staging);
    simulation.unhealthy.extend(new.clone());
    simulation.run_all_tasks().wait(30.0);
    assert!(
        old.iter().all(|task| simulation.tasks.contains_key(task)),
        "the new instances are not healthy"
    );
    simulation.unhealthy.clear();
    simulation.wait(3.0).expect_deployed();
    assert_eq!(simulation.tasks_where(|_| true), new);
}

#[test]
fn an_app_that_never_was_healthy_can_be_repaired() {
    let strategy = json!({ "minimumHealthCapacity": 1, "maximumOverCapacity": 0 });
    let mut simulation = Simulation::with_agents(1);
    let checks = json!([{ "intervalSeconds": 5, "maxConsecutiveFailures": 0 }]);
    let fields = json!({ "upgradeStrategy": strategy, "healthChecks": checks });
    simulation.create(app_with_health_checks(2, fields)).send_offers().run_all_tasks();
    simulation.fail_health_checks("/web").wait(400.0).expect_deploying();
    simulation.force_put("/web", json!({ "cmd": "better" })).unwrap();
    for _ in 0..4 {
        simulation.send_offers().run_all_tasks().wait(5.0);
    }
    simulation.expect_deployed().expect_running("/web", 2);
}

#[test]
fn a_new_leader_probes_again_and_kills_nothing_meanwhile() {
    let mut simulation = Simulation::with_agents(3);
    simulation
        .create(app_with_health_checks(3, json!({})))
        .send_offers()
        .run_all_tasks()
        .wait(600.0)
        .expect_deployed();
    simulation.all_unhealthy = true;
    simulation.failover();
    assert_eq!(alive(&simulation), [None, None, None]);
    simulation.wait(55.0).expect_launches(3);
    simulation.all_unhealthy = false;
    simulation.wait(10.0);
    assert_eq!(alive(&simulation), [Some(true); 3]);
    simulation.wait(600.0).expect_launches(3);
}

#[test]
fn a_new_leader_continues_an_upgrade_without_killing_healthy_instances() {
    let mut simulation = Simulation::with_agents(4);
    simulation.create(app_with_health_checks(3, json!({}))).send_offers().run_all_tasks().wait(5.0);
    simulation.put("/web", json!({ "cmd": "better" })).unwrap();
    simulation.send_offers().run_all_tasks().failover();
    assert_eq!(simulation.task_count("/web"), 6);
    simulation.wait(5.0).expect_deployed();
    assert_eq!(simulation.task_count("/web"), 3);
}

#[test]
fn results_of_command_checks_come_from_the_executor() {
    let mut simulation = Simulation::with_agents(1);
    let checks = json!([{ "protocol": "COMMAND", "command": { "value": "true" } }]);
    simulation
        .create(app_with_health_checks(1, json!({ "healthChecks": checks })))
        .send_offers()
        .run_all_tasks();
    simulation.wait(100.0).expect_deploying();
    let task = simulation.tasks_where(|_| true).remove(0);
    simulation.report_health(&task, true).expect_deployed();
    assert_eq!(alive(&simulation), [Some(true)]);
    simulation.report_health(&task, false);
    assert_eq!(alive(&simulation), [Some(false)]);
    simulation.wait(500.0).expect_launches(1);
}

#[test]
fn probes_are_spread_and_their_number_is_bounded() {
    let mut simulation = Simulation::with_agents(1);
    let app = |n: usize| {
        json!({ "id": format!("/a{n}"), "cmd": "x", "cpus": 0.001, "instances": 20,
        "ports": [], "healthChecks": [{ "port": 80, "intervalSeconds": 60 }] })
    };
    for n in 0..50 {
        simulation.create(app(n)).send_offers();
    }
    simulation.run_all_tasks();
    // The results of the running checks.
    let mut in_flight: Vec<ProbeResult> = Vec::new();
    let (mut max_effects, mut written) = (0, std::collections::BTreeSet::new());
    // Every 0.1 s, a tenth of the running checks ends, so that a check takes about a second.
    for _ in 0..100 {
        let now = simulation.advance(0.1);
        let output = simulation.core.handle(Input::Wake, now);
        max_effects = max_effects.max(output.effects.len());
        for effect in output.effects {
            if let crate::core::Effect::Probe(probe) = effect {
                let (instance, index) = (probe.instance, probe.index);
                in_flight.push(ProbeResult { instance, index, result: Some(Ok(())) });
            }
        }
        assert!(in_flight.len() <= MAX_PROBES, "{}", in_flight.len());
        let done = in_flight.len() / 10;
        for probed in in_flight.drain(..done) {
            let output = simulation.core.handle(Input::Probed(probed), now);
            for op in output.ops {
                assert!(written.insert(op.key().to_owned()), "only the first success is stored");
            }
        }
    }
    assert!(max_effects < 150, "{max_effects} at once");
}

/// Two deployed instances that have become unhealthy, and are never killed for that.
fn with_unhealthy_instances() -> Simulation {
    let mut simulation = Simulation::with_agents(2);
    let checks = json!([{ "intervalSeconds": 1, "maxConsecutiveFailures": 0 }]);
    simulation.create(app_with_health_checks(2, json!({ "healthChecks": checks })));
    simulation.send_offers().run_all_tasks().wait(3.0).expect_deployed();
    simulation.fail_health_checks("/web").wait(3.0);
    assert_eq!(alive(&simulation), [Some(false), Some(false)]);
    simulation
}

#[test]
fn scaling_waits_only_for_the_health_of_added_instances() {
    let mut simulation = with_unhealthy_instances();
    simulation.all_unhealthy = true;
    simulation.scale("/web", 3).send_offers().run_all_tasks().wait(5.0).expect_deploying();
    simulation.failover().wait(5.0).expect_deploying();
    simulation.all_unhealthy = false;
    simulation.wait(3.0).expect_deployed().expect_running("/web", 3);
    simulation.scale("/web", 2).expect_deployed().expect_running("/web", 2);
}

#[test]
fn a_rollback_does_not_wait_for_the_health_of_the_instances_that_it_keeps() {
    let mut simulation = with_unhealthy_instances();
    simulation.put("/web", json!({ "cmd": "worse" })).unwrap();
    let deployment = simulation.send_offers().last_deployment_id.clone();
    simulation.command(Command::Cancel { deployment, force: false }).unwrap();
    simulation.expect_deployed().expect_running("/web", 2);
}
