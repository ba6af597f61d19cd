//! One simulation with all features of the scheduler at once.
//!
//! A seed gives a few apps with random features (`apps`), and random `steps` of users and faults.
//! `scenario` performs them, and `rules` compares what really runs with `docs/reference/guarantees.md` after each
//! one. A failure prints the shortest steps that cause it; `MESOFORM_SEED` runs only that seed.
//!
//! To add a feature, give it a field of `App` or a `Step`, and a rule if it promises something.

mod apps;
mod backups;
mod clients;
mod ending;
mod identities;
mod rules;
mod scenario;
mod shrunk_cases;
mod steps;
mod transfers;

use crate::core::random::Random;
use crate::model::Phase;
use apps::App;
use rules::Violations;
use scenario::Scenario;
use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use steps::Step;

const QUICK_SEEDS: u64 = 120;
const LONG_SEEDS: u64 = 4000;
/// How often each kind of step must be accepted, and each phase be disturbed.
const MIN_COUNT: usize = 3;
/// The generator needs a seed with many set bits.
const SEED_SPREAD: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;

fn run(apps: &[App], steps: &[Step]) -> Violations {
    run_counting(apps, steps, &mut BTreeMap::new())
}

fn run_counting(apps: &[App], steps: &[Step], counts: &mut BTreeMap<String, usize>) -> Violations {
    let mut scenario = Scenario::new(apps);
    let result = catch_unwind(AssertUnwindSafe(|| {
        steps.iter().for_each(|step| scenario.perform(step));
        for (name, count) in &scenario.counts {
            *counts.entry(name.clone()).or_default() += count;
        }
        scenario.finish();
    }));
    if let Err(panic) = result {
        let message = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or(panic.downcast_ref::<&str>().copied())
            .unwrap_or_default();
        scenario.rules.report("an assertion of the simulated cluster fails", message);
    }
    scenario.rules.violations
}

/// Removes the steps that are not needed to break `rule`.
fn shrink(apps: &[App], mut steps: Vec<Step>, rule: &str) -> Vec<Step> {
    for size in [8, 3, 1] {
        for start in (0..steps.len()).step_by(size).rev() {
            let mut fewer = steps.clone();
            fewer.drain(start..steps.len().min(start + size));
            if run(apps, &fewer).contains_key(rule) {
                steps = fewer;
            }
        }
    }
    steps
}

fn check(seeds: Range<u64>) {
    let only = std::env::var("MESOFORM_SEED").ok().map(|seed| seed.parse::<u64>().unwrap());
    let mut counts = expected_situations();
    let mut failures: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for seed in only.map_or(seeds, |seed| seed..seed + 1) {
        let mut random = Random::new(u128::from(seed).wrapping_mul(SEED_SPREAD));
        let apps: Vec<_> = (0..=random.below(4)).map(|n| App::random(n, &mut random)).collect();
        let steps = steps::random(apps.len(), &mut random);
        for rule in run_counting(&apps, &steps, &mut counts).into_keys() {
            if !failures.contains_key(rule) {
                let steps = shrink(&apps, steps.clone(), rule);
                println!("\nseed {seed}: {rule}: {}", run(&apps, &steps)[rule]);
                apps.iter().for_each(|app| println!("  {app:?}"));
                steps.iter().for_each(|step| println!("    {step:?}"));
            }
            failures.entry(rule).or_default().push(seed);
        }
    }
    println!("{counts:?}");
    assert!(failures.is_empty(), "broken rules, with their seeds: {failures:?}");
    assert!(
        only.is_some() || counts.values().all(|count| *count >= MIN_COUNT),
        "a situation is too rare"
    );
}

/// Each with the count 0.
fn expected_situations() -> BTreeMap<String, usize> {
    let mut random = Random::new(SEED_SPREAD);
    let steps =
        (0..100 * steps::KINDS).map(|it| steps::of_kind(it % steps::KINDS, 1, &mut random).name());
    let phases = Phase::ALL
        .iter()
        .flat_map(|phase| [true, false].map(|it| format!("{phase}, failover: {it}")));
    steps
        .chain(phases)
        .chain(
            ["a release after a wait", backups::TIGHT_IMPORT, backups::PAUSE, backups::LOST_VOLUME]
                .map(str::to_owned),
        )
        .map(|it| (it, 0))
        .collect()
}

#[test]
fn the_guarantees_hold_under_random_events() {
    check(0..QUICK_SEEDS);
}

#[test]
#[ignore = "takes minutes"]
fn the_guarantees_hold_under_random_events_long() {
    check(QUICK_SEEDS..LONG_SEEDS);
}

#[test]
fn an_instance_that_reads_a_dump_does_not_count_as_serving_in_an_update() {
    let app =
        App { id: super::simulation::id("/app0"), kind: apps::Kind::Volume, features: Vec::new() };
    let import = Step::Transfer { volume: 0, awaits: crate::model::Awaited::Dump, steps: 4 };
    assert_eq!(
        run(&[app], &[import, Step::Restart(0), Step::Run { seconds: 12 }]),
        Violations::new()
    );
}

#[test]
fn an_update_scales_indexes_down_while_a_host_is_dead() {
    use apps::{Feature::*, Release};
    let app = App {
        id: super::simulation::id("/app0"),
        kind: apps::Kind::StableIndex,
        features: vec![StopsFirst, WaitsForAgent, Pod],
    };
    let release =
        |count| Step::Release { releases: vec![(0, Release::good(count, count))], force: true };
    let steps = [
        release(3),
        Step::Run { seconds: 12 },
        Step::HostDies(0),
        release(2),
        Step::Run { seconds: 12 },
    ];
    assert_eq!(run(&[app], &steps), Violations::new());
}

#[test]
fn a_restore_keeps_the_host_names_of_later_instances() {
    let app = App {
        id: super::simulation::id("/app0"),
        kind: apps::Kind::Volume,
        features: vec![apps::Feature::Service],
    };
    let release = Step::Release { releases: vec![(0, apps::Release::good(1, 3))], force: true };
    let steps = [release, Step::Run { seconds: 24 }, Step::AllAgentsSilent, Step::Restore];
    assert_eq!(run(&[app], &steps), Violations::new());
}

impl Random {
    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}
