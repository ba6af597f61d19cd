//! The shortest steps of seeds that have broken a rule.

use super::apps::Feature::*;
use super::apps::{App, Feature, Kind, Quality, Release};
use super::rules::Violations;
use super::run;
use super::steps::Step;
use crate::core::tests::simulation::id;
use crate::model::{Awaited, Phase};

fn app(number: usize, kind: Kind, features: &[Feature]) -> App {
    App { id: id(&format!("/app{number}")), kind, features: features.to_vec() }
}

/// One release for each app, in their order.
fn release(all: &[Release], force: bool) -> Step {
    Step::Release { releases: all.iter().copied().enumerate().collect(), force }
}

#[test]
fn a_higher_index_serves_while_an_outdated_lower_one_still_starts() {
    let apps = [
        app(0, Kind::Plain, &[StopsFirst, Retention, PreDeploy]),
        app(1, Kind::StableIndex, &[Deadline, Retention, Pod]),
    ];
    let steps = [
        release(&[Release::good(645, 1), Release::good(565, 1)], true),
        Step::Run { seconds: 45 },
        Step::Disturb { number: 255, phase: Phase::Dependencies, is_failover: false },
        Step::CancelDeployment { force: false },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn the_last_serving_index_outlasts_a_smaller_release_that_fits_nowhere() {
    let apps = [
        app(
            0,
            Kind::StableIndex,
            &[
                Deadline,
                StopsFirst,
                WaitsForAgent,
                Retention,
                HealthCheck,
                ReadinessCheck,
                PreDeploy,
            ],
        ),
        app(
            1,
            Kind::Volume,
            &[Deadline, Priority, StopsFirst, Retention, ReadinessCheck, Dependency, Service],
        ),
        app(2, Kind::Preemptible, &[StopsFirst, WaitsForAgent, Retention]),
    ];
    let failing = |number| Release { quality: Quality::FailsToStart, ..Release::good(number, 2) };
    let too_large = Release { quality: Quality::TooLarge, ..Release::good(590, 1) };
    let steps = [
        release(&[failing(46), Release::good(154, 1), Release::good(853, 2)], false),
        release(&[too_large, Release::good(733, 1), failing(803)], false),
        Step::Transfer { volume: 4, awaits: Awaited::Start, steps: 5 },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn a_scale_down_lasts_until_the_killed_index_is_back() {
    let apps = [app(0, Kind::StableIndex, &[StopsFirst, HealthCheck])];
    for task in 0..3 {
        let steps = [
            release(&[Release::good(669, 3)], false),
            Step::Run { seconds: 45 },
            Step::Kill { task, scale: true },
        ];
        assert_eq!(run(&apps, &steps), Violations::new());
    }
}

#[test]
fn no_import_replaces_a_restored_instance_whose_later_copy_may_still_run() {
    let apps = [
        app(0, Kind::Volume, &[Priority, StopsFirst, Retention]),
        app(1, Kind::Preemptible, &[Priority, Retention, ReadinessCheck, Dependency, Service]),
        app(
            2,
            Kind::Autoscaled,
            &[Deadline, Priority, Retention, HealthCheck, ReadinessCheck, Dependency, Service],
        ),
    ];
    let steps = [
        Step::Transfer { volume: 4, awaits: Awaited::Dump, steps: 5 },
        Step::HostDies(2),
        Step::Restore,
        Step::Run { seconds: 3 },
        Step::Transfer { volume: 19, awaits: Awaited::Readiness, steps: 5 },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}
