//! Runs a workload with clients, watchers, leases and elections while members are killed, paused and disconnected.

use crate::checked::support::{Cluster, Kind};
use crate::checked::workload::{extend_in_long_test_mode, run_workload};
use mesoform_checks::WorkloadConfig;
use std::time::Duration;

const WORKLOAD: WorkloadConfig = WorkloadConfig {
    clients: 10,
    watchers: 5,
    lease_clients: 3,
    requests_progress: true,
    pause_ms: (1, 10),
};

async fn run_with_faults(name: &str, voters: usize, length: Duration) {
    let mut cluster = Cluster::up(Kind::Mesoform, voters).await.unwrap();
    run_workload(&mut cluster, name, WORKLOAD, extend_in_long_test_mode(length)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_voters_pass_all_checks_under_faults() {
    run_with_faults("three voters", 3, Duration::from_secs(18)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_voters_pass_all_checks_under_faults() {
    run_with_faults("five voters", 5, Duration::from_secs(15)).await;
}
