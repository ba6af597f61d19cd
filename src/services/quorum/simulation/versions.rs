//! Tests in which voters are upgraded and downgraded, and lose their power, while the cluster's
//! level (version of the data format, see [`crate::levels`]) is raised.

use super::rounds::{expect_read, put, retry, sample_step};
use super::scenario::{Scenario, run_with_seed};
use crate::levels::{LevelRange, NEWEST};
use std::time::Duration;
use tokio::time::sleep;

/// A wait that is longer than the cluster needs to raise its level.
const LEVEL_RAISE_TIME: Duration = Duration::from_secs(4);

fn newest_version() -> LevelRange {
    LevelRange::default()
}

fn previous_version() -> LevelRange {
    LevelRange::up_to(NEWEST - 1)
}

/// Upgrades the last voter, and cuts the power of one voter in the flush of the command that raises
/// the level, or in a later flush. The level must be raised in the end, and no write may be lost.
#[test]
fn power_cut_in_any_flush_of_a_level_raise_is_safe() {
    let mut cuts = 0;
    for index in 0..3 {
        for flushes in 0..4 {
            let report = run_with_seed(11, async move |mut scenario: Scenario| {
                let last = upgrade_all_but_one(&mut scenario).await?;
                retry(&scenario.grpc_channels[0], &put(1)).await;
                scenario.crash(last);
                scenario.set_version(last, newest_version());
                scenario.start_voter(last).await;
                scenario.cut_power_after(index, flushes);
                sleep(LEVEL_RAISE_TIME).await;
                // These two writes are encoded in the new level.
                retry(&scenario.grpc_channels[(index + 1) % 3], &put(2)).await;
                retry(&scenario.grpc_channels[(index + 1) % 3], &put(3)).await;
                let was_cut = !scenario.is_up(index);
                scenario.repair_and_start_all().await?;
                scenario.upgrade().await?;
                expect_read(&scenario.grpc_channels[index], 3).await?;
                Ok(was_cut)
            });
            let was_cut = report
                .map_err(|failure| format!("voter {index}, cut in flush {flushes}: {failure}"));
            cuts += u32::from(was_cut.unwrap());
        }
    }
    println!("{cuts} voters lost their power");
    assert!(cuts >= 6, "{cuts} voters lost their power");
}

/// Upgrades the last voter and downgrades it soon after. If the level was raised in between, the old version must
/// be refused.
#[test]
fn downgrade_after_the_level_raise_is_refused() {
    let mut refused = Vec::new();
    for pause in (0..1500).step_by(60 * sample_step(2)) {
        let report = run_with_seed(5, async move |mut scenario: Scenario| {
            let last = upgrade_all_but_one(&mut scenario).await?;
            scenario.crash(last);
            scenario.set_version(last, newest_version());
            scenario.start_voter(last).await;
            sleep(Duration::from_millis(pause)).await;
            scenario.crash(last);
            scenario.set_version(last, previous_version());
            scenario.start_voter(last).await;
            sleep(LEVEL_RAISE_TIME).await;
            // If the old version is refused, the scenario restarts the voter with the newest
            // version.
            let stays_old = scenario.running_version(last)? == previous_version();
            retry(&scenario.grpc_channels[0], &put(2)).await;
            let raised = scenario.level() == NEWEST;
            if raised == stays_old {
                return Err(format!("level raised: {raised}; runs the old version: {stays_old}"));
            }
            scenario.repair_and_start_all().await?;
            scenario.upgrade().await?;
            expect_read(&scenario.grpc_channels[last], 2).await?;
            Ok(!stays_old)
        });
        refused.push(report.map_err(|failure| format!("after {pause} ms: {failure}")).unwrap());
    }
    println!("{refused:?}");
    assert!(refused.contains(&true) && refused.contains(&false), "{refused:?}");
}

/// Such a voter has no data that could tell it the level. It learns the level from the others.
#[test]
fn old_version_with_an_empty_disk_is_refused() {
    let report = run_with_seed(5, async |mut scenario: Scenario| {
        scenario.repair_and_start_all().await?;
        scenario.upgrade().await?;
        retry(&scenario.grpc_channels[0], &put(1)).await;
        scenario.set_version(2, previous_version());
        scenario.wipe_and_restart(2).await;
        sleep(LEVEL_RAISE_TIME).await;
        if scenario.running_version(2)? == previous_version() {
            return Err("the old version still runs".to_owned());
        }
        scenario.repair_and_start_all().await?;
        expect_read(&scenario.grpc_channels[2], 1).await
    });
    report.unwrap();
}

/// Upgrades all voters except one, and returns the index of that one. The cluster stays at the old
/// level.
async fn upgrade_all_but_one(scenario: &mut Scenario) -> Result<usize, String> {
    let count = scenario.grpc_channels.len();
    (0..count).for_each(|index| scenario.set_version(index, previous_version()));
    scenario.repair_and_start_all().await?;
    retry(&scenario.grpc_channels[0], &put(0)).await;
    for index in 0..count - 1 {
        scenario.crash(index);
        scenario.set_version(index, newest_version());
        scenario.repair_and_start_all().await?;
    }
    sleep(LEVEL_RAISE_TIME).await;
    match scenario.level() {
        level if level == NEWEST - 1 => Ok(count - 1),
        level => Err(format!("the level is {level}, but one voter does not know it")),
    }
}
