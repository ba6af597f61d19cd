use super::Api;
use super::concurrency::oldest_key_request;
use super::errors::as_client_error;
use super::transaction::{NOT_CREATED, TxnOutcome, get_op};
use crate::mvcc::Interval;
use crate::watch::KeyEvents;
use bytes::Bytes;
use mesoform_etcd::pb::request_op::Request as Op;
use mesoform_etcd::pb::{
    CampaignRequest, CampaignResponse, DeleteRangeRequest, EventType, KeyValue, LeaderKey,
    LeaderRequest, LeaderResponse, ProclaimRequest, ProclaimResponse, PutRequest, ResignRequest,
    ResignResponse, ResponseHeader,
};
use mesoform_etcd::server::Election;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, async_trait};

/// Maximum number of queued responses per observer.
const QUEUE_CAPACITY: usize = 4;

type LeaderSender = mpsc::Sender<Result<LeaderResponse, Status>>;

#[async_trait]
impl Election for Api {
    type ObserveStream = ReceiverStream<Result<LeaderResponse, Status>>;

    async fn campaign(
        &self,
        request: Request<CampaignRequest>,
    ) -> Result<Response<CampaignResponse>, Status> {
        let CampaignRequest { name, lease, value } = self.accept_write(request)?;
        let lease = self.use_or_grant_lease(lease).await?;
        let key = Self::session_key(&name, lease);
        let outcome =
            self.create_candidate_key(&key, lease, &value).await.map_err(as_client_error)?;
        // The transaction has one operation, which reads an existing key or creates a new one.
        let existing = outcome.found(0);
        let rev = existing.map_or(outcome.header.revision, |kv| kv.create_revision);
        let own_key = LeaderKey { name: name.clone(), key, rev, lease };
        // Removes the key if the client cancels the call, so that it does not block other candidates.
        let candidate = Candidate { api: self.clone(), key: Some(own_key.clone()) };
        // A client that repeats its campaign may send another value.
        if existing.is_some_and(|kv| kv.value != value) {
            self.proclaim_as(&own_key, value).await?;
        }
        self.wait_until_first(&name, rev).await?;
        // If the client's lease ended during the wait, its key is gone, and another candidate may lead.
        if self.header_if_exists(&own_key.key, rev).await?.is_none() {
            return Err(not_leader());
        }
        let leader = candidate.keep_key();
        Ok(Response::new(CampaignResponse { header: Some(outcome.header), leader }))
    }

    async fn proclaim(
        &self,
        request: Request<ProclaimRequest>,
    ) -> Result<Response<ProclaimResponse>, Status> {
        let ProclaimRequest { leader, value } = self.accept_write(request)?;
        let mut leader = leader.ok_or_else(no_leader_key)?;
        leader.lease = self.use_or_grant_lease(leader.lease).await?;
        let header = self.proclaim_as(&leader, value).await?;
        Ok(Response::new(ProclaimResponse { header: Some(header) }))
    }

    async fn leader(
        &self,
        request: Request<LeaderRequest>,
    ) -> Result<Response<LeaderResponse>, Status> {
        let (leader, revision) = self.oldest_key(&request.into_inner().name).await?;
        let kv = leader.ok_or_else(|| Status::unknown("election: no leader"))?;
        let header = Some(self.headers.at(revision));
        Ok(Response::new(LeaderResponse { header, kv: Some(kv) }))
    }

    async fn observe(
        &self,
        request: Request<LeaderRequest>,
    ) -> Result<Response<Self::ObserveStream>, Status> {
        let end = self.end_of_stream(&request);
        let name = request.into_inner().name;
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY + 1);
        let api = self.clone();
        tokio::spawn(async move {
            // Reserve a slot, so that the final error also reaches an observer whose queue is full.
            let Ok(last_slot) = sender.clone().try_reserve_owned() else { return };
            let status = tokio::select! {
                result = api.send_leaders(&name, &sender) => match result {
                    Ok(()) => return,
                    Err(status) => status,
                },
                status = end => status,
                () = sender.closed() => return,
            };
            last_slot.send(Err(status));
        });
        Ok(Response::new(ReceiverStream::new(receiver)))
    }

    async fn resign(
        &self,
        request: Request<ResignRequest>,
    ) -> Result<Response<ResignResponse>, Status> {
        let leader = self.accept_write(request)?.leader.ok_or_else(no_leader_key)?;
        let header = Some(self.resign_as(&leader).await?);
        Ok(Response::new(ResignResponse { header }))
    }
}

impl Api {
    /// Creates the candidate's key, or reads it if it exists.
    async fn create_candidate_key(
        &self,
        key: &Bytes,
        lease: i64,
        value: &Bytes,
    ) -> Result<TxnOutcome, Status> {
        let put =
            PutRequest { key: key.clone(), value: value.clone(), lease, ..Default::default() };
        let (success, failure) = (vec![Op::RequestPut(put)], vec![get_op(key)]);
        self.txn_if_create_revision(key, NOT_CREATED, success, failure).await
    }

    async fn proclaim_as(
        &self,
        leader: &LeaderKey,
        value: Bytes,
    ) -> Result<ResponseHeader, Status> {
        let LeaderKey { key, rev, lease, .. } = leader;
        let put = PutRequest { key: key.clone(), value, lease: *lease, ..Default::default() };
        let put = vec![Op::RequestPut(put)];
        let outcome = self.txn_if_create_revision(key, *rev, put, Vec::new()).await;
        let outcome = outcome.map_err(as_client_error)?;
        if !outcome.succeeded {
            return Err(not_leader());
        }
        Ok(outcome.header)
    }

    async fn resign_as(&self, leader: &LeaderKey) -> Result<ResponseHeader, Status> {
        let delete = DeleteRangeRequest { key: leader.key.clone(), ..Default::default() };
        let delete = vec![Op::RequestDeleteRange(delete)];
        let deleted = self.txn_if_create_revision(&leader.key, leader.rev, delete, Vec::new());
        Ok(deleted.await.map_err(as_client_error)?.header)
    }

    /// Sends each leader and each of its proclaimed values, until the client disconnects or an error occurs.
    async fn send_leaders(&self, name: &Bytes, sender: &LeaderSender) -> Result<(), Status> {
        loop {
            let (leader, mut revision) = self.oldest_key(name).await?;
            let kv = match leader {
                Some(kv) => kv,
                None => match self.next_candidate(name, revision).await? {
                    Some(kv) => kv,
                    None => continue,
                },
            };
            revision = revision.max(kv.mod_revision);
            let interval = Interval::new(&kv.key, &Bytes::new());
            self.send_leader(kv, revision, sender).await?;
            let mut key_events =
                KeyEvents::after(revision, interval, &self.state, &self.event_buffer);
            while let Some(event) = key_events.next().await? {
                match (event.r#type(), event.kv) {
                    (EventType::Put, Some(kv)) => {
                        let revision = kv.mod_revision;
                        self.send_leader(kv, revision, sender).await?;
                    }
                    _ => break,
                }
            }
        }
    }

    /// Waits for the first candidate key of an election that had no candidates at `revision`.
    /// `None` if a compaction has removed the events since then.
    async fn next_candidate(
        &self,
        name: &Bytes,
        revision: i64,
    ) -> Result<Option<KeyValue>, Status> {
        let queue = oldest_key_request(name);
        let queue = Interval::new(&queue.key, &queue.range_end);
        let mut key_events = KeyEvents::after(revision, queue, &self.state, &self.event_buffer);
        while let Some(event) = key_events.next().await? {
            if event.r#type() == EventType::Put {
                return Ok(event.kv);
            }
        }
        Ok(None)
    }

    async fn send_leader(
        &self,
        kv: KeyValue,
        revision: i64,
        sender: &LeaderSender,
    ) -> Result<(), Status> {
        let header = Some(self.headers.at(revision));
        let sent = sender.send(Ok(LeaderResponse { header, kv: Some(kv) })).await;
        sent.map_err(|_| Status::cancelled("the client has disconnected"))
    }
}

fn not_leader() -> Status {
    Status::unknown("election: not leader")
}

fn no_leader_key() -> Status {
    Status::unknown("\"leader\" field must be provided")
}

/// A guard that deletes the candidate's key on drop, unless the candidate was elected.
struct Candidate {
    api: Api,
    key: Option<LeaderKey>,
}

impl Candidate {
    /// Keeps the key, since the candidate was elected, and returns it.
    fn keep_key(mut self) -> Option<LeaderKey> {
        self.key.take()
    }
}

impl Drop for Candidate {
    fn drop(&mut self) {
        if let Some(key) = self.key.take() {
            let api = self.api.clone();
            // If this fails, the key disappears with its lease.
            tokio::spawn(async move { api.resign_as(&key).await });
        }
    }
}
