//! Regularly checks the voter (the server of the key-value store) in use, and switches to another
//! voter if the current one does not answer or knows no leader. The checks are needed since a voter
//! that hangs, or is partitioned from the other voters, does not close its connections.

use crate::pool::{Pool, VoterConnection};
use mesoform_etcd::client::MaintenanceClient;
use mesoform_etcd::pb::StatusRequest;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(1);
/// The interval after the checks of all voters have failed.
const INTERVAL_WHEN_ALL_FAIL: Duration = Duration::from_secs(2);

/// Starts the checks, which end when the pool is dropped.
pub(crate) fn start(pool: &Arc<Pool>) {
    tokio::spawn(run(Arc::downgrade(pool)));
}

async fn run(pool: Weak<Pool>) {
    let mut failures = 0;
    while let Some(pool) = pool.upgrade() {
        failures = match check_or_switch(&pool, failures + 1 >= pool.voter_count()).await {
            true => 0,
            false => failures + 1,
        };
        let all_fail = failures >= pool.voter_count();
        drop(pool);
        sleep(if all_fail { INTERVAL_WHEN_ALL_FAIL } else { CHECK_INTERVAL }).await;
    }
}

/// Returns whether the voter in use is healthy. If not, switches to another one. `is_last`: all others have failed.
async fn check_or_switch(pool: &Pool, is_last: bool) -> bool {
    let (connection, began) = (pool.connection(), Instant::now());
    let problem = find_problem(pool, &connection).await;
    // One voter that hangs is no sign of an overload.
    if problem.is_none() || is_last {
        pool.patience.record_answer(began.elapsed());
    }
    match problem {
        None => true,
        Some(cause) => {
            pool.switch_voter(&connection, &cause);
            false
        }
    }
}

/// Returns why the voter is unhealthy. A rejected status request does not count, since other requests may work.
async fn find_problem(pool: &Pool, connection: &VoterConnection) -> Option<String> {
    let mut client = MaintenanceClient::new(connection.channel.clone());
    match timeout(pool.patience.adapt(TIMEOUT), client.status(StatusRequest {})).await {
        Ok(Ok(status)) => {
            let has_leader = status.get_ref().leader != 0;
            pool.record_status(connection.endpoint_index, has_leader);
            (!has_leader).then(|| "the voter knows no leader".into())
        }
        // tonic reports a broken connection as `Unknown`.
        Ok(Err(status)) if matches!(status.code(), Code::Unavailable | Code::Unknown) => {
            Some(status.message().into())
        }
        Ok(Err(_)) => None,
        Err(_) => Some("the voter does not answer".into()),
    }
}
