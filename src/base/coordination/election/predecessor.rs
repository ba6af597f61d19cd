//! Revokes the leases of processes that have ended, so that the next leader need not wait until they expire. This is
//! safe even if such a process still runs: it can write only while its key exists.

use crate::call::{ATTEMPT_TIMEOUT, retry};
use crate::keys::{election_prefix, prefix_end};
use crate::list::range;
use crate::observe::observe;
use crate::pool::Pool;
use crate::{CoordinationError, Leader, Result};
use mesoform_etcd::client::LeaseClient;
use mesoform_etcd::pb::{KeyValue, LeaseRevokeRequest, RangeRequest};
use std::convert::Infallible;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// Time limit for a connection to the leader.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two connections or attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// How many connections in a row must be refused before the process counts as ended.
const REQUIRED_REFUSALS: u32 = 2;

/// Revokes the leases of candidates that earlier processes of this service have left in `election`, and returns how
/// many there were. `is_ours` tells by a candidate's value whether it is from this service.
pub(crate) async fn revoke_predecessors(
    pool: &Pool,
    election: &str,
    is_ours: impl Fn(&[u8]) -> bool,
) -> Result<usize> {
    revoke(pool, election, |candidate| is_ours(&candidate.value)).await
}

async fn revoke(pool: &Pool, election: &str, is_dead: impl Fn(&KeyValue) -> bool) -> Result<usize> {
    let prefix = pool.key(&election_prefix(election));
    let range_end = prefix_end(&prefix).into();
    let request = RangeRequest { key: prefix.into(), range_end, ..Default::default() };
    let candidates = range(pool, "election", request).await?.kvs;
    let dead = candidates.iter().filter(|candidate| candidate.lease != 0 && is_dead(candidate));
    let mut revoked = 0;
    for id in dead.map(|candidate| candidate.lease) {
        let answer = retry(pool, "revoke", ATTEMPT_TIMEOUT, |connection| async move {
            LeaseClient::new(connection.channel).lease_revoke(LeaseRevokeRequest { id }).await
        });
        match answer.await {
            Ok(_) => revoked += 1,
            // The lease has already expired.
            Err(CoordinationError::Refused { cause, .. }) if cause.contains("lease not found") => {}
            Err(error) => return Err(error),
        }
    }
    Ok(revoked)
}

/// Ends the leadership of each leader of `election` whose process ends without resigning. `address` extracts the
/// `host:port` of a candidate's process from its value.
pub(crate) async fn revoke_dead_leaders(
    pool: &Arc<Pool>,
    election: &str,
    address: impl Fn(&[u8]) -> Option<String>,
) -> Infallible {
    let mut leaders = observe(pool, election);
    loop {
        let leader = leaders.borrow_and_update().clone();
        let listens_at = leader.as_ref().and_then(|leader| address(&leader.value));
        let ended = async {
            if let (Some(leader), Some(address)) = (leader, listens_at) {
                wait_until_process_ends(&address).await;
                tracing::info!(election, address, "the leader's process has ended");
                end_leadership(pool, election, &leader).await;
            }
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = ended => {}
            changed = leaders.changed() => if changed.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}

async fn end_leadership(pool: &Pool, election: &str, leader: &Leader) {
    let is_leader = |candidate: &KeyValue| candidate.create_revision == leader.revision;
    while let Err(error) = revoke(pool, election, is_leader).await {
        tracing::debug!(%error, election, "the lease of a dead leader is not revoked yet");
        sleep(RETRY_DELAY).await;
    }
}

/// Returns once nothing listens at `address` any more. Never returns if the host does not answer, or if no connection
/// has ever succeeded: the refusals could then come from a firewall.
async fn wait_until_process_ends(address: &str) {
    let (mut has_answered, mut refusals) = (false, 0);
    while refusals < REQUIRED_REFUSALS {
        match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Ok(mut stream)) => {
                (has_answered, refusals) = (true, 0);
                // The read returns when the connection is closed: by the server after its idle
                // timeout, or by the kernel when the process ends.
                let _ = stream.read(&mut [0]).await;
            }
            Ok(Err(error)) if has_answered && error.kind() == ErrorKind::ConnectionRefused => {
                refusals += 1;
            }
            _ => refusals = 0,
        }
        sleep(RETRY_DELAY).await;
    }
}
