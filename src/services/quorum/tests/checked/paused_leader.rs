//! A leader that is paused with SIGSTOP does not notice that another leader was elected. After the
//! old leader is resumed, it must not serve stale reads.

use crate::checked::support::{Cluster, Kind, TEST_TIMEOUT};
use mesoform_checks::{
    Call, Change, ClientRequest, GrpcChannel, Keys, SeededRng, TestRun, Workload, WorkloadConfig,
    send_and_classify,
};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const ONLY_WATCHER: WorkloadConfig = WorkloadConfig {
    clients: 0,
    watchers: 1,
    lease_clients: 0,
    requests_progress: true,
    pause_ms: (1, 10),
};
const ROUNDS: usize = 4;

/// Requests wait at the paused leader while the other members elect a new one and write.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn resumed_leader_serves_no_stale_reads() {
    let mut cluster = Cluster::up(Kind::Mesoform, 3).await.unwrap();
    let test_run = TestRun::new();
    let mut rng = SeededRng::new(SeededRng::seed());
    let grpc_channels = cluster.grpc_channels();
    let workload = Workload::start(&test_run, ONLY_WATCHER, &mut rng, &grpc_channels);
    for round in 0..ROUNDS {
        let old = leader_except(&cluster, None).await;
        call(&test_run, &grpc_channels[old], put(round, "before")).await;
        cluster.pause(old);
        let new = leader_except(&cluster, Some(old)).await;
        call(&test_run, &grpc_channels[new], put(round, "after")).await;
        let mut waiting = JoinSet::new();
        for request in [read(), read(), put(round, "late"), read()] {
            let (test_run, grpc_channel) = (test_run.clone(), grpc_channels[old].clone());
            waiting.spawn(async move { call(&test_run, &grpc_channel, request).await });
        }
        // The requests must be in the socket buffers of the old leader before it is resumed.
        sleep(Duration::from_millis(100)).await;
        cluster.resume(old);
        timeout(TEST_TIMEOUT, waiting.join_all()).await.unwrap();
    }
    cluster.repair_and_start_all().await;
    match workload.check(&grpc_channels).await {
        Ok(summary) => eprintln!("paused leader: {summary}"),
        Err(failure) => panic!("{failure}"),
    }
}

/// Waits until a member other than `excluded` leads, and returns its index.
async fn leader_except(cluster: &Cluster, excluded: Option<usize>) -> usize {
    let find_leader = async {
        loop {
            for index in (0..cluster.len()).filter(|index| Some(*index) != excluded) {
                let reported =
                    timeout(Duration::from_millis(500), cluster.leader_seen_by(index)).await;
                if let Ok(Some(leader)) = reported
                    && Some(leader) != excluded
                {
                    return leader;
                }
            }
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TEST_TIMEOUT, find_leader).await.expect("there is no leader")
}

async fn call(test_run: &TestRun, grpc_channel: &GrpcChannel, request: ClientRequest) {
    let sent_at = test_run.clock.tick();
    let outcome =
        send_and_classify(grpc_channel, &request, &test_run.clock, Duration::from_secs(10)).await;
    test_run.calls.lock().unwrap().push(Call {
        client: test_run.unique_number(),
        sent_at,
        request,
        outcome,
    });
}

fn put(round: usize, what: &str) -> ClientRequest {
    let value = format!("{what} {round}");
    let change = Change::Put { key: "k/1".to_owned(), value, lease: 0 };
    ClientRequest::Write { guard: None, changes: vec![change] }
}

fn read() -> ClientRequest {
    ClientRequest::Read { keys: Keys::One("k/1".to_owned()), serializable: false, revision: 0 }
}
