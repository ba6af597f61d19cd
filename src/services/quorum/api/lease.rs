use super::Api;
use super::access::{ReadSize, check_may_write, unexpected_reply};
use super::errors::ttl_too_large;
use crate::commands::command::Kind;
use crate::commands::reply;
use crate::etcd_errors::reword_decode_error;
use crate::mvcc::{keys_of_lease, leases};
use futures::StreamExt;
use mesoform_etcd::pb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse,
    LeaseLeasesRequest, LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseStatus,
    LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
};
use mesoform_etcd::server::Lease;
use std::pin::pin;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming, async_trait};

/// Longest TTL in seconds, like in etcd.
const MAX_TTL: i64 = 9_000_000_000;
/// Maximum number of queued responses per client.
const QUEUE_CAPACITY: usize = 64;
/// Largest number of simultaneous renewals on one stream.
const MAX_CONCURRENT_RENEWALS: usize = 64;

#[async_trait]
impl Lease for Api {
    type LeaseKeepAliveStream = ReceiverStream<Result<LeaseKeepAliveResponse, Status>>;

    async fn lease_grant(
        &self,
        request: Request<LeaseGrantRequest>,
    ) -> Result<Response<LeaseGrantResponse>, Status> {
        check_may_write(&request)?;
        self.grant(request.into_inner()).await.map(Response::new)
    }

    async fn lease_revoke(
        &self,
        request: Request<LeaseRevokeRequest>,
    ) -> Result<Response<LeaseRevokeResponse>, Status> {
        check_may_write(&request)?;
        match self.propose(Kind::LeaseRevoke(request.into_inner())).await? {
            (reply::Kind::LeaseRevoke(mut response), term) => {
                self.headers.complete(&mut response.header, term);
                Ok(Response::new(response))
            }
            _ => Err(unexpected_reply()),
        }
    }

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        check_may_write(&request)?;
        self.check_required_leader(&request)?;
        let end = self.end_of_stream(&request);
        let api = self.clone();
        // Renewals run concurrently, so that the leader can confirm its leadership once for all of
        // them. The responses stay in order.
        let renewals = request.into_inner().map(move |request| {
            let api = api.clone();
            async move { api.keep_alive(request.map_err(reword_decode_error)?.id).await }
        });
        let (responses, stream) = mpsc::channel(QUEUE_CAPACITY + 1);
        tokio::spawn(async move {
            // Reserve a slot, so that the final status also reaches a client whose queue is full.
            let Ok(last_slot) = responses.clone().try_reserve_owned() else { return };
            let mut renewals = pin!(renewals.buffered(MAX_CONCURRENT_RENEWALS));
            let mut end = pin!(end);
            loop {
                let response = tokio::select! {
                    response = renewals.next() => response,
                    () = responses.closed() => return,
                    status = &mut end => {
                        last_slot.send(Err(status));
                        return;
                    }
                };
                let Some(response) = response else { return };
                let failed = response.is_err();
                if responses.send(response).await.is_err() || failed {
                    return;
                }
            }
        });
        Ok(Response::new(ReceiverStream::new(stream)))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<LeaseTimeToLiveRequest>,
    ) -> Result<Response<LeaseTimeToLiveResponse>, Status> {
        let LeaseTimeToLiveRequest { id, keys } = request.into_inner();
        let lease = self.leases.remaining_time(id).await?;
        self.read_index.wait().await?;
        let header = Some(self.headers.at(self.state.current().revision));
        if lease.remaining_ms == 0 && lease.granted == 0 {
            let not_found = LeaseTimeToLiveResponse { header, id, ttl: -1, ..Default::default() };
            return Ok(Response::new(not_found));
        }
        let keys = if keys {
            self.read(ReadSize::Unbounded, move |tables| keys_of_lease(tables, id)).await?
        } else {
            Vec::new()
        };
        let ttl = i64::try_from(lease.remaining_ms / 1000).unwrap_or(i64::MAX);
        Ok(Response::new(LeaseTimeToLiveResponse {
            header,
            id,
            ttl,
            granted_ttl: lease.granted,
            keys,
        }))
    }

    async fn lease_leases(
        &self,
        _: Request<LeaseLeasesRequest>,
    ) -> Result<Response<LeaseLeasesResponse>, Status> {
        self.read_index.wait().await?;
        let header = Some(self.headers.at(self.state.current().revision));
        let leases = self.read(ReadSize::Unbounded, leases).await?;
        let leases = leases.into_iter().map(|(id, _)| LeaseStatus { id }).collect();
        Ok(Response::new(LeaseLeasesResponse { header, leases }))
    }
}

impl Api {
    pub(super) async fn grant(
        &self,
        LeaseGrantRequest { ttl, id }: LeaseGrantRequest,
    ) -> Result<LeaseGrantResponse, Status> {
        if ttl > MAX_TTL {
            return Err(ttl_too_large());
        }
        // The id and the TTL are chosen here, since all voters must apply the command with the same result.
        let id = if id == 0 { (rand::random::<i64>() & i64::MAX).max(1) } else { id };
        let ttl = ttl.max(self.min_ttl.as_secs().cast_signed());
        match self.propose(Kind::LeaseGrant(LeaseGrantRequest { ttl, id })).await? {
            (reply::Kind::LeaseGrant(mut response), term) => {
                self.headers.complete(&mut response.header, term);
                Ok(response)
            }
            _ => Err(unexpected_reply()),
        }
    }

    async fn keep_alive(&self, id: i64) -> Result<LeaseKeepAliveResponse, Status> {
        let lease = self.leases.renew(id).await?;
        let ttl = if lease.remaining_ms == 0 { 0 } else { lease.granted };
        let header = Some(self.headers.at(self.state.current().revision));
        Ok(LeaseKeepAliveResponse { header, id, ttl })
    }
}
