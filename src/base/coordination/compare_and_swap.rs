use crate::call::{ATTEMPT_TIMEOUT, retry};
use crate::op::modified_at_revision;
use crate::pool::Pool;
use crate::{Entry, Op, Result};
use mesoform_etcd::client::KvClient;
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::response_op::Response;
use mesoform_etcd::pb::{RangeRequest, RequestOp, TxnRequest};

/// The result of [`crate::Coordination::compare_and_swap`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CasResult {
    /// The value was written.
    Done,
    /// The key does not have the expected mod revision. Contains its current entry, if there is
    /// one. If the response to an earlier attempt was lost, that attempt may have written the
    /// entry, so callers must compare the value.
    Conflict(Option<Entry>),
}

/// Writes `key` with compare-and-swap; see [`crate::Coordination::compare_and_swap`]. Repeats the request if
/// there is no response: at most one attempt writes the value, and later attempts report that value
/// as a conflict.
pub(crate) async fn compare_and_swap(
    pool: &Pool,
    key: &str,
    value: String,
    expected: Option<&Entry>,
    others: Vec<Op>,
) -> Result<CasResult> {
    let add_prefix = |key: &str| pool.key(key);
    let ops = others.into_iter().chain([Op::put(key, value)]);
    let get = RangeRequest { key: pool.key(key).into(), ..Default::default() };
    let request = TxnRequest {
        compare: vec![modified_at_revision(
            pool.key(key).into_bytes(),
            expected.map_or(0, |entry| entry.mod_revision),
        )],
        success: ops.map(|op| op.request(add_prefix)).collect(),
        failure: vec![RequestOp { request: Some(Request::RequestRange(get)) }],
    };
    let answer = retry(pool, "claim", ATTEMPT_TIMEOUT, |connection| {
        let request = request.clone();
        async move { KvClient::new(connection.channel).txn(request).await }
    })
    .await?;
    if answer.succeeded {
        return Ok(CasResult::Done);
    }
    let found = answer.responses.into_iter().find_map(|op| match op.response {
        Some(Response::ResponseRange(range)) => range.kvs.into_iter().next(),
        _ => None,
    });
    Ok(CasResult::Conflict(found.map(|kv| Entry::from(kv).without_prefix(pool.prefix()))))
}
