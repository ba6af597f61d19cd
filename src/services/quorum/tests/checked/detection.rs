//! The checkers detect each fault of a faulty server. That server is a proxy in front of a healthy
//! cluster member.

use crate::checked::faulty_server::{ServerFault, serve};
use crate::checked::support::{Cluster, Kind, TEST_TIMEOUT};
use crate::checked::workload::candidate;
use mesoform_checks::{
    Failure, Rule, RunSummary, SeededRng, TestRun, Workload, WorkloadConfig, grpc_channel,
};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

const WORKLOAD: WorkloadConfig = WorkloadConfig {
    clients: 4,
    watchers: 3,
    lease_clients: 0,
    requests_progress: true,
    pause_ms: (1, 10),
};
const LEASE_WORKLOAD: WorkloadConfig = WorkloadConfig {
    clients: 0,
    watchers: 1,
    lease_clients: 3,
    requests_progress: true,
    pause_ms: (1, 10),
};
const ELECTION_WORKLOAD: WorkloadConfig = WorkloadConfig {
    clients: 0,
    watchers: 1,
    lease_clients: 0,
    requests_progress: true,
    pause_ms: (1, 10),
};
const CANDIDATES: usize = 3;
/// The minimum number of calls in each run.
const CALLS: u64 = 400;
/// The maximum number of runs for each fault.
const MAX_RUNS: usize = 10;

/// Runs a workload through a server with this fault, for at least `length`.
async fn run_and_check(
    cluster: &Cluster,
    fault: ServerFault,
    config: WorkloadConfig,
    length: Duration,
) -> Result<RunSummary, Failure> {
    let server = serve(cluster, fault).await;
    let test_run = TestRun::new();
    let mut rng = SeededRng::new(SeededRng::seed());
    let workload =
        Workload::start(&test_run, config, &mut rng, &[grpc_channel(server.channel(cluster))]);
    let mut candidates = JoinSet::new();
    for index in 0..CANDIDATES {
        candidates.spawn(candidate(
            test_run.clone(),
            server.coordination(cluster),
            rng.split(),
            index,
        ));
    }
    sleep(length).await;
    if config.clients > 0 {
        test_run.until_done(CALLS, TEST_TIMEOUT).await;
    }
    test_run.stop.cancel();
    candidates.join_all().await;
    // The history is read directly from the member, not through the faulty server.
    workload.check(&[cluster.grpc_channel(0)]).await
}

async fn expect_detected(
    faults: &[(ServerFault, &[Rule])],
    config: WorkloadConfig,
    length: Duration,
) {
    for (fault, rules) in faults {
        let rule = detected_rule(*fault, rules, config, length).await;
        eprintln!("{fault:?} was detected: {rule:?}");
    }
}

/// Repeats the workload until a violation of one of these rules is found, and returns the rule. A
/// short run may not trigger a fault, or the fault may show up as a violation of another rule.
async fn detected_rule(
    fault: ServerFault,
    rules: &[Rule],
    config: WorkloadConfig,
    length: Duration,
) -> Rule {
    let mut results = Vec::new();
    while results.len() < MAX_RUNS {
        let cluster = Cluster::up(Kind::Mesoform, 1).await.unwrap();
        match run_and_check(&cluster, fault, config, length).await {
            Err(Failure::Violation(found)) if rules.contains(&found.rule) => return found.rule,
            other => results.push(other),
        }
    }
    panic!("{fault:?} was not detected: {results:?}")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn correct_server_passes() {
    let config = WorkloadConfig { lease_clients: 2, ..WORKLOAD };
    let mut summaries = Vec::new();
    // In a short run on a slow machine, there may be no elected leader or lease.
    while summaries.len() < MAX_RUNS {
        let cluster = Cluster::up(Kind::Mesoform, 1).await.unwrap();
        let length = Duration::from_millis(2500);
        let summary = run_and_check(&cluster, ServerFault::Nothing, config, length).await.unwrap();
        summary.expect_enough();
        if summary.leases > 0 && summary.fenced > 0 {
            return;
        }
        summaries.push(summary.to_string());
    }
    panic!("too few elections or leases: {summaries:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_reads_and_writes_are_detected() {
    let linearizable = &[Rule::Linearizable][..];
    let faults = [
        (ServerFault::StaleRead, linearizable),
        (ServerFault::StaleReadWithFreshHeader, linearizable),
        (ServerFault::LostWrite, &[Rule::Linearizable, Rule::Durable]),
        (ServerFault::DoubledWrite, &[Rule::Linearizable, Rule::RequestedOnce]),
        (ServerFault::FailedWriteIsApplied, &[Rule::Linearizable, Rule::RequestedOnce]),
        (ServerFault::IgnoredConditions, linearizable),
    ];
    expect_detected(&faults, WORKLOAD, Duration::from_millis(500)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes"]
async fn wrong_watch_events_are_detected_long() {
    let faults = [
        (ServerFault::SkippedEvent, &[Rule::WatchComplete][..]),
        (ServerFault::DoubledEvent, &[Rule::WatchUnique]),
        (ServerFault::SwappedResponses, &[Rule::WatchOrdered]),
        (ServerFault::SplitRevision, &[Rule::WatchAtomic]),
        (ServerFault::LateStart, &[Rule::WatchComplete]),
        (ServerFault::NoPrevious, &[Rule::WatchCorrect]),
        (ServerFault::EarlyProgress, &[Rule::WatchProgress]),
    ];
    expect_detected(&faults, WORKLOAD, Duration::from_millis(500)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn early_lease_expiry_is_detected() {
    let faults: [(_, &[Rule]); 1] = [(ServerFault::EarlyExpiry, &[Rule::LeaseExpiredEarly])];
    expect_detected(&faults, LEASE_WORKLOAD, Duration::from_millis(2500)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes"]
async fn missing_lease_expiry_is_detected_long() {
    let mut results = Vec::new();
    // In a short run on a slow machine, there may be no lease.
    while results.len() < MAX_RUNS {
        let cluster = Cluster::up(Kind::Mesoform, 1).await.unwrap();
        let length = Duration::from_millis(500);
        match run_and_check(&cluster, ServerFault::NoExpiry, LEASE_WORKLOAD, length).await {
            Err(Failure::LeasesNeverExpire) => return,
            other => results.push(other),
        }
    }
    panic!("leases that never expire were not detected: {results:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_of_deposed_leaders_are_detected() {
    let faults: [(_, &[Rule]); 1] = [(ServerFault::NoFence, &[Rule::Fenced])];
    expect_detected(&faults, ELECTION_WORKLOAD, Duration::from_secs(6)).await;
}
