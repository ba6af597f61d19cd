//! Runs a workload while faults are injected, and then checks the recorded history.

mod candidate;
mod nemesis;

pub use candidate::candidate;

use crate::checked::support::Cluster;
use mesoform_checks::{SeededRng, TestRun, Workload, WorkloadConfig};
use nemesis::Nemesis;
use std::time::Duration;
use tokio::task::JoinSet;

/// The number of candidates in the election.
const CANDIDATES: usize = 2;

/// The length of a test: ten times as long with `MESOFORM_LONG`.
pub fn extend_in_long_test_mode(length: Duration) -> Duration {
    let long = std::env::var_os("MESOFORM_LONG").is_some_and(|long| long != "0");
    if long { length * 10 } else { length }
}

/// Runs a workload while faults are injected for `length`. Panics if a checker finds a violation.
pub async fn run_workload(
    cluster: &mut Cluster,
    name: &str,
    config: WorkloadConfig,
    length: Duration,
) {
    let seed = SeededRng::seed();
    let mut rng = SeededRng::new(seed);
    let test_run = TestRun::new();
    let grpc_channels = cluster.grpc_channels();
    let workload = Workload::start(&test_run, config, &mut rng, &grpc_channels);
    let mut candidates = JoinSet::new();
    for index in 0..CANDIDATES {
        candidates.spawn(candidate(test_run.clone(), cluster.coordination(), rng.split(), index));
    }
    let faults = Nemesis::new(rng.split()).inject_faults(cluster, &test_run, length).await;
    cluster.repair_and_start_all().await;
    test_run.stop.cancel();
    candidates.join_all().await;
    let result = workload.check(&grpc_channels).await;
    cluster.expect_alive();
    let faults = faults.join(", ");
    match result {
        Ok(summary) => {
            eprintln!("{name}: {summary}; {faults}");
            summary.expect_enough();
        }
        Err(failure) => panic!("{name}: {failure}\nMESOFORM_SEED={seed}; faults: {faults}"),
    }
}
