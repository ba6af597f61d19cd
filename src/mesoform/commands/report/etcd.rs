//! Queries an external etcd for its state, with the credentials of this host's services.

use super::SERVICE_TIMEOUT;
use mesoform_cluster::report::{EtcdMember, EtcdView};
use mesoform_coordination::{describe_status, dial_etcd};
use mesoform_etcd::client::{KvClient, MaintenanceClient};
use mesoform_etcd::pb::{RangeRequest, StatusRequest};
use mesoform_identity::ExternalIdentity;
use mesoform_settings::{
    EtcdSettings, MasterSettings, QuorumClientSettings, SchedulerSettings, load,
};
use std::path::Path;
use std::time::Duration;

/// Shorter than [`SERVICE_TIMEOUT`], so that the other members are still reported if one does not respond.
const MEMBER_TIMEOUT: Duration = SERVICE_TIMEOUT.saturating_sub(Duration::from_millis(250));

/// The state of the external etcd, with the settings in the folder `etc`. `None` if the cluster
/// uses the bundled quorum (the key-value store) instead.
pub async fn query(etc: &Path) -> Option<EtcdView> {
    let quorum = settings(etc)?;
    let etcd = quorum.etcd.as_ref()?;
    let answers = quorum.endpoints.iter().map(|endpoint| query_member(endpoint, etcd));
    let reads = quorum.endpoints.iter().map(|endpoint| read(endpoint, etcd));
    let (members, reads) =
        tokio::join!(futures::future::join_all(answers), futures::future::join_all(reads));
    let error = match reads.iter().any(Result::is_ok) {
        true => None,
        false => reads.into_iter().find_map(Result::err),
    };
    let client = etcd.tls.as_ref().and_then(|tls| tls.client.as_ref());
    let not_after =
        client.and_then(|client| ExternalIdentity::certificate_expiry(&client.cert).ok());
    Some(EtcdView { members, error, not_after })
}

fn settings(etc: &Path) -> Option<QuorumClientSettings> {
    let master = load::<MasterSettings>(&etc.join("master.yml")).map(|settings| settings.quorum);
    let scheduler = || load::<SchedulerSettings>(&etc.join("scheduler.yml"));
    master.or_else(|_| scheduler().map(|settings| settings.quorum)).ok()
}

async fn query_member(endpoint: &str, etcd: &EtcdSettings) -> EtcdMember {
    let scheme = if etcd.tls.is_some() { "https" } else { "http" };
    let member = EtcdMember { endpoint: format!("{scheme}://{endpoint}"), ..Default::default() };
    let request = async {
        let channel = dial_etcd(endpoint, etcd).map_err(|e| e.to_string())?;
        let answer = MaintenanceClient::new(channel).status(StatusRequest {}).await;
        answer.map(tonic::Response::into_inner).map_err(|status| describe_status(&status))
    };
    let status = match with_timeout(request).await {
        Ok(status) => status,
        Err(error) => return EtcdMember { error: Some(error), ..member },
    };
    let header = status.header.unwrap_or_default();
    EtcdMember {
        version: status.version,
        member_id: header.member_id,
        leader_id: status.leader,
        term: status.raft_term,
        revision: header.revision,
        db_size: status.db_size,
        learner: status.is_learner,
        cluster_id: header.cluster_id,
        errors: status.errors,
        ..member
    }
}

/// Performs a linearizable read, which needs a Raft majority. Reads a key under the cluster's
/// prefix, since this client may lack permission for other keys.
async fn read(endpoint: &str, etcd: &EtcdSettings) -> Result<(), String> {
    let key = format!("{}/mesoform/consensus", etcd.prefix).into();
    with_timeout(async {
        let channel = dial_etcd(endpoint, etcd).map_err(|e| e.to_string())?;
        let range = RangeRequest { key, limit: 1, ..Default::default() };
        KvClient::new(channel)
            .range(range)
            .await
            .map(drop)
            .map_err(|status| describe_status(&status))
    })
    .await
}

/// Cancels a request after [`MEMBER_TIMEOUT`].
async fn with_timeout<T>(request: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let timeout_error = || Err(format!("no answer within {} ms", MEMBER_TIMEOUT.as_millis()));
    tokio::time::timeout(MEMBER_TIMEOUT, request).await.unwrap_or_else(|_| timeout_error())
}
