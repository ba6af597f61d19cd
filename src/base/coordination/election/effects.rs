//! Executes the effects of a candidacy. Each returns an input for [`super::candidate::Candidate`].

use super::candidate::{Effect, Input};
use crate::call::{ATTEMPT_TIMEOUT, describe_status, retry};
use crate::keys::{candidate_key, election_prefix, prefix_end};
use crate::list::{position_of, range};
use crate::op::created_at_revision;
use crate::pool::{Pool, VoterConnection};
use crate::watch::wait_until_deleted;
use crate::{CoordinationError, Result, request_stream};
use futures::stream::FuturesUnordered;
use mesoform_etcd::client::{KvClient, LeaseClient};
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::response_op::Response;
use mesoform_etcd::pb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, PutRequest, RangeRequest,
    RequestOp, SortOrder, SortTarget, TxnRequest, TxnResponse,
};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};
use tokio_stream::StreamExt;
use tonic::{Code, Status};

const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Timeout for revoking a lease, which otherwise expires by itself.
const REVOKE_TIMEOUT: Duration = Duration::from_secs(2);

/// The parameters of a candidacy.
pub(super) struct Candidacy {
    pub(super) pool: Arc<Pool>,
    pub(super) election: String,
    /// The value of the candidate's key, which other clients read to find the leader.
    pub(super) candidate: Vec<u8>,
    pub(super) ttl: Duration,
}

impl Candidacy {
    /// The candidate's key.
    pub(super) fn key(&self, lease: i64) -> String {
        self.pool.key(&candidate_key(&self.election, lease))
    }

    /// Executes an effect. Repeats it while the quorum (the key-value store) is not available,
    /// except for renewals, which the candidate repeats itself.
    pub(super) async fn perform(self: Arc<Self>, effect: Effect) -> Result<Input> {
        loop {
            match self.attempt(&effect).await {
                Err(CoordinationError::Unavailable { what, cause }) => {
                    tracing::debug!(
                        election = self.election,
                        what,
                        cause,
                        "a request for the election failed; trying again"
                    );
                    sleep(RETRY_DELAY).await;
                }
                done => return done,
            }
        }
    }

    async fn attempt(&self, effect: &Effect) -> Result<Input> {
        match effect {
            Effect::Grant => self.grant().await,
            Effect::Join { lease } => self.join(*lease).await,
            Effect::WatchOwnKey { lease, created } => {
                wait_until_deleted(&self.pool, self.key(*lease).into_bytes(), created.next())
                    .await?;
                Ok(Input::OwnKeyGone)
            }
            Effect::FindPredecessor { revision } => self.find_predecessor(*revision).await,
            Effect::WatchPredecessor { key, from } => {
                wait_until_deleted(&self.pool, key.clone(), *from).await?;
                Ok(Input::PredecessorGone)
            }
            Effect::Renew { lease, timeout } => Ok(self.renew(*lease, *timeout).await),
        }
    }

    /// Requests a lease. Safe to repeat: if a response is lost, the unused lease has no keys and
    /// expires by itself.
    async fn grant(&self) -> Result<Input> {
        let sent = Instant::now();
        let ttl = i64::try_from(self.ttl.as_secs()).unwrap_or(i64::MAX);
        let granted = retry(&self.pool, "lease", ATTEMPT_TIMEOUT, |connection| async move {
            LeaseClient::new(connection.channel).lease_grant(LeaseGrantRequest { ttl, id: 0 }).await
        })
        .await?;
        // After a slow grant, little of the lease's time would be left.
        let sent = match sent.elapsed() > self.ttl / 6 {
            true => {
                match timeout(self.ttl, self.renew_at(self.pool.connection(), granted.id)).await {
                    Ok(Input::Renewed { sent }) => sent,
                    _ => sent,
                }
            }
            false => sent,
        };
        Ok(Input::Granted { lease: granted.id, sent })
    }

    /// Creates the candidate's key. Safe to repeat: the key contains the lease id, so no other
    /// candidate uses it.
    async fn join(&self, lease: i64) -> Result<Input> {
        let request = self.join_request(lease);
        let joined = retry(&self.pool, "join", ATTEMPT_TIMEOUT, |connection| {
            let request = request.clone();
            async move { KvClient::new(connection.channel).txn(request).await }
        })
        .await;
        match joined {
            Ok(answer) => Ok(Input::Joined {
                quorum_id: quorum_id_of(&answer)?,
                revision: created_at(&answer)?,
            }),
            Err(CoordinationError::Refused { cause, .. }) if cause.contains("lease not found") => {
                Ok(Input::LeaseGone)
            }
            Err(error) => Err(error),
        }
    }

    fn join_request(&self, lease: i64) -> TxnRequest {
        let key = self.key(lease).into_bytes();
        let value = self.candidate.clone().into();
        let put = PutRequest { key: key.clone().into(), value, lease, ..Default::default() };
        let get = RangeRequest { key: key.clone().into(), ..Default::default() };
        TxnRequest {
            compare: vec![created_at_revision(key, 0)],
            success: vec![RequestOp { request: Some(Request::RequestPut(put)) }],
            failure: vec![RequestOp { request: Some(Request::RequestRange(get)) }],
        }
    }

    async fn find_predecessor(&self, revision: i64) -> Result<Input> {
        let prefix = self.pool.key(&election_prefix(&self.election));
        let request = RangeRequest {
            range_end: prefix_end(&prefix).into(),
            key: prefix.into(),
            limit: 1,
            sort_order: SortOrder::Descend.into(),
            sort_target: SortTarget::Create.into(),
            max_create_revision: revision - 1,
            keys_only: true,
            ..Default::default()
        };
        let answer = range(&self.pool, "election", request).await?;
        let at = position_of(&answer)?;
        let key = answer.kvs.into_iter().next().map(|kv| kv.key.to_vec());
        Ok(Input::PredecessorFound { key, at })
    }

    /// Begins a further attempt after each `interval`, and takes the first answer. The candidacy's end limits this.
    async fn renew(&self, lease: i64, interval: Duration) -> Input {
        let mut attempts = FuturesUnordered::new();
        loop {
            let connection = self.pool.connection();
            attempts.push(self.renew_at(connection.clone(), lease));
            if let Ok(Some(answer)) = timeout(interval, attempts.next()).await {
                return answer;
            }
            if !self.pool.is_working(&connection) {
                self.pool.switch_voter(&connection, "no answer to the renewal in time");
            }
        }
    }

    /// After an error, the next call uses another voter.
    async fn renew_at(&self, connection: VoterConnection, lease: i64) -> Input {
        let sent = Instant::now();
        let cause = match keep_alive(&connection, lease).await {
            Ok(Some(ttl)) if ttl > 0 => return Input::Renewed { sent },
            // etcd reports a TTL of 0 if the lease does not exist.
            Ok(Some(_)) => return Input::LeaseGone,
            Ok(None) => "no answer to the renewal".to_owned(),
            Err(status) if status.code() == Code::NotFound => return Input::LeaseGone,
            Err(status) => describe_status(&status),
        };
        tracing::debug!(election = self.election, cause, "the lease was not renewed");
        self.pool.switch_voter(&connection, &cause);
        Input::NotRenewed
    }

    /// Revokes the lease, so that the next candidate need not wait until it expires.
    pub(super) async fn revoke(&self, lease: i64) {
        let revoked = retry(&self.pool, "resign", ATTEMPT_TIMEOUT, |connection| async move {
            LeaseClient::new(connection.channel)
                .lease_revoke(LeaseRevokeRequest { id: lease })
                .await
        });
        if let Ok(Err(error)) = timeout(REVOKE_TIMEOUT, revoked).await {
            tracing::debug!(%error, election = self.election, "the lease was not revoked; it will expire");
        }
    }
}

/// The id of the quorum that has created the key. Returns `Unavailable` if the voter does not know
/// the id yet, so that [`Candidacy::perform`] repeats the request.
fn quorum_id_of(answer: &TxnResponse) -> Result<u64> {
    match answer.header.map_or(0, |header| header.cluster_id) {
        0 => Err(CoordinationError::Unavailable {
            what: "join",
            cause: "the voter does not know its cluster yet".to_owned(),
        }),
        quorum_id => Ok(quorum_id),
    }
}

/// The create revision of the key, which this transaction or an earlier attempt has created.
fn created_at(answer: &TxnResponse) -> Result<i64> {
    let invalid = |cause| CoordinationError::InvalidResponse { what: "join", cause };
    if answer.succeeded {
        return answer.header.map(|header| header.revision).ok_or(invalid("it has no header"));
    }
    match answer.responses.first().and_then(|first| first.response.as_ref()) {
        Some(Response::ResponseRange(found)) => {
            found.kvs.first().map(|kv| kv.create_revision).ok_or(invalid("the key is missing"))
        }
        _ => Err(invalid("it has the wrong type")),
    }
}

/// Renews a lease. Returns its TTL; none if the stream ended without a response.
async fn keep_alive(
    connection: &VoterConnection,
    id: i64,
) -> std::result::Result<Option<i64>, Status> {
    // As in etcd's client, the stream of requests stays open until the response.
    let (requests, _open) = request_stream::open_with(LeaseKeepAliveRequest { id });
    let mut client = LeaseClient::new(connection.channel.clone());
    let mut answers = client.lease_keep_alive(requests).await?.into_inner();
    Ok(answers.message().await?.map(|answer| answer.ttl))
}
