//! Each problem of a job is found, and its remedy ends it.

use super::jobs::with_job;
use super::simulation::Simulation;
use crate::core::JobCommand;
use serde_json::json;

/// Expects one problem whose text has this start, or none for an empty text.
#[track_caller]
fn expect(simulation: &Simulation, start: &str) {
    let (now, view) = (simulation.now().wall, simulation.core.view(simulation.now()));
    let found = view
        .job_problems(now)
        .map(|it| format!("{} is {}: {}", it.job, it.kind.as_str(), it.cause));
    let found: Vec<_> = found.collect();
    assert_eq!(found.len(), usize::from(!start.is_empty()), "{found:?}");
    assert!(found.iter().all(|text| text.starts_with(start)), "{found:?}");
}

fn kill(simulation: &mut Simulation, name: &str, number: u64) {
    simulation
        .job_command(JobCommand::Kill { name: name.to_owned(), number: Some(number) })
        .unwrap();
}

#[test]
fn a_job_fails_until_it_succeeds_or_is_disabled() {
    let job =
        |disabled| json!({ "name": "a", "schedule": "R//P1D", "retries": 1, "disabled": disabled });
    let mut simulation = with_job(job(false));
    expect(simulation.exit_with(3).wait(61.0), "");
    expect(simulation.exit_with(3).failover(), "a is failing: run 1 failed on h");
    expect(simulation.define(job(true)), "");
    expect(simulation.define(job(false)).run_job("a").launch(), "a is failing: run 1");
    expect(simulation.exit_with(0), "");
}

#[test]
fn no_rule_for_overlap_hides_failures_or_a_lack_of_resources() {
    for overlap in ["wait", "skip", "allow", "replace"] {
        let job =
            |cpus| json!({ "name": "a", "schedule": "R//PT5S", "overlap": overlap, "cpus": cpus });
        let mut simulation = with_job(job(64));
        expect(simulation.launch().wait(7.0), "");
        expect(simulation.wait(5.0).failover().launch(), "a is waiting");
        expect(simulation.define(job(1)).exit_with(0), "");
        expect(simulation.wait(5.0).exit_with(3).wait(6.0), "a is failing");
    }
}

#[test]
fn a_run_on_a_dead_host_can_be_given_up() {
    let mut simulation = with_job(json!({ "schedule": "R//PT20S", "unreachableTimeout": "24h" }));
    simulation.agents[1].reachable = false;
    expect(simulation.launch().agent_lost(0).wait(5.0), "");
    expect(simulation.agent_back(1).wait(30.0), "a is stuck: run 1 is on h1");
    kill(&mut simulation, "a", 1);
    expect(simulation.wait(15.0).launch().expect_launches(2), "");
}

#[test]
fn a_job_is_overdue_behind_an_unusually_long_run() {
    let mut simulation = with_job(json!({ "schedule": "R//PT10S" }));
    expect(simulation.launch().wait(65.0), "");
    expect(simulation.wait(35.0), "a is overdue: run 1 has not ended after");
    expect(simulation.exit_with(0).launch().wait(150.0), "");
    expect(simulation.wait(100.0), "a is overdue: run 2");
    kill(&mut simulation, "a", 2);
    expect(simulation.launch(), "");
}

#[test]
fn a_child_is_overdue_once_its_parents_have_succeeded_again() {
    let mut simulation = with_job(json!({}));
    simulation.define(json!({ "name": "b", "parents": ["a"] })).exit_with(0);
    expect(simulation.launch().wait(600.0), "");
    simulation.job_command(JobCommand::MarkSuccess { name: "a".to_owned() }).unwrap();
    expect(simulation.wait(61.0), "b is overdue: run 1");
}

#[test]
fn a_job_is_overdue_after_a_time_without_a_leader() {
    let mut simulation = with_job(json!({ "schedule": "R//PT1H", "epsilon": 60 }));
    simulation.exit_with(0).advance(4000.0);
    expect(simulation.failover(), "a is overdue: run 1 is its last one");
    expect(simulation.run_job("a").exit_with(0), "");
}
