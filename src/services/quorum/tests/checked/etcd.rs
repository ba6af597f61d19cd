//! The checkers find no violations in etcd itself.

use crate::checked::support::{Cluster, Kind, TEST_TIMEOUT};
use crate::checked::workload::{extend_in_long_test_mode, run_workload};
use mesoform_checks::{SeededRng, TestRun, Workload, WorkloadConfig};
use std::time::Duration;
use tokio::time::sleep;

/// A workload without leases and progress notifications, since etcd 3.4 has known bugs in both:
/// notifications can arrive before the events (etcd-io/etcd#15220), and a paused leader confirms
/// renewals of leases that then expire.
const WORKLOAD: WorkloadConfig = WorkloadConfig {
    clients: 10,
    watchers: 3,
    lease_clients: 0,
    requests_progress: false,
    pause_ms: (1, 10),
};

/// The minimum number of calls in the test of leases.
const MIN_LEASE_CALLS: u64 = 50;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn three_etcd_members_pass_all_checks_under_faults() {
    let Some(mut cluster) = Cluster::up(Kind::Etcd, 3).await else { return };
    run_workload(&mut cluster, "etcd", WORKLOAD, extend_in_long_test_mode(Duration::from_secs(10)))
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn etcd_leases_pass_all_checks_without_faults() {
    let Some(cluster) = Cluster::up(Kind::Etcd, 1).await else { return };
    let test_run = TestRun::new();
    let config = WorkloadConfig { clients: 2, lease_clients: 4, ..WORKLOAD };
    let grpc_channels = cluster.grpc_channels();
    let workload =
        Workload::start(&test_run, config, &mut SeededRng::new(SeededRng::seed()), &grpc_channels);
    sleep(Duration::from_secs(6)).await;
    test_run.until_done(MIN_LEASE_CALLS, TEST_TIMEOUT).await;
    match workload.check(&grpc_channels).await {
        Ok(summary) => assert!(summary.leases > 0, "{summary}"),
        Err(failure) => panic!("{failure}"),
    }
}
