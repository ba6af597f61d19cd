use super::{FaultyServer, ServerFault};
use mesoform_etcd::client::KvClient;
use mesoform_etcd::pb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest,
    PutResponse, RangeRequest, RangeResponse, TxnRequest, TxnResponse,
};
use mesoform_etcd::server::Kv;
use tonic::transport::Channel;
use tonic::{Request, Response, Status, async_trait};

/// One in this number of requests is affected.
const FAULT_INTERVAL: u64 = 15;
/// A saved response is replayed once it is this many requests old.
const MIN_AGE: u64 = 40;

impl FaultyServer {
    fn kv(&self) -> KvClient<Channel> {
        KvClient::new(self.voter.clone())
    }

    /// Returns an old response for this key, if the key has changed since.
    fn old_response(&self, key: &bytes::Bytes, fresh: &RangeResponse) -> Option<RangeResponse> {
        let count = self.count_request();
        let mut reads = self.shared.reads.lock().unwrap();
        let (read_at, old) = reads.entry(key.clone()).or_insert_with(|| (count, fresh.clone()));
        let is_old = count > *read_at + MIN_AGE && old.kvs != fresh.kvs;
        if !is_old {
            return None;
        }
        let old = old.clone();
        reads.insert(key.clone(), (count, fresh.clone()));
        Some(old)
    }
}

#[async_trait]
impl Kv for FaultyServer {
    async fn range(
        &self,
        request: Request<RangeRequest>,
    ) -> Result<Response<RangeResponse>, Status> {
        let request = request.into_inner();
        let fresh = self.kv().range(request.clone()).await?;
        if !request.range_end.is_empty() || request.serializable {
            return Ok(fresh);
        }
        let old = self.old_response(&request.key, fresh.get_ref());
        match (self.fault, old) {
            (ServerFault::StaleRead, Some(old)) => Ok(Response::new(old)),
            (ServerFault::StaleReadWithFreshHeader, Some(old)) => {
                let header = fresh.get_ref().header;
                Ok(Response::new(RangeResponse { header, ..old }))
            }
            _ => Ok(fresh),
        }
    }

    async fn put(&self, request: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        let request = request.into_inner();
        if self.is_affected(ServerFault::LostWrite, FAULT_INTERVAL) {
            let range = RangeRequest { key: request.key, ..Default::default() };
            let mut header = self.kv().range(range).await?.into_inner().header;
            if let Some(header) = &mut header {
                header.revision += 1;
            }
            return Ok(Response::new(PutResponse { header, prev_kv: None }));
        }
        if self.is_affected(ServerFault::DoubledWrite, FAULT_INTERVAL) {
            self.kv().put(request.clone()).await?;
        }
        if self.is_affected(ServerFault::FailedWriteIsApplied, FAULT_INTERVAL) {
            self.kv().put(request).await?;
            return Err(Status::unavailable("etcdserver: no leader"));
        }
        self.kv().put(request).await
    }

    async fn delete_range(
        &self,
        request: Request<DeleteRangeRequest>,
    ) -> Result<Response<DeleteRangeResponse>, Status> {
        self.kv().delete_range(request.into_inner()).await
    }

    async fn txn(&self, request: Request<TxnRequest>) -> Result<Response<TxnResponse>, Status> {
        let mut request = request.into_inner();
        let writes = !request.success.is_empty();
        if matches!(self.fault, ServerFault::IgnoredConditions | ServerFault::NoFence) && writes {
            request.compare.clear();
        }
        self.kv().txn(request).await
    }

    async fn compact(
        &self,
        request: Request<CompactionRequest>,
    ) -> Result<Response<CompactionResponse>, Status> {
        self.kv().compact(request.into_inner()).await
    }
}
