use super::Api;
use super::access::unexpected_reply;
use super::concurrency::oldest_key_request;
use super::errors::as_client_error;
use super::transaction::{NOT_CREATED, get_op};
use crate::commands::command::Kind;
use crate::commands::reply;
use bytes::Bytes;
use mesoform_etcd::pb::request_op::Request as Op;
use mesoform_etcd::pb::{
    DeleteRangeRequest, LockRequest, LockResponse, PutRequest, ResponseHeader, UnlockRequest,
    UnlockResponse,
};
use mesoform_etcd::server::Lock;
use tonic::{Request, Response, Status, async_trait};

/// etcd's error for a client whose lease has ended.
const SESSION_EXPIRED: &str = "mutex: session is expired";
/// The indexes of the two operations in the transaction of [`Api::lock`].
const OWN_KEY: usize = 0;
const OLDEST_KEY: usize = 1;

#[async_trait]
impl Lock for Api {
    async fn lock(&self, request: Request<LockRequest>) -> Result<Response<LockResponse>, Status> {
        let LockRequest { name, lease } = self.accept_write(request)?;
        let lease = self.use_or_grant_lease(lease).await?;
        let key = Self::session_key(&name, lease);
        let put = PutRequest { key: key.clone(), lease, ..Default::default() };
        let oldest_key = || Op::RequestRange(oldest_key_request(&name));
        let success = vec![Op::RequestPut(put), oldest_key()];
        let failure = vec![get_op(&key), oldest_key()];
        let outcome = self.txn_if_create_revision(&key, NOT_CREATED, success, failure).await;
        let outcome = outcome.map_err(as_client_error)?;
        let existing = outcome.found(OWN_KEY);
        let own_create_revision = existing.map_or(outcome.header.revision, |kv| kv.create_revision);
        // Removes the key if the client cancels the call, so that the key does not block other
        // clients.
        let pending = PendingLock { api: self.clone(), key: Some(key.clone()) };
        let oldest = outcome.found(OLDEST_KEY);
        let is_first = oldest.is_none_or(|oldest| oldest.create_revision == own_create_revision);
        let header = if is_first {
            outcome.header
        } else {
            self.wait_until_first(&name, own_create_revision).await?;
            // If the client's lease ended during the wait, its key is gone, and another client may have the lock.
            let header = self.header_if_exists(&key, own_create_revision).await?;
            header.ok_or_else(|| Status::unknown(SESSION_EXPIRED))?
        };
        Ok(Response::new(LockResponse { header: Some(header), key: pending.keep_key() }))
    }

    async fn unlock(
        &self,
        request: Request<UnlockRequest>,
    ) -> Result<Response<UnlockResponse>, Status> {
        let key = self.accept_write(request)?.key;
        let header = self.remove(key).await.map_err(as_client_error)?;
        Ok(Response::new(UnlockResponse { header }))
    }
}

impl Api {
    async fn remove(&self, key: Bytes) -> Result<Option<ResponseHeader>, Status> {
        let request = DeleteRangeRequest { key, ..Default::default() };
        match self.propose(Kind::DeleteRange(request)).await? {
            (reply::Kind::DeleteRange(mut response), term) => {
                self.headers.complete(&mut response.header, term);
                Ok(response.header)
            }
            _ => Err(unexpected_reply()),
        }
    }
}

/// A guard that deletes the client's key on drop, unless the client has acquired the lock.
struct PendingLock {
    api: Api,
    key: Option<Bytes>,
}

impl PendingLock {
    /// Keeps the key, since the client has the lock, and returns it.
    fn keep_key(mut self) -> Bytes {
        self.key.take().unwrap_or_default()
    }
}

impl Drop for PendingLock {
    fn drop(&mut self) {
        if let Some(key) = self.key.take() {
            let api = self.api.clone();
            // If this fails, the key disappears with its lease.
            tokio::spawn(async move { api.remove(key).await });
        }
    }
}
