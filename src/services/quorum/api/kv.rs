use super::Api;
use super::access::{ReadSize, check_may_write, unexpected_reply};
use crate::commands::command::Kind;
use crate::commands::reply;
use crate::mvcc::{
    check_range, check_transaction, normalize_compares, range, read_txn, reads_if_read_only,
};
use mesoform_etcd::pb::response_op::Response as Answer;
use mesoform_etcd::pb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest,
    PutResponse, RangeRequest, RangeResponse, TxnRequest, TxnResponse,
};
use mesoform_etcd::server::Kv;
use tonic::{Request, Response, Status, async_trait};

#[async_trait]
impl Kv for Api {
    async fn range(
        &self,
        request: Request<RangeRequest>,
    ) -> Result<Response<RangeResponse>, Status> {
        self.check_required_leader(&request)?;
        let request = request.into_inner();
        check_range(&request)?;
        if !request.serializable {
            self.read_index.wait().await?;
        }
        let size = if request.range_end.is_empty() { ReadSize::Small } else { ReadSize::Unbounded };
        let mut response = self.read(size, move |tables| range(tables, &request)).await?;
        self.headers.complete(&mut response.header, self.leadership.term());
        Ok(Response::new(response))
    }

    async fn put(&self, request: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        check_may_write(&request)?;
        match self.propose(Kind::Put(request.into_inner())).await? {
            (reply::Kind::Put(mut response), term) => {
                self.headers.complete(&mut response.header, term);
                Ok(Response::new(response))
            }
            _ => Err(unexpected_reply()),
        }
    }

    async fn delete_range(
        &self,
        request: Request<DeleteRangeRequest>,
    ) -> Result<Response<DeleteRangeResponse>, Status> {
        check_may_write(&request)?;
        match self.propose(Kind::DeleteRange(request.into_inner())).await? {
            (reply::Kind::DeleteRange(mut response), term) => {
                self.headers.complete(&mut response.header, term);
                Ok(Response::new(response))
            }
            _ => Err(unexpected_reply()),
        }
    }

    async fn txn(&self, request: Request<TxnRequest>) -> Result<Response<TxnResponse>, Status> {
        check_may_write(&request)?;
        let mut request = request.into_inner();
        normalize_compares(&mut request);
        if let Some(reads) = reads_if_read_only(&request) {
            // A transaction that only reads needs no log entry.
            let serializable = !reads.is_empty() && reads.iter().all(|range| range.serializable);
            let has_ranges = request.compare.iter().any(|compare| !compare.range_end.is_empty())
                || reads.iter().any(|range| !range.range_end.is_empty());
            let size = if has_ranges { ReadSize::Unbounded } else { ReadSize::Small };
            return self.read_transaction(request, serializable, size).await;
        }
        match self.propose(Kind::Txn(request)).await? {
            (reply::Kind::Txn(mut response), term) => {
                self.headers.complete(&mut response.header, term);
                clear_nested_headers(&mut response);
                Ok(Response::new(response))
            }
            _ => Err(unexpected_reply()),
        }
    }

    async fn compact(
        &self,
        request: Request<CompactionRequest>,
    ) -> Result<Response<CompactionResponse>, Status> {
        check_may_write(&request)?;
        match self.propose(Kind::Compact(request.into_inner())).await? {
            (reply::Kind::Compact(mut response), term) => {
                self.headers.complete(&mut response.header, term);
                Ok(Response::new(response))
            }
            _ => Err(unexpected_reply()),
        }
    }
}

impl Api {
    async fn read_transaction(
        &self,
        request: TxnRequest,
        serializable: bool,
        size: ReadSize,
    ) -> Result<Response<TxnResponse>, Status> {
        check_transaction(&request)?;
        if !serializable {
            self.read_index.wait().await?;
        }
        let mut response = self.read(size, move |tables| read_txn(tables, &request)).await?;
        self.headers.complete(&mut response.header, self.leadership.term());
        clear_nested_headers(&mut response);
        Ok(Response::new(response))
    }
}

/// Like in etcd, the response of a nested transaction has an empty header.
fn clear_nested_headers(response: &mut TxnResponse) {
    for inner in &mut response.responses {
        if let Some(Answer::ResponseTxn(inner)) = &mut inner.response {
            inner.header = Some(Default::default());
            clear_nested_headers(inner);
        }
    }
}
