//! A change of a job starts only the runs that it announces.

use super::jobs::{due_times, with_job};
use super::simulation::Simulation;
use crate::core::DeployMode::{Declare, DryRun, Replace};
use crate::core::random::Random;
use crate::core::{JobPlan, JobResult, Refusal};
use serde_json::{Value, json};

/// Deploys `job` after a dry run, which must have the same result.
fn deploy(simulation: &mut Simulation, job: &Value) -> JobPlan {
    let [checked, result] =
        [DryRun, Declare].map(|mode| simulation.deploy_jobs(json!([job]), mode));
    assert_eq!(checked, result);
    let Ok(JobResult::Deployed(mut plans)) = result else { panic!("{result:?}") };
    plans.remove(0)
}

fn daily(time: &str, disabled: bool) -> Value {
    json!({ "name": "a", "schedule": format!("R/2020-01-01T{time}Z/P1D"), "disabled": disabled })
}

#[test]
fn a_moved_time_runs_only_if_it_is_after_the_last_one() {
    let mut simulation = with_job(daily("10:20", false));
    assert!(!deploy(simulation.exit_with(0), &daily("10:10", false)).runs_at_once);
    let plan = deploy(&mut simulation, &daily("10:30", false));
    assert_eq!(plan.announcement.unwrap(), "it runs at once");
    simulation.launch().define(json!({ "name": "b", "parents": ["a"] }));
    assert_eq!(
        deploy(&mut simulation, &daily("10:40", false)).announcement.unwrap(),
        "it runs at once when its current run has ended, which may start b"
    );
    // Chronos also runs an earlier time.
    simulation
        .exit_with(0)
        .exit_with(0)
        .deploy_jobs(json!([daily("10:05", false)]), Replace)
        .unwrap();
    assert_eq!(due_times(&simulation), ["20:00", "30:00", "40:00", "05:00"]);
}

#[test]
fn enabling_starts_only_a_job_that_has_no_times() {
    for (schedule, runs) in [("30 12 * * *", 0), ("R/2020-01-01/P1D", 0), ("R//P1D", 0), ("", 1)] {
        let job = |disabled| json!({ "name": "a", "schedule": schedule, "disabled": disabled });
        let mut simulation = with_job(job(true));
        assert_eq!(deploy(simulation.wait(3600.0), &job(false)).runs_at_once, runs == 1);
        simulation.exit_with(0).define(job(true)).define(job(false)).launch().expect_launches(runs);
    }
    with_job(daily("10:00", true)).define(daily("11:00", false)).launch().expect_launches(0);
}

#[test]
fn unknown_fields_are_refused_only_if_the_job_would_run_for_lack_of_a_schedule() {
    let mut simulation = with_job(json!({ "schedule": "R//P1D", "team": "ops" }));
    let job = |disabled| json!([{ "name": "b", "shedule": "@daily", "disabled": disabled }]);
    let Err(Refusal::Invalid(problems)) = simulation.deploy_jobs(job(false), DryRun) else {
        panic!("the job was accepted");
    };
    let (path, message) = problems.errors().next().unwrap();
    assert!(path == "(0)/shedule" && message.ends_with("did you mean 'schedule'?"), "{problems:?}");
    let requests = [(true, Declare), (false, Declare), (false, Replace), (false, Declare)];
    let accepted =
        requests.map(|(disabled, mode)| simulation.deploy_jobs(job(disabled), mode).is_ok());
    assert_eq!(accepted, [true, false, true, true]);
}

#[test]
fn random_changes_announce_exactly_their_runs() {
    let mut random = Random::new(0x5eed_0000_0000_0002_9e37_79b9_7f4a_7c15);
    let mut simulation = with_job(json!({ "schedule": "@manual" }));
    simulation.define(json!({ "name": "b", "schedule": "@manual" })).define(json!({ "name": "c" }));
    let mut announced = 0;
    for _ in 0..400 {
        let schedule = ["", "@hourly", "R//PT1H", "R/2020-01-01/PT7M"][random.below(4)];
        let parents = [&[][..], &[], &["a"], &["a", "b"]][random.below(4)];
        let overlap = ["wait", "skip", "allow", "replace"][random.below(4)];
        let epsilon = ["", "60"][random.below(2)];
        let job = json!({
            "name": "c", "schedule": schedule, "parents": parents, "overlap": overlap,
            "epsilon": epsilon, "disabled": random.below(4) == 0,
        });
        let before = simulation.job("c").state.last_number;
        let text = deploy(&mut simulation, &job).announcement;
        let has_run = simulation.job("c").state.last_number > before;
        assert_eq!(has_run, text.as_deref() == Some("it runs at once"), "{job}");
        announced += usize::from(has_run);
        simulation.run_job("a").exit_with(0).wait(random.below(600) as f64).launch();
    }
    assert!(announced > 30, "{announced}");
}
