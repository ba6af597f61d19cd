//! Tests with large values over slow links. The transfer of each value takes longer than the
//! heartbeat interval or the election timeout.

use crate::checked::support::{Cluster, Kind, TEST_TIMEOUT};
use mesoform_checks::{Change, ClientRequest, send_request};
use std::time::Duration;
use tokio::time::timeout;

const VALUE_BYTES: usize = 1_000_000;
const VALUES: usize = 6;

/// The heartbeat interval is 100 ms.
#[tokio::test]
async fn transfer_longer_than_heartbeat_interval_keeps_the_leader() {
    write_without_leader_change(Duration::from_millis(500)).await;
}

/// The election timeout is 0.5 s.
#[tokio::test]
async fn transfer_longer_than_election_timeout_keeps_the_leader() {
    write_without_leader_change(Duration::from_secs(2)).await;
}

async fn write_without_leader_change(transfer_time: Duration) {
    let mut cluster = Cluster::up(Kind::Mesoform, 3).await.unwrap();
    let leader = cluster.leader().await.expect("there is no leader");
    let term = cluster.status(leader).await.raft_term;
    cluster.slow_down(VALUE_BYTES / usize::try_from(transfer_time.as_millis()).unwrap());
    for number in 0..VALUES {
        let value = number.to_string().repeat(VALUE_BYTES);
        let put = Change::Put { key: format!("k/{number}"), value, lease: 0 };
        let put = ClientRequest::Write { guard: None, changes: vec![put] };
        let write_result =
            timeout(TEST_TIMEOUT, send_request(&cluster.grpc_channel(leader), &put)).await;
        let write_result = write_result.expect("a write has timed out");
        assert!(
            write_result.is_ok(),
            "value {number}: {write_result:?}; {}",
            cluster.log_tail(leader)
        );
    }
    assert_eq!(cluster.status(leader).await.raft_term, term, "{}", cluster.log_tail(leader));
    cluster.expect_alive();
}
