use super::Api;
use super::access::unexpected_reply;
use crate::commands::command::Kind;
use crate::commands::reply;
use bytes::Bytes;
use mesoform_etcd::pb::compare::{CompareResult, CompareTarget, TargetUnion};
use mesoform_etcd::pb::request_op::Request as Op;
use mesoform_etcd::pb::response_op::Response as Answer;
use mesoform_etcd::pb::{
    Compare, KeyValue, RangeRequest, RequestOp, ResponseHeader, ResponseOp, TxnRequest,
};
use tonic::Status;

/// The create revision of a key that does not exist.
pub(super) const NOT_CREATED: i64 = 0;

/// The result of a transaction.
pub(super) struct TxnOutcome {
    pub header: ResponseHeader,
    pub succeeded: bool,
    pub responses: Vec<ResponseOp>,
}

impl TxnOutcome {
    /// The first key in the response to the operation at `index`, if that operation is a read.
    pub fn found(&self, index: usize) -> Option<&KeyValue> {
        match &self.responses.get(index)?.response {
            Some(Answer::ResponseRange(range)) => range.kvs.first(),
            _ => None,
        }
    }
}

impl Api {
    /// Applies `success` if the create revision of `key` is `revision`, otherwise `failure`. If
    /// `revision` is [`NOT_CREATED`], the condition is that the key does not exist.
    pub(super) async fn txn_if_create_revision(
        &self,
        key: &Bytes,
        revision: i64,
        success: Vec<Op>,
        failure: Vec<Op>,
    ) -> Result<TxnOutcome, Status> {
        let compare = Compare {
            result: CompareResult::Equal as i32,
            target: CompareTarget::Create as i32,
            key: key.clone(),
            target_union: Some(TargetUnion::CreateRevision(revision)),
            range_end: Bytes::new(),
        };
        let ops =
            |ops: Vec<Op>| ops.into_iter().map(|op| RequestOp { request: Some(op) }).collect();
        let request =
            TxnRequest { compare: vec![compare], success: ops(success), failure: ops(failure) };
        match self.propose(Kind::Txn(request)).await? {
            (reply::Kind::Txn(mut response), term) => {
                self.headers.complete(&mut response.header, term);
                let header = response.header.unwrap_or_default();
                Ok(TxnOutcome {
                    header,
                    succeeded: response.succeeded,
                    responses: response.responses,
                })
            }
            _ => Err(unexpected_reply()),
        }
    }
}

/// The operation that reads one key.
pub(super) fn get_op(key: &Bytes) -> Op {
    Op::RequestRange(RangeRequest { key: key.clone(), ..Default::default() })
}
