//! Checks whether this cluster may use an external etcd.
//!
//! The etcd must be new enough, and the keys below the cluster's prefix must belong to this cluster. The first
//! service that uses the etcd stores the owner of the keys, and all other services compare that
//! owner with their own cluster. Otherwise two clusters with the same name and prefix would share
//! their elections.

use crate::call::{ATTEMPT_TIMEOUT, retry};
use crate::op::created_at_revision;
use crate::pool::Pool;
use crate::{CoordinationError, Result};
use mesoform_etcd::client::{KvClient, MaintenanceClient};
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::response_op::Response;
use mesoform_etcd::pb::{
    PutRequest, RangeRequest, RequestOp, StatusRequest, TxnRequest, TxnResponse,
};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The oldest version that mesoform is tested with.
const MIN_VERSION: (u32, u32) = (3, 4);
const MIN_VERSION_TEXT: &str = "3.4";
/// All keys of a cluster start with the prefix from the settings, followed by this string.
const KEY_PREFIX: &str = "/mesoform/";
/// Contains the name of the cluster that owns the keys, and the SHA-256 of that cluster's CA.
const OWNER_KEY: &str = "/mesoform/cluster";

/// Fails if this cluster may not use the etcd. Succeeds at once for the cluster's own quorum (the
/// bundled key-value store).
pub(crate) async fn check_external_etcd(pool: &Arc<Pool>) -> Result<()> {
    let Some(etcd) = &pool.external_etcd else { return Ok(()) };
    if etcd.verified.load(Ordering::Relaxed) {
        return Ok(());
    }
    check_version(pool).await?;
    claim_or_check_owner(pool, &etcd.owner).await?;
    etcd.verified.store(true, Ordering::Relaxed);
    Ok(())
}

async fn check_version(pool: &Pool) -> Result<()> {
    let status = retry(pool, "status", ATTEMPT_TIMEOUT, |connection| async move {
        MaintenanceClient::new(connection.channel).status(StatusRequest {}).await
    })
    .await?;
    match version(&status.version) {
        Some(version) if version >= MIN_VERSION => Ok(()),
        _ => Err(CoordinationError::TooOld {
            endpoint: pool.endpoint_name().to_owned(),
            found: status.version,
            wanted: MIN_VERSION_TEXT,
        }),
    }
}

/// The major and minor version.
fn version(text: &str) -> Option<(u32, u32)> {
    let mut parts = text.split('.');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

/// Stores `this_cluster` as the owner of the keys if they have no owner yet. Fails if another
/// cluster owns them.
async fn claim_or_check_owner(pool: &Pool, this_cluster: &str) -> Result<()> {
    let request = claim_request(pool.key(OWNER_KEY).into_bytes(), this_cluster);
    let answer = retry(pool, "claim", ATTEMPT_TIMEOUT, |connection| {
        let request = request.clone();
        async move { KvClient::new(connection.channel).txn(request).await }
    })
    .await?;
    match stored_owner(&answer) {
        Some(owner) if owner != this_cluster => Err(CoordinationError::OwnedByOther {
            keys: pool.key(KEY_PREFIX),
            owner,
            this_cluster: this_cluster.to_owned(),
        }),
        _ => Ok(()),
    }
}

/// Stores `owner` in `key`, or reads the key if it exists.
fn claim_request(key: Vec<u8>, owner: &str) -> TxnRequest {
    let (put_key, get_key) = (key.clone().into(), key.clone().into());
    let put = PutRequest { key: put_key, value: owner.to_owned().into(), ..Default::default() };
    let get = RangeRequest { key: get_key, ..Default::default() };
    TxnRequest {
        compare: vec![created_at_revision(key, 0)],
        success: vec![RequestOp { request: Some(Request::RequestPut(put)) }],
        failure: vec![RequestOp { request: Some(Request::RequestRange(get)) }],
    }
}

/// The owner that was stored before this request; `None` if this request has stored it.
fn stored_owner(answer: &TxnResponse) -> Option<String> {
    match answer.responses.first()?.response.as_ref()? {
        Response::ResponseRange(range) => {
            Some(String::from_utf8_lossy(&range.kvs.first()?.value).into_owned())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_parsed_and_compared_as_numbers() {
        assert_eq!(version("3.4.23"), Some((3, 4)));
        assert_eq!(version("3.5.0-alpha.1"), Some((3, 5)));
        for invalid in ["", "3", "3.x.1", "not_decided"] {
            assert_eq!(version(invalid), None, "{invalid}");
        }
        let passed =
            [(3, 3), (2, 9), (3, 4), (3, 10), (4, 0)].map(|version| version >= MIN_VERSION);
        assert_eq!(passed, [false, false, true, true, true]);
    }
}
