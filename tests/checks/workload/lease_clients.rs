use super::channel::GrpcChannel;
use super::test_run::{LEASED_KEY_PREFIX, TestRun};
use crate::{LeaseHistory, Renewal, SeededRng};
use mesoform_etcd::client::{KvClient, LeaseClient};
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, PutRequest, RequestOp, TxnRequest,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tonic::Status;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);
/// In seconds.
const TTL: i64 = 2;

/// Creates one lease after another, renews each for a random time, and then revokes or abandons it.
pub async fn lease_client(
    test_run: Arc<TestRun>,
    grpc_channels: Vec<GrpcChannel>,
    mut rng: SeededRng,
) -> Vec<LeaseHistory> {
    let mut lease_histories = Vec::new();
    while !test_run.stop.is_cancelled() {
        let grpc_channel = grpc_channels[rng.index(grpc_channels.len())].clone();
        match grant_lease(&test_run, &grpc_channel).await {
            Some(mut lease) => {
                if keep_lease(&test_run, &grpc_channels, &mut rng, &mut lease).await {
                    lease_histories.push(lease);
                }
            }
            None => sleep(rng.millis(50, 200)).await,
        }
    }
    lease_histories
}

/// Creates a lease. Returns `None` if the result is unknown.
async fn grant_lease(test_run: &TestRun, grpc_channel: &GrpcChannel) -> Option<LeaseHistory> {
    let mut client = LeaseClient::new(grpc_channel.clone());
    let sent_at = test_run.elapsed();
    let granted = client.lease_grant(LeaseGrantRequest { ttl: TTL, id: 0 });
    let granted = timeout(REQUEST_TIMEOUT, granted).await.ok()?.ok()?.into_inner();
    let renewal = Renewal { sent_at, completed_at: test_run.elapsed(), renewed: true };
    let ttl = Duration::from_secs(granted.ttl.cast_unsigned());
    Some(LeaseHistory {
        id: granted.id,
        ttl,
        renewals: vec![renewal],
        revoked: None,
        ended_at: None,
    })
}

/// Attaches two keys to the lease, and renews it for a random time. Returns false if the keys may be missing: then the
/// lease's end cannot be observed.
async fn keep_lease(
    test_run: &TestRun,
    grpc_channels: &[GrpcChannel],
    rng: &mut SeededRng,
    lease: &mut LeaseHistory,
) -> bool {
    let mut member = rng.index(grpc_channels.len());
    if !matches!(
        timeout(REQUEST_TIMEOUT, attach_keys(&grpc_channels[member], lease.id)).await,
        Ok(Ok(()))
    ) {
        return false;
    }
    let until = test_run.elapsed() + rng.millis(0, 8000);
    while test_run.elapsed() < until && !test_run.stop.is_cancelled() {
        sleep(lease.ttl / 4).await;
        let sent_at = test_run.elapsed();
        let response = timeout(REQUEST_TIMEOUT, renew(&grpc_channels[member], lease.id)).await;
        let ttl = response.ok().and_then(Result::ok);
        if ttl.is_none() {
            member = rng.index(grpc_channels.len());
        }
        let (completed_at, renewed) = (test_run.elapsed(), ttl.is_some_and(|ttl| ttl > 0));
        lease.renewals.push(Renewal { sent_at, completed_at, renewed });
        let has_expired = ttl == Some(0);
        if has_expired {
            return true;
        }
    }
    if rng.percent(20) {
        lease.revoked = Some(test_run.elapsed());
        let mut client = LeaseClient::new(grpc_channels[member].clone());
        let revoked = client.lease_revoke(LeaseRevokeRequest { id: lease.id });
        // If the revocation fails, the lease expires instead.
        let _ = timeout(REQUEST_TIMEOUT, revoked).await;
    }
    true
}

/// Attaches two keys, so that the end of the lease is one revision with two events.
async fn attach_keys(grpc_channel: &GrpcChannel, lease: i64) -> Result<(), Status> {
    let put = |key: String| {
        let (key, value) = (key.into(), "leased".into());
        RequestOp {
            request: Some(Request::RequestPut(PutRequest {
                key,
                value,
                lease,
                ..Default::default()
            })),
        }
    };
    let success = vec![put(lease_key(lease)), put(format!("{}/too", lease_key(lease)))];
    let request = TxnRequest { success, ..Default::default() };
    KvClient::new(grpc_channel.clone()).txn(request).await.map(drop)
}

/// The key whose deletion shows when a lease ends.
pub fn lease_key(lease: i64) -> String {
    format!("{LEASED_KEY_PREFIX}{lease:x}")
}

/// Renews a lease. Returns its time to live in seconds, or 0 if it does not exist.
async fn renew(grpc_channel: &GrpcChannel, id: i64) -> Result<i64, Status> {
    let once = tokio_stream::once(LeaseKeepAliveRequest { id });
    let mut client = LeaseClient::new(grpc_channel.clone());
    let mut responses = client.lease_keep_alive(once).await?.into_inner();
    let response = responses.message().await?;
    response.map(|response| response.ttl).ok_or_else(|| Status::unavailable("no response"))
}
