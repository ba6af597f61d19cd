//! A year of jobs, with failovers at any point of a commit, and with a clock that is set.

use super::simulation::Simulation;
use crate::core::random::Random;
use crate::core::{DeployMode, Input};
use crate::model::Timestamp;
use jiff::ToSpan as _;
use jiff::civil::date;
use jiff::tz::TimeZone;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

const HOUR: i64 = 3_600_000;

struct Year {
    simulation: Simulation,
    random: Random,
    /// The due time of each launched task, by job.
    launches: BTreeMap<String, Vec<i64>>,
    seen_tasks: BTreeSet<String>,
    faults: usize,
}

impl Year {
    /// Advances to the next due time. The wakes of the core before the last minutes are left out.
    fn wait_for_next_time(&mut self) {
        let jobs = self.simulation.state().jobs;
        let next = jobs.all().filter_map(|job| job.state.next_due).min().unwrap();
        let idle = self.simulation.now().wall.seconds_until(next.plus_millis(-70_000));
        self.simulation.advance(idle);
        let wall = self.simulation.wait(1.0).now().wall;
        match self.random.below(20) {
            0 => drop(self.simulation.set_wall_clock(wall.plus_millis(HOUR))),
            1 => drop(self.simulation.set_wall_clock(wall.plus_millis(-30 * HOUR))),
            2 | 3 => {
                self.simulation.advance(600.0);
                self.send(Input::Wake);
            }
            _ => {}
        }
        self.simulation.wait(70.0);
    }

    /// Passes `input` to a leader that may fail. Returns whether it has handled the input.
    fn send(&mut self, input: Input) -> bool {
        if self.random.below(6) > 0 {
            self.simulation.input(input);
            return true;
        }
        self.faults += 1;
        self.simulation.crash_during_commit(input, self.random.below(6));
        false
    }

    fn finish_runs(&mut self) {
        while !self.simulation.state().runs.is_empty() {
            let offers = Input::Offers(self.simulation.make_offers());
            self.send(offers);
            self.record_launches();
            for task in self.simulation.run_all_tasks().tasks_where(|_| true) {
                // An agent repeats the status until a leader has acknowledged it.
                while self.simulation.tasks.contains_key(&task) {
                    let status = self.simulation.exit_status(&task, 0);
                    if self.send(status) {
                        self.simulation.tasks.remove(&task);
                    }
                }
            }
            self.simulation.wait(0.1);
        }
    }

    fn record_launches(&mut self) {
        let runs = self.simulation.state().runs;
        for (id, task) in &self.simulation.tasks {
            if self.seen_tasks.insert(id.clone()) {
                let run = runs.get::<str>(&task.app).unwrap();
                let due = run.env["CHRONOS_JOB_RUN_TIME"].text().unwrap().parse().unwrap();
                self.launches.entry(run.job_name().unwrap().to_owned()).or_default().push(due);
            }
        }
    }
}

/// A time of each day of 2025, computed without a schedule.
fn daily(zone: &str, time_of_day: impl Fn(jiff::civil::Date) -> (i8, i8)) -> Vec<i64> {
    let zone = TimeZone::get(zone).unwrap();
    let days = date(2025, 1, 1).series(1.day()).take(365);
    let at = |day: jiff::civil::Date| day.at(time_of_day(day).0, time_of_day(day).1, 0, 0);
    days.map(|day| zone.to_timestamp(at(day)).unwrap().as_millisecond()).collect()
}

fn simulate(seed: u128) {
    let start: Timestamp = "2025-01-01T00:10:00Z".parse().unwrap();
    let end: Timestamp = "2025-12-31T20:00:00Z".parse().unwrap();
    let mut simulation = Simulation::with_agents(2);
    let jobs = json!([
        { "name": "cron", "schedule": "30 2 * * *", "scheduleTimeZone": "Europe/Berlin", "retries": 0 },
        { "name": "days", "schedule": "R/2025-01-01T01:30/P1D", "scheduleTimeZone": "America/New_York", "retries": 0 },
        { "name": "months", "schedule": "R/2025-01-31T01:30Z/P1M", "overlap": "allow", "retries": 0 },
        { "name": "child", "parents": ["cron", "days"], "retries": 0 },
    ]);
    simulation.set_wall_clock(start).deploy_jobs(jobs, DeployMode::Declare).unwrap();
    let (launches, seen_tasks) = Default::default();
    let mut year = Year { simulation, random: Random::new(seed), launches, seen_tasks, faults: 0 };
    let is_open = |year: &Year, name| year.simulation.job(name).state.next_due < Some(end);
    while is_open(&year, "cron") || is_open(&year, "days") {
        year.wait_for_next_time();
        year.finish_runs();
    }
    // On March 30, Berlin has no 02:30.
    let cron =
        daily("Europe/Berlin", |day| if day == date(2025, 3, 30) { (3, 0) } else { (2, 30) });
    let month_ends = (1..=12).map(|month| date(2025, month, 1).last_of_month().at(1, 30, 0, 0));
    let months = month_ends.map(|time| TimeZone::UTC.to_timestamp(time).unwrap().as_millisecond());
    assert_eq!(year.launches["cron"], cron, "seed {seed}");
    assert_eq!(year.launches["days"], daily("America/New_York", |_| (1, 30)), "seed {seed}");
    assert_eq!(year.launches["months"], months.collect::<Vec<_>>(), "seed {seed}");
    assert_eq!(year.launches["child"].len(), 365, "seed {seed}");
    assert_eq!(year.simulation.job("child").state.counters.success_count, 365, "seed {seed}");
    assert!(year.faults > 200, "{}", year.faults);
    // The framework; the definition and the state of each job, and its history.
    assert_eq!(year.simulation.records.len(), 1 + 4 * 2 + 3 * 20 + 12);
}

#[test]
fn each_due_run_is_launched_once() {
    simulate(0x5eed_0000_0000_0001_9e37_79b9_7f4a_7c15);
}

#[test]
#[ignore = "takes minutes"]
fn each_due_run_is_launched_once_long() {
    (1..=20).for_each(|number| simulate(number * 0x0123_4567_89ab_cdef_9e37_79b9_7f4a_7c15));
}
