//! Rolling upgrades to a version with new formats, while clients write. No acknowledged write is lost, the new formats
//! are only written when all members can read them, and then older versions are refused. The formats have numbered
//! versions, called levels. A mesoform version is simulated by the levels that it supports.

use crate::checked::support::{Cluster, TEST_TIMEOUT};
use mesoform_checks::{SeededRng, TestRun, Workload, WorkloadConfig};
use mesoform_quorum::{LevelRange, NEWEST_LEVEL};
use std::sync::Arc;
use tokio::time::{Duration, sleep, timeout};

const WORKLOAD: WorkloadConfig = WorkloadConfig {
    clients: 6,
    watchers: 3,
    lease_clients: 1,
    requests_progress: true,
    pause_ms: (1, 10),
};
/// The minimum number of calls between two steps.
const MIN_CALLS: u64 = 60;
/// Part of the log message of the member that raises the level.
const LEVEL_RAISE_MESSAGE: &str = "cluster's level is raised to it";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_voters_are_upgraded_without_lost_writes() {
    upgrade("three voters", 3, LevelRange::up_to(NEWEST_LEVEL - 1)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_voters_are_upgraded_without_lost_writes() {
    upgrade("five voters", 5, LevelRange::up_to(NEWEST_LEVEL - 1)).await;
}

/// This version of mesoform.
fn new_version() -> LevelRange {
    LevelRange::default()
}

async fn upgrade(name: &str, count: usize, old: LevelRange) {
    let seed = SeededRng::seed();
    eprintln!("{name}: MESOFORM_SEED={seed}");
    let mut rng = SeededRng::new(seed);
    let mut cluster = Cluster::up_with_levels(count, old).await;
    let test_run = TestRun::new();
    let grpc_channels = cluster.grpc_channels();
    let workload = Workload::start(&test_run, WORKLOAD, &mut rng, &grpc_channels);
    await_calls(&test_run).await;

    let mut order: Vec<usize> = (0..count).collect();
    (0..count).for_each(|index| order.swap(index, rng.index(count)));
    let (last, others) = order.split_last().unwrap();
    // A member can be downgraded again while others still run the old version.
    for levels in [new_version(), old] {
        restart_with_levels(&mut cluster, order[0], levels).await;
        await_calls(&test_run).await;
    }
    for index in others {
        restart_with_levels(&mut cluster, *index, new_version()).await;
        await_calls(&test_run).await;
        // One member still has the old version.
        assert_eq!(reported_levels(&mut cluster).await, vec![old.newest(); count], "{name}");
    }
    cluster.kill(*last);
    cluster.start_with_levels(*last, new_version());
    kill_member_that_raises_level(&mut cluster).await;
    await_newest_level(&mut cluster).await;
    await_calls(&test_run).await;

    // All members read the new formats from disk.
    (0..count).for_each(|index| cluster.kill(index));
    (0..count).for_each(|index| cluster.start(index));
    cluster.wait_until_ready().await;
    await_newest_level(&mut cluster).await;
    check_old_version_is_refused(&mut cluster, order[0], old).await;
    await_calls(&test_run).await;

    cluster.repair_and_start_all().await;
    match workload.check(&grpc_channels).await {
        Ok(summary) => {
            eprintln!("{name}: {summary}");
            summary.expect_enough();
        }
        Err(failure) => panic!("{name}: {failure}\nMESOFORM_SEED={seed}"),
    }
    cluster.expect_alive();
}

/// Waits for [`MIN_CALLS`] more calls.
async fn await_calls(test_run: &Arc<TestRun>) {
    let wanted = test_run.done() + MIN_CALLS;
    test_run.until_done(wanted, TEST_TIMEOUT).await;
    assert!(test_run.done() >= wanted, "the clients get no responses");
}

/// Restarts a member as the mesoform version that supports `levels`.
async fn restart_with_levels(cluster: &mut Cluster, index: usize, levels: LevelRange) {
    cluster.kill(index);
    cluster.start_with_levels(index, levels);
    cluster.wait_until_ready().await;
}

/// The cluster level that each member reports.
async fn reported_levels(cluster: &mut Cluster) -> Vec<u32> {
    let mut levels = Vec::new();
    for index in 0..cluster.len() {
        levels.push(cluster.status(index).await.level);
    }
    levels
}

/// Kills and restarts the leader just after it has logged that it raises the level. At that time,
/// any number of members may have received the log entry that raises the level.
async fn kill_member_that_raises_level(cluster: &mut Cluster) {
    let find_member = async {
        loop {
            let raising =
                (0..cluster.len()).find(|index| cluster.has_logged(*index, LEVEL_RAISE_MESSAGE));
            if let Some(index) = raising {
                return index;
            }
            sleep(Duration::from_millis(2)).await;
        }
    };
    let index = timeout(TEST_TIMEOUT, find_member).await.expect("no member raises the level");
    cluster.kill(index);
    cluster.start(index);
}

/// Waits until all members report the newest level.
async fn await_newest_level(cluster: &mut Cluster) {
    cluster.wait_until_ready().await;
    let until_raised = async {
        while reported_levels(cluster).await.iter().any(|level| *level != NEWEST_LEVEL) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TEST_TIMEOUT, until_raised).await.expect("not all voters are at the newest level");
}

/// Restarts a member as the old version, first with its data and then with its data deleted, and
/// checks that the member exits with a clear message. With the new version the member can join
/// again.
async fn check_old_version_is_refused(cluster: &mut Cluster, index: usize, old: LevelRange) {
    cluster.kill(index);
    cluster.start_with_levels(index, old);
    let supported_formats = format!("knows formats up to {}", old.newest());
    expect_exit(cluster, index, &[&format!("is in format {NEWEST_LEVEL}"), &supported_formats])
        .await;

    cluster.wipe(index);
    cluster.start_with_levels(index, old);
    let message =
        format!("the cluster uses format level {NEWEST_LEVEL}, but this version of mesoform");
    expect_exit(cluster, index, &[&message, "run the version that the other voters run"]).await;
    cluster.wipe(index);
    cluster.start_with_levels(index, new_version());
    await_newest_level(cluster).await;
}

/// Waits until a member has exited, and checks that its log contains these strings.
async fn expect_exit(cluster: &mut Cluster, index: usize, texts: &[&str]) {
    let until_exit = async {
        while !cluster.has_ended(index) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    let has_exited = timeout(TEST_TIMEOUT, until_exit).await.is_ok();
    for text in texts {
        assert!(
            has_exited && cluster.has_logged(index, text),
            "member {index}: {}",
            cluster.log_tail(index)
        );
    }
    cluster.kill(index);
}
