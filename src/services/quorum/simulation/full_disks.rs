use super::rounds::{expect_read, put, retry};
use super::scenario::{Scenario, run_with_seed};
use mesoform_checks::send_request;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

const MIB: u64 = 1024 * 1024;
/// The timeout for each wait. It is longer than a change of the leader takes.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// The number of writes while a disk is full. It is larger than the number of entries that the
/// voters' logs keep.
const ROUNDS: usize = 120;

async fn wait_until(what: &str, holds: impl Fn() -> bool) -> Result<(), String> {
    let wait = timeout(MAX_WAIT, async {
        while !holds() {
            sleep(Duration::from_millis(5)).await;
        }
    });
    wait.await.map_err(|_| format!("timed out while waiting until {what}"))
}

fn leader(scenario: &Scenario) -> Option<usize> {
    (0..scenario.grpc_channels.len()).find(|index| scenario.leads(*index))
}

/// Fills each voter's disk in turn, including the leader's. The other voters continue, and the
/// voter with the full disk catches up by itself once it has space.
#[test]
fn majority_continues_without_the_voter_whose_disk_is_full() {
    // Free MiB: slightly less than the reserve of 16 MiB, and none at all.
    for free in [15, 0] {
        let report = run_with_seed(3, async move |mut scenario: Scenario| {
            scenario.repair_and_start_all().await?;
            let count = scenario.grpc_channels.len();
            for full in 0..count {
                let other = &scenario.grpc_channels[(full + 1) % count];
                scenario.leave_free_bytes(full, free * MIB);
                let is_paused = || scenario.is_paused(full) && !scenario.leads(full);
                wait_until("the voter pauses", is_paused).await?;
                for round in 0..ROUNDS {
                    let start = Instant::now();
                    retry(other, &put(round)).await;
                    if start.elapsed() > MAX_WAIT {
                        return Err(format!("write {round} took {:?}", start.elapsed()));
                    }
                }
                if send_request(&scenario.grpc_channels[full], &put(0)).await.is_ok() {
                    return Err("a paused voter accepts writes".to_owned());
                }
                scenario.free_disk(full);
                let has_resumed = || !scenario.is_paused(full);
                wait_until("the voter resumes", has_resumed).await?;
                expect_read(&scenario.grpc_channels[full], ROUNDS - 1).await?;
            }
            scenario.repair_and_start_all().await
        });
        report.map_err(|failure| format!("{free} MiB: {failure}")).unwrap();
    }
}

/// Fills all disks. There is still a leader that serves reads, and writes go on once a majority has
/// space.
#[test]
fn writes_are_refused_when_no_majority_has_space() {
    run_with_seed(4, async |mut scenario: Scenario| {
        scenario.repair_and_start_all().await?;
        retry(&scenario.grpc_channels[0], &put(1)).await;
        let count = scenario.grpc_channels.len();
        // Less than the reserve, which is 16 MiB.
        (0..count).for_each(|index| scenario.leave_free_bytes(index, 12 * MIB));
        let until_refused = async {
            let no_space = |status: &Status| status.message().contains("space exceeded");
            while !send_request(&scenario.grpc_channels[0], &put(1))
                .await
                .as_ref()
                .is_err_and(no_space)
            {
                sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(MAX_WAIT, until_refused).await.map_err(|_| "the writes are not refused")?;
        // Reads also work after another election.
        let leader = leader(&scenario).ok_or("there is no leader")?;
        scenario.crash(leader);
        expect_read(&scenario.grpc_channels[(leader + 1) % count], 1).await?;
        scenario.start_voter(leader).await;
        (0..=count / 2).for_each(|index| scenario.free_disk(index));
        retry(&scenario.grpc_channels[0], &put(2)).await;
        expect_read(&scenario.grpc_channels[1], 2).await
    })
    .unwrap();
}
