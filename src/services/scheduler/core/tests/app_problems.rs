use super::simulation::Simulation;
use insta::assert_snapshot;
use mesoform_mesos::TaskState;
use serde_json::{Value, json};

/// One line for each problem.
fn problems(simulation: &Simulation) -> String {
    let (view, now) = (simulation.core.view(simulation.now()), simulation.now().wall);
    let lines = view.app_problems(now).map(|problem| {
        let blocks = match (&problem.deployment, problem.is_update) {
            (None, _) => "",
            (Some(_), false) => ", blocks its deployment",
            (Some(_), true) => ", blocks its update",
        };
        format!("{} {:?}{blocks}: {}", problem.app, problem.kind, problem.cause)
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn checked_app() -> Value {
    let check = json!({ "path": "/", "intervalSeconds": 10, "gracePeriodSeconds": 60 });
    json!({ "id": "/web", "cmd": "run", "cpus": 1, "healthChecks": [check] })
}

/// All tasks fail, and their replacements start.
fn crash(simulation: &mut Simulation) {
    for task in simulation.tasks_where(|_| true) {
        simulation.set_task_state(&task, TaskState::Failed);
    }
    simulation.wait(3.0).send_offers().run_all_tasks();
}

#[test]
fn an_app_that_never_gets_healthy_is_a_problem_from_the_end_of_its_grace_period() {
    let mut simulation = Simulation::with_agents(1);
    simulation.all_unhealthy = true;
    simulation.create(checked_app()).send_offers().run_all_tasks().wait(59.0);
    assert_eq!(problems(&simulation), "");
    simulation.wait(3.0);
    assert_snapshot!(problems(&simulation), @"/web Unhealthy, blocks its deployment: the health check fails for its instance (on h1: status 503)");
    for _ in 0..200 {
        simulation.wait(3.0).send_offers().run_all_tasks();
        assert_ne!(problems(&simulation), "", "also in the grace periods of the replacements");
    }
    simulation.all_unhealthy = false;
    simulation.wait(11.0).send_offers().run_all_tasks().wait(3.0).expect_deployed();
    simulation.wait(150.0);
    assert_eq!(problems(&simulation), "");
}

#[test]
fn an_app_is_not_blamed_for_checks_that_failed_on_a_lost_host() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create(checked_app()).send_offers().run_all_tasks().wait(120.0);
    simulation.slow_kills = true;
    simulation.fail_health_checks("/web").wait(35.0);
    assert!(problems(&simulation).contains("is not healthy yet"), "{}", problems(&simulation));
    assert_eq!(problems(simulation.agent_lost(0)), "");
}

#[test]
fn a_new_leader_finds_an_unhealthy_app_but_does_not_suspect_a_healthy_one() {
    for is_unhealthy in [false, true] {
        let mut simulation = Simulation::with_agents(1);
        let mut app = checked_app();
        app["healthChecks"][0]["maxConsecutiveFailures"] = json!(0);
        simulation.all_unhealthy = is_unhealthy;
        simulation.create(app).send_offers().run_all_tasks().wait(200.0).failover();
        assert_eq!(problems(&simulation), "");
        simulation.wait(31.0);
        assert_eq!(problems(&simulation).contains("no success"), is_unhealthy);
    }
}

#[test]
fn an_update_is_stuck_on_its_unhealthy_instance_until_it_is_corrected() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create(checked_app()).send_offers().run_all_tasks().wait(3.0).expect_deployed();
    let old = simulation.tasks_where(|_| true);
    simulation.put("/web", json!({ "cmd": "worse" })).unwrap();
    let tasks = simulation.send_offers().run_all_tasks().tasks_where(|_| true);
    simulation.unhealthy.extend(tasks.into_iter().filter(|task| !old.contains(task)));
    assert_eq!(problems(simulation.wait(59.0)), "");
    assert_snapshot!(problems(simulation.wait(3.0)), @"/web Unhealthy, blocks its update: the health check fails for its instance (on h1: status 503)");
    simulation.force_put("/web", json!({ "cmd": "better" })).unwrap();
    simulation.wait(1.0).send_offers().run_all_tasks().wait(3.0);
    assert_eq!(problems(&simulation), "");
}

#[test]
fn a_crash_loop_is_a_problem_even_while_a_task_runs() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 3).send_offers().run_all_tasks();
    for _ in 0..2 {
        crash(&mut simulation);
        assert_eq!(problems(&simulation), "", "tasks that fail together count once");
    }
    crash(&mut simulation);
    simulation.wait(1.0).send_offers().run_all_tasks().expect_running("/web", 3);
    assert_snapshot!(problems(&simulation), @"/web Crashing: its tasks failed 3 times in a row, last on h1: a message");
    assert_eq!(problems(simulation.wait(20.0)), "");
    simulation.scale("/web", 4);
    assert_eq!(problems(&simulation), "", "a missing instance does not revive an old loop");
}

#[test]
fn a_suspension_ends_a_crash_loop() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    (0..3).for_each(|_| crash(&mut simulation));
    for instances in [0, 1] {
        simulation.force_put("/web", json!({ "instances": instances })).unwrap();
    }
    assert_eq!(problems(&simulation), "");
}

#[test]
fn rare_failures_and_those_of_an_older_configuration_are_no_crash_loop() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    for _ in 0..5 {
        crash(simulation.wait(3600.0));
        assert_eq!(problems(&simulation), "");
    }
    (0..3).for_each(|_| crash(&mut simulation));
    assert_ne!(problems(&simulation), "");
    simulation.force_put("/web", json!({ "cmd": "better" })).unwrap();
    assert_eq!(problems(&simulation), "");
}

#[test]
fn a_long_wait_for_resources_is_a_problem() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 6).send_offers().run_all_tasks().send_offers();
    assert_eq!(problems(simulation.wait(29.0)), "");
    assert_snapshot!(problems(simulation.wait(2.0)), @"/web Waiting, blocks its deployment: 2 of 6 instances could not be launched for 31 s: 1 agent lacks CPUs: 1 asked, 0 free");
    assert_eq!(problems(simulation.scale("/web", 4)), "");
}

#[test]
fn a_task_that_stays_in_staging_is_a_problem() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 2).send_offers();
    assert_eq!(problems(simulation.wait(119.0)), "");
    assert_snapshot!(problems(simulation.wait(2.0)), @"/web Staging, blocks its deployment: 2 of 2 instances did not start (on h1: TASK_STAGING after 121 s)");
    assert_eq!(problems(simulation.run_all_tasks()), "");
}

#[test]
fn an_unreachable_instance_without_a_replacement_is_a_problem() {
    let mut simulation = Simulation::with_agents(1);
    let app = json!({ "id": "/web", "cmd": "run", "unreachableStrategy": "disabled" });
    simulation.create(app).send_offers().run_all_tasks().agent_lost(0);
    assert_snapshot!(problems(simulation.wait(31.0)), @"/web Unreachable: its instance cannot be reached (on h1), without a replacement");
    assert_eq!(problems(simulation.agent_back(0)), "");
}
