//! The rules for the runs of jobs.

use super::simulation::Simulation;
use crate::core::{DeployMode, Input, JobCommand, Op, Refusal};
use crate::model::job::Outcome::{Failed, Killed, Lost, Succeeded, TimedOut};
use serde_json::{Value, json};

/// A cluster with the job `a`, at 12:00:00.
pub fn with_job(mut job: Value) -> Simulation {
    let mut simulation = Simulation::with_agents(2);
    job["name"] = "a".into();
    simulation.set_wall_clock("2025-01-15T12:00:00Z".parse().unwrap()).define(job);
    simulation
}

/// Minute and second at which the runs of `a` were due, oldest first.
pub fn due_times(simulation: &Simulation) -> Vec<String> {
    let job = simulation.job("a");
    job.all_runs().iter().rev().map(|run| run.due.to_string()[14..19].to_owned()).collect()
}

fn remove(simulation: &mut Simulation, name: &str, children_inherit: bool) -> Result<(), Refusal> {
    let names = [name.to_owned()].into();
    simulation.job_command(JobCommand::Remove { names, children_inherit }).map(drop)
}

#[test]
fn a_failed_attempt_is_retried_after_its_delay_and_only_the_last_counts() {
    let mut simulation = with_job(json!({ "retries": 1 }));
    simulation.exit_with(3).wait(30.0).failover().wait(29.0).launch().expect_launches(1);
    simulation.wait(2.0).exit_with(4).wait(600.0).launch().expect_launches(2);
    let job = simulation.job("a");
    let codes: Vec<_> = job.history[&1].attempts.iter().map(|it| it.exit_code).collect();
    assert_eq!((codes, job.state.counters.error_count), (vec![Some(3), Some(4)], 1));
    assert_eq!(simulation.outcomes("a"), [Failed]);
}

#[test]
fn overlapping_runs_follow_the_rule_of_the_job() {
    for (overlap, tasks, due, outcomes) in [
        ("wait", 1, &["00:00", "00:20"][..], &[Succeeded][..]),
        ("skip", 1, &["00:00"], &[Succeeded]),
        ("allow", 3, &["00:00", "00:10", "00:20"], &[Succeeded; 3]),
        ("replace", 1, &["00:00", "00:10", "00:20"], &[Killed, Killed, Succeeded]),
    ] {
        let mut simulation = with_job(json!({ "schedule": "R//PT10S", "overlap": overlap }));
        simulation.launch().wait(12.0).launch().wait(12.0).launch();
        assert_eq!(simulation.tasks.len(), tasks, "{overlap}");
        assert_eq!(simulation.exit_with(0).outcomes("a"), outcomes, "{overlap}");
        assert_eq!(due_times(&simulation), due, "{overlap}");
    }
}

#[test]
fn a_new_leader_runs_the_recently_missed_times_or_else_the_latest() {
    for (job, outage, due) in [
        (json!({ "schedule": "R//PT10S" }), 35.0, &["00:00", "00:10", "00:20", "00:30"][..]),
        (json!({ "schedule": "R//PT10M" }), 2000.0, &["00:00", "30:00"]),
        (
            json!({ "schedule": "R//PT10M", "epsilon": "PT15M" }),
            2000.0,
            &["00:00", "20:00", "30:00"],
        ),
        (json!({ "schedule": "R//PT10M", "epsilon": "PT1M" }), 2000.0, &["00:00"]),
    ] {
        let mut simulation = with_job(job.clone());
        simulation.exit_with(0).advance(outage);
        simulation.failover().exit_with(0).exit_with(0).exit_with(0).exit_with(0);
        assert_eq!(due_times(&simulation), due, "{job}");
    }
}

#[test]
fn a_start_in_the_past_runs_once_however_often_it_is_defined() {
    let job = json!({ "name": "a", "schedule": "R/2017-06-05T04:20Z/PT6H" });
    let mut simulation = with_job(job.clone());
    simulation.exit_with(0).deploy_jobs(json!([job]), DeployMode::Replace).unwrap();
    simulation.define(json!({ "name": "a", "schedule": "R/2018-06-05T04:20Z/PT6H" }));
    simulation.exit_with(0).expect_launches(1);
    assert_eq!(simulation.job("a").history[&1].due.to_string(), "2025-01-15T10:20:00.000Z");
}

#[test]
fn only_the_api_of_chronos_begins_a_schedule_without_a_start_again() {
    let job = json!({ "name": "a", "schedule": "R1//P1Y" });
    let mut simulation = with_job(job.clone());
    simulation.exit_with(0).define(job.clone()).exit_with(0).expect_launches(1);
    simulation.deploy_jobs(json!([job]), DeployMode::Replace).unwrap();
    simulation.exit_with(0).expect_launches(2);
}

#[test]
fn the_times_of_a_disabled_job_are_not_made_up_for() {
    let job = |disabled| json!({ "name": "a", "schedule": "R//PT10M", "disabled": disabled });
    let mut simulation = with_job(job(false));
    simulation.exit_with(0).define(job(true)).wait(1500.0).define(job(false)).wait(400.0);
    assert_eq!(due_times(&simulation), ["00:00", "30:00"]);
}

#[test]
fn the_time_limit_survives_a_failover_and_ignores_the_wall_clock() {
    let mut simulation = with_job(json!({ "maxCompletionTime": 100 }));
    simulation.launch().wait(60.0).failover();
    let tomorrow = simulation.now().wall.plus_millis(86_400_000);
    assert_eq!(simulation.set_wall_clock(tomorrow).wait(39.0).tasks.len(), 1);
    assert_eq!(simulation.wait(2.0).outcomes("a"), [TimedOut]);
    simulation.wait(600.0).launch().expect_launches(1);
}

#[test]
fn a_run_on_an_unreachable_agent_counts_if_the_agent_returns_in_time() {
    let mut simulation = with_job(json!({ "schedule": "@manual", "retries": 0 }));
    simulation.agents[1].reachable = false;
    simulation.run_job("a").launch().agent_lost(0).wait(299.0).agent_back(0).exit_with(0);
    simulation.run_job("a").launch().agent_lost(0).wait(301.0).agent_back(0);
    assert_eq!(simulation.outcomes("a"), [Succeeded, Lost]);
    assert!(simulation.expect_launches(2).tasks.is_empty());
}

#[test]
fn a_killed_run_is_neither_retried_nor_an_error() {
    let mut simulation = with_job(json!({ "schedule": "@manual", "historyLimit": 3 }));
    let kill = || JobCommand::Kill { name: "a".to_owned(), number: None };
    simulation.run_job("a").job_command(kill()).unwrap();
    simulation.run_job("a").run_job("a").launch().job_command(kill()).unwrap();
    simulation.run_job("a").exit_with(1).job_command(kill()).unwrap();
    simulation.wait(600.0).failover().launch().expect_launches(2);
    let job = simulation.job("a");
    assert_eq!((simulation.outcomes("a"), job.state.counters.error_count), (vec![Killed; 3], 0));
    assert!(job.state.runs.is_empty() && simulation.state().runs.is_empty());
}

#[test]
fn a_queued_run_gets_the_corrected_definition() {
    let mut simulation = with_job(json!({ "cpus": 100 }));
    simulation.launch().expect_launches(0).define(json!({ "name": "a", "cpus": 1 }));
    assert_eq!(simulation.exit_with(0).outcomes("a"), [Succeeded]);
}

#[test]
fn high_priority_is_first_in_the_queue() {
    let mut simulation = with_job(json!({ "cpus": 4 }));
    simulation.agents[1].reachable = false;
    simulation.define(json!({ "name": "b", "cpus": 4, "highPriority": true })).exit_with(0);
    assert_eq!((simulation.outcomes("a"), simulation.outcomes("b")), (vec![], vec![Succeeded]));
}

#[test]
fn an_asynchronous_run_ends_with_its_report() {
    let mut simulation = with_job(json!({ "async": true, "retries": 0 }));
    let task_id = simulation.launch().tasks_where(|_| true).remove(0);
    assert_eq!(simulation.exit_with(0).failover().outcomes("a"), []);
    simulation.job_command(JobCommand::Report { task_id, code: 5 }).unwrap();
    assert_eq!(simulation.outcomes("a"), [Failed]);
}

#[test]
fn a_child_runs_when_all_parents_have_succeeded_since_its_last_start() {
    let mut simulation = with_job(json!({ "schedule": "@manual" }));
    simulation
        .define(json!({ "name": "b", "schedule": "@manual", "softError": true, "retries": 0 }));
    simulation.run_job("b").exit_with(0).define(json!({ "name": "c", "parents": ["a", "b"] }));
    simulation.run_job("a").exit_with(0).run_job("a").exit_with(0).failover().exit_with(0);
    assert_eq!(simulation.outcomes("c"), []);
    simulation.run_job("b").exit_with(1).failover().exit_with(0).exit_with(0);
    assert_eq!(simulation.outcomes("c"), [Succeeded]);
}

#[test]
fn unknown_parents_and_cycles_are_refused() {
    let mut simulation = with_job(json!({ "schedule": "@manual" }));
    simulation.define(json!({ "name": "b", "parents": ["a"] }));
    let jobs = json!([{ "name": "c", "parents": ["b", "x"] }, { "name": "a", "parents": ["c"] }]);
    let Err(Refusal::Invalid(problems)) = simulation.deploy_jobs(jobs, DeployMode::Declare) else {
        panic!("the jobs were accepted");
    };
    let cycle = "the jobs form a cycle: 'a' runs after 'c' runs after 'b' runs after 'a'";
    let unknown = "there is no job 'x'; create it first";
    assert!(problems.errors().eq([("(0)/parents(1)", unknown), ("(1)/parents", cycle)]));
    assert!(simulation.state().jobs.get("c").is_none());
}

#[test]
fn a_removed_job_leaves_nothing_and_its_children_can_inherit() {
    let mut simulation = with_job(json!({ "schedule": "R//PT10M" }));
    simulation.define(json!({ "name": "b", "parents": ["a"] }));
    simulation.define(json!({ "name": "c", "parents": ["b"] })).launch();
    assert!(matches!(remove(&mut simulation, "a", false), Err(Refusal::JobConflict(_))));
    remove(&mut simulation, "b", true).unwrap();
    remove(&mut simulation, "a", true).unwrap();
    assert!(simulation.launch().tasks.is_empty());
    assert_eq!(simulation.failover().wait(601.0).exit_with(0).outcomes("c"), [Succeeded]);
    remove(&mut simulation, "c", false).unwrap();
    assert_eq!(simulation.records.len(), 1, "only the framework remains: {:?}", simulation.records);
}

/// Ends the tasks of one job.
fn finish(simulation: &mut Simulation, name: &str, code: i32) {
    let prefix = format!("/JOB/{name}/");
    for task in simulation.launch().tasks_where(|task| task.app.starts_with(&prefix)) {
        let update = simulation.exit_status(&task, code);
        simulation.tasks.remove(&task);
        simulation.input(update);
    }
}

#[test]
fn after_a_failure_a_child_still_waits_for_all_parents_of_a_round() {
    let mut simulation = with_job(json!({ "schedule": "@manual" }));
    for (name, parents) in
        [("quick", &["a"][..]), ("step", &["a"]), ("slow", &["step"]), ("end", &["quick", "slow"])]
    {
        simulation.define(json!({ "name": name, "parents": parents, "retries": 0 }));
    }
    let mut runs = Vec::new();
    for code in [1, 0, 0, 1, 1, 0, 1] {
        finish(simulation.run_job("a"), "a", 0);
        finish(&mut simulation, "quick", code);
        assert_eq!(simulation.failover().job("end").state.runs, []);
        runs.push(simulation.exit_with(0).exit_with(0).exit_with(0).outcomes("end").len());
    }
    assert_eq!(runs, [0, 1, 2, 2, 2, 3, 3]);
    // A run by hand completes the round.
    assert_eq!(simulation.run_job("quick").exit_with(0).exit_with(0).outcomes("end").len(), 4);
}

#[test]
fn after_a_restore_only_the_latest_time_runs_again_with_a_new_task_id() {
    for (overlap, is_launched) in [("wait", false), ("wait", true), ("allow", true)] {
        let mut simulation = with_job(json!({ "schedule": "R5//PT10S", "overlap": overlap }));
        if is_launched {
            simulation.launch();
        }
        let (backup, mut tasks) = (simulation.records.clone(), Vec::new());
        for _ in 0..5 {
            tasks.extend(simulation.launch().tasks_where(|_| true));
            simulation.exit_with(0).wait(10.0);
        }
        let again = simulation.restore(&backup).failover().wait(4.0).launch().tasks_where(|_| true);
        assert!(again.len() == 1 && !tasks.contains(&again[0]), "{overlap}: {again:?}");
        simulation.exit_with(0).wait(600.0).exit_with(0).expect_launches(6);
        assert_eq!(due_times(&simulation), ["00:00", "00:40"]);
    }
}

#[test]
fn many_open_runs_have_their_own_records() {
    let job = json!({ "schedule": "R60//PT1S", "concurrent": true, "retryDelay": 600 });
    let mut simulation = with_job(job);
    let needs_format_4 =
        |it: &Simulation| it.records.values().any(|value| value.starts_with(r#"{"format":4"#));
    for second in 0..50 {
        assert_eq!(needs_format_4(&simulation), simulation.job("a").state.runs.len() > 10);
        simulation.exit_with(1).advance(1.0);
        simulation.crash_during_commit(Input::Wake, second % 4);
    }
    let (before, now) = (simulation.job("a"), simulation.advance(1.0));
    assert!(before.state.runs.iter().map(|run| run.number).eq(1..=51));
    let written: usize = simulation.core.handle(Input::Wake, now).ops.iter().map(Op::size).sum();
    assert!((1..4000).contains(&written), "{written} bytes for one more run");
    assert_eq!(simulation.failover().job("a").state.runs[..51], before.state.runs);
    simulation.job_command(JobCommand::Kill { name: "a".to_owned(), number: None }).unwrap();
    assert!(!needs_format_4(&simulation));
    assert!(!simulation.records.keys().any(|key| key.contains("/open/")));
}
