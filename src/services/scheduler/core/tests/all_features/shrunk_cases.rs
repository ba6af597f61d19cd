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

#[test]
fn a_returned_instance_takes_its_index_back_from_one_that_is_not_ready() {
    let apps = [app(0, Kind::StableIndex, &[Priority, StopsFirst, Service])];
    let steps = [
        Step::Disturb { number: 160, phase: Phase::Undoing, is_failover: false },
        Step::AllAgentsSilent,
        Step::Remove(0),
        release(
            &[Release { number: 333, quality: Quality::TooLarge, instances: 3, cpus: 1 }],
            false,
        ),
        Step::AgentReturns { agent: 2, has_new_id: false },
        Step::Disturb { number: 225, phase: Phase::Undoing, is_failover: true },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn a_crashed_pod_keeps_its_room_while_its_other_container_stops() {
    let apps = [
        app(0, Kind::Autoscaled, &[Deadline, StopsFirst, Pod]),
        app(1, Kind::Preemptible, &[Priority, ReadinessCheck, Service]),
        app(
            2,
            Kind::EveryAgent,
            &[Deadline, StopsFirst, WaitsForAgent, Retention, HealthCheck, PreDeploy, Service],
        ),
    ];
    let steps = [
        Step::Demand { app: 0, instances: 12 },
        Step::Run { seconds: 45 },
        Step::SlowKills(true),
        Step::Release { releases: vec![(2, Release::good(838, 2))], force: true },
        Step::TaskCrashes(4),
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn a_broken_release_beside_a_silent_agent_sets_no_timer_in_the_past() {
    let apps = [
        app(0, Kind::Plain, &[Priority, WaitsForAgent, HealthCheck]),
        app(1, Kind::Plain, &[Deadline, Priority, HealthCheck]),
    ];
    let steps = [
        Step::AgentSilent(0),
        release(&[Release { number: 260, quality: Quality::Broken, instances: 2, cpus: 1 }], true),
        Step::Run { seconds: 45 },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn no_copy_replaces_a_restored_instance_whose_end_nobody_has_seen() {
    let apps = [app(
        0,
        Kind::Volume,
        &[Deadline, StopsFirst, WaitsForAgent, Retention, ReadinessCheck, PreDeploy, Service],
    )];
    let steps = [
        Step::ScaleRootGroup,
        Step::Run { seconds: 45 },
        release(&[Release { number: 812, quality: Quality::Good, instances: 3, cpus: 2 }], false),
        Step::Run { seconds: 1 },
        Step::Run { seconds: 12 },
        Step::AgentSilent(1),
        Step::AgentSilent(2),
        Step::Restore,
        Step::Run { seconds: 4 },
        Step::UseCopy(15),
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn an_update_with_a_scale_down_keeps_a_serving_index() {
    let apps = [
        app(0, Kind::Plain, &[Deadline, WaitsForAgent, Retention, HealthCheck, PreDeploy]),
        app(1, Kind::StableIndex, &[Deadline, Priority, ReadinessCheck, Dependency, Service]),
        app(2, Kind::Plain, &[WaitsForAgent, HealthCheck, Service]),
        app(3, Kind::StableIndex, &[StopsFirst, Retention, ReadinessCheck]),
    ];
    let steps = [
        Step::Release { releases: vec![(1, Release::good(268, 3))], force: false },
        Step::Disturb { number: 405, phase: Phase::Canary, is_failover: false },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn an_update_after_two_restores_keeps_a_serving_index() {
    let apps = [app(0, Kind::StableIndex, &[Deadline, Priority, WaitsForAgent, Retention, Pod])];
    let steps = [
        Step::HostDies(0),
        Step::Run { seconds: 1 },
        Step::Disturb { number: 200, phase: Phase::Dependencies, is_failover: false },
        Step::Run { seconds: 45 },
        Step::Restore,
        Step::Run { seconds: 4 },
        Step::Restore,
        Step::Disturb { number: 715, phase: Phase::Canary, is_failover: true },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn an_app_does_not_scale_down_while_its_release_waits() {
    let apps = [
        app(0, Kind::Plain, &[Priority, StopsFirst, WaitsForAgent, Pod]),
        app(1, Kind::Plain, &[Priority, StopsFirst, HealthCheck]),
        app(2, Kind::Autoscaled, &[StopsFirst, WaitsForAgent, Retention, HealthCheck, Dependency]),
        app(3, Kind::Autoscaled, &[Priority, ReadinessCheck, Service]),
    ];
    let steps = [
        release(
            &[
                Release { number: 265, quality: Quality::TooLarge, instances: 3, cpus: 1 },
                Release { number: 278, quality: Quality::Good, instances: 3, cpus: 2 },
                Release { number: 873, quality: Quality::TooLarge, instances: 2, cpus: 1 },
                Release { number: 204, quality: Quality::Broken, instances: 3, cpus: 1 },
            ],
            false,
        ),
        Step::Demand { app: 2, instances: 1 },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn silent_instances_outlast_a_release_without_room() {
    let apps = [
        app(0, Kind::Plain, &[Deadline, Priority, WaitsForAgent, HealthCheck, ReadinessCheck]),
        app(1, Kind::Volume, &[Retention, ReadinessCheck, Service]),
    ];
    let steps = [
        Step::AllAgentsSilent,
        Step::AgentReturns { agent: 2, has_new_id: true },
        Step::DaysPass,
        Step::Run { seconds: 45 },
        Step::AllAgentsSilent,
        release(
            &[
                Release { number: 921, quality: Quality::TooLarge, instances: 2, cpus: 1 },
                Release { number: 659, quality: Quality::Broken, instances: 1, cpus: 1 },
            ],
            true,
        ),
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn no_instance_stops_for_a_release_that_has_failed_in_another_app() {
    use super::apps::{Feature::*, Kind::*, Quality::*};
    let app = |name: &str, kind, features| App {
        id: crate::core::tests::simulation::id(name),
        kind,
        features,
    };
    let apps = [
        app("/app0", Volume, vec![Priority, StopsFirst, WaitsForAgent, Retention, HealthCheck]),
        app("/app1", Volume, vec![Priority, WaitsForAgent, Pod]),
        app("/app2", EveryAgent, vec![Deadline, Priority, Retention, HealthCheck, ReadinessCheck]),
        app("/app3", Singleton, vec![HealthCheck, ReadinessCheck, Service]),
    ];
    let of = |number, quality, instances, cpus| Release { number, quality, instances, cpus };
    let steps = [
        Step::AgentSilent(2),
        Step::Run { seconds: 12 },
        Step::UseCopy(0),
        Step::Release {
            releases: vec![
                (0, of(507, Broken, 1, 2)),
                (1, of(493, Good, 3, 1)),
                (2, of(383, TooLarge, 1, 1)),
                (3, of(995, Typo, 3, 1)),
            ],
            force: false,
        },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn an_import_between_two_restores_runs_no_second_copy() {
    let apps =
        [app(0, Kind::Volume, &[StopsFirst, Retention, HealthCheck, ReadinessCheck, PreDeploy])];
    let steps = [
        release(
            &[Release { number: 446, quality: Quality::TooLarge, instances: 1, cpus: 1 }],
            true,
        ),
        Step::Run { seconds: 12 },
        Step::AllAgentsSilent,
        Step::Restore,
        Step::AgentReturns { agent: 2, has_new_id: false },
        Step::Run { seconds: 12 },
        Step::Transfer { volume: 11, awaits: Awaited::Dump, steps: 5 },
        Step::AllAgentsSilent,
        Step::Restore,
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

fn bad(number: usize, quality: Quality, instances: usize) -> Release {
    Release { quality, ..Release::good(number, instances) }
}

fn canary(app: usize, release: Release) -> Step {
    Step::Canary { app, release, percent: 100, force: true }
}

#[test]
fn an_undo_brings_a_host_name_back_that_another_app_also_claims() {
    let apps = [
        app(0, Kind::Plain, &[Deadline, WaitsForAgent, ReadinessCheck, PreDeploy, Service]),
        app(1, Kind::Preemptible, &[Deadline, StopsFirst, WaitsForAgent]),
    ];
    let steps = [
        release(&[Release::good(965, 2), Release::good(57, 2)], true),
        Step::Run { seconds: 12 },
        release(&[Release::good(322, 1), bad(16, Quality::FailsToStart, 1)], true),
        Step::Run { seconds: 12 },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn a_release_stops_no_old_instance_after_the_crash_that_fails_it() {
    let apps = [
        app(0, Kind::Plain, &[Deadline, Priority, ReadinessCheck]),
        app(1, Kind::Plain, &[Deadline, Priority, StopsFirst, WaitsForAgent, Retention, Pod]),
    ];
    let steps = [
        release(&[Release::good(699, 3), Release { cpus: 2, ..Release::good(454, 2) }], true),
        Step::Run { seconds: 45 },
        release(&[Release::good(478, 2), bad(334, Quality::FailsToStart, 1)], true),
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn a_long_time_without_a_leader_fails_no_start_check() {
    let apps = [
        app(0, Kind::Preemptible, &[Deadline, Priority, WaitsForAgent, HealthCheck, Service]),
        app(1, Kind::Plain, &[Deadline, WaitsForAgent, Retention, Dependency, Service]),
    ];
    let steps = [
        Step::Disturb { number: 815, phase: Phase::Canary, is_failover: false },
        Step::Run { seconds: 45 },
        canary(1, Release { cpus: 2, ..Release::good(348, 3) }),
        Step::Run { seconds: 4 },
        Step::DaysPass,
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn a_canary_that_crashes_or_lacks_room_is_a_failed_release() {
    let apps = [
        app(0, Kind::Autoscaled, &[WaitsForAgent, Retention, Pod]),
        app(1, Kind::Volume, &[Priority, Pod]),
        app(2, Kind::Autoscaled, &[Priority, StopsFirst, ReadinessCheck]),
        app(3, Kind::Autoscaled, &[Deadline, WaitsForAgent, Retention, Pod]),
    ];
    let without_room = Release { cpus: 2, ..Release::good(382, 2) };
    for release in [without_room, bad(754, Quality::FailsToStart, 1)] {
        let steps = [canary(3, release), Step::Run { seconds: 45 }];
        assert_eq!(run(&apps, &steps), Violations::new());
    }
}

#[test]
fn a_version_that_has_run_on_its_volume_outlasts_the_undo() {
    let apps = [
        app(0, Kind::Volume, &[Deadline, Priority, WaitsForAgent, HealthCheck, ReadinessCheck]),
        app(
            1,
            Kind::Volume,
            &[StopsFirst, WaitsForAgent, Retention, ReadinessCheck, Dependency, PreDeploy, Service],
        ),
    ];
    let steps = [
        release(&[bad(466, Quality::Broken, 2), Release::good(98, 2)], false),
        Step::Run { seconds: 45 },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn an_instance_on_a_hanging_engine_stops_once_its_replacement_serves() {
    let common = [Deadline, Priority, StopsFirst, WaitsForAgent, Retention];
    let apps = [
        app(0, Kind::EveryAgent, &[&common[..], &[Pod]].concat()),
        app(1, Kind::Plain, &[&common[..], &[ReadinessCheck, Service]].concat()),
    ];
    let larger = Release { cpus: 2, ..Release::good(468, 2) };
    let steps = [
        Step::Disturb { number: 215, phase: Phase::Canary, is_failover: false },
        Step::Run { seconds: 12 },
        Step::Kill { task: 14, scale: false },
        Step::Release { releases: vec![(1, Release::good(693, 3))], force: false },
        Step::Run { seconds: 45 },
        Step::EngineHangs(1, true),
        Step::Release { releases: vec![(1, larger)], force: true },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn a_higher_index_still_serves_for_a_lower_one_after_its_scaling_was_ended() {
    let apps = [
        app(0, Kind::StableIndex, &[Deadline, Priority, StopsFirst, Retention, Service]),
        app(
            1,
            Kind::Autoscaled,
            &[WaitsForAgent, Retention, HealthCheck, ReadinessCheck, PreDeploy],
        ),
        app(2, Kind::Volume, &[Priority, StopsFirst, WaitsForAgent, Retention, ReadinessCheck]),
        app(3, Kind::Volume, &[StopsFirst, ReadinessCheck, Dependency]),
    ];
    let steps = [
        Step::ScaleRootGroup,
        Step::UseCopy(9),
        Step::Run { seconds: 4 },
        Step::Transfer { volume: 12, awaits: Awaited::Dump, steps: 2 },
        Step::Run { seconds: 4 },
        Step::AgentSilent(0),
        Step::Run { seconds: 12 },
        Step::Remove(1),
        Step::Run { seconds: 12 },
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn a_failed_migration_starts_no_suspended_app() {
    let features =
        [Deadline, Priority, WaitsForAgent, Retention, ReadinessCheck, PreDeploy, Service];
    let steps = [
        release(&[bad(820, Quality::FailsToStart, 1)], false),
        Step::Run { seconds: 12 },
        Step::Scale { app: 0, instances: 0 },
        Step::Disturb { number: 855, phase: Phase::Migration, is_failover: false },
    ];
    assert_eq!(run(&[app(0, Kind::Preemptible, &features)], &steps), Violations::new());
}

#[test]
fn a_room_on_a_silent_agent_displaces_no_usable_one() {
    let apps = [
        app(0, Kind::Plain, &[WaitsForAgent]),
        app(1, Kind::Autoscaled, &[Deadline, Priority, StopsFirst, Retention, Dependency]),
        app(2, Kind::EveryAgent, &[StopsFirst, WaitsForAgent, Retention, Dependency, Service]),
        app(3, Kind::Preemptible, &[StopsFirst, WaitsForAgent, Retention, Pod]),
    ];
    let steps = [
        Step::Run { seconds: 45 },
        Step::Disturb { number: 970, phase: Phase::Canary, is_failover: false },
        Step::Run { seconds: 24 },
        Step::AgentSilent(1),
        Step::Run { seconds: 5 },
        Step::AgentSilent(2),
        Step::Run { seconds: 24 },
        Step::Disturb { number: 390, phase: Phase::Canary, is_failover: false },
        Step::Disturb { number: 35, phase: Phase::Rolling, is_failover: true },
        Step::Run { seconds: 45 },
        Step::TaskCrashes(13),
    ];
    assert_eq!(run(&apps, &steps), Violations::new());
}

#[test]
fn the_version_of_a_possible_undo_gains_no_host_name() {
    let apps = [
        app(0, Kind::Plain, &[Deadline, Priority, StopsFirst, WaitsForAgent, Retention]),
        app(1, Kind::Autoscaled, &[Retention, ReadinessCheck, Service]),
    ];
    let larger = Release { cpus: 2, ..Release::good(595, 2) };
    let releases = vec![(0, bad(779, Quality::Typo, 1)), (1, larger)];
    assert_eq!(run(&apps, &[Step::Deploy { releases, force: true }]), Violations::new());
}
