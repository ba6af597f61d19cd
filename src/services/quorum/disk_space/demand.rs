use crate::commands::Command;
use crate::commands::command::Kind;
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::{RequestOp, TxnRequest};

/// How a command affects disk usage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpaceDemand {
    /// The command takes space until the data that it writes are deleted.
    NeedsSpace,
    /// Takes a little space. Most of these commands delete keys, whose space a later compaction frees.
    NeedsLittle,
    /// Frees space.
    FreesSpace,
}

impl SpaceDemand {
    pub fn of(command: &Command) -> Self {
        match &command.kind {
            Some(Kind::Put(_) | Kind::LeaseGrant(_)) => Self::NeedsSpace,
            Some(Kind::Txn(request)) if contains_put(request) => Self::NeedsSpace,
            Some(
                Kind::Txn(_) | Kind::DeleteRange(_) | Kind::LeaseRevoke(_) | Kind::RaiseLevel(_),
            )
            | None => Self::NeedsLittle,
            Some(Kind::Compact(_)) => Self::FreesSpace,
        }
    }
}

fn contains_put(request: &TxnRequest) -> bool {
    let mut ops = request.success.iter().chain(&request.failure);
    ops.any(|op: &RequestOp| match &op.request {
        Some(Request::RequestPut(_)) => true,
        Some(Request::RequestTxn(inner)) => contains_put(inner),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_etcd::pb::{DeleteRangeRequest, PutRequest};

    #[test]
    fn transaction_with_any_put_needs_space() {
        let txn = |request: Request| {
            let success = vec![RequestOp { request: Some(request) }];
            TxnRequest { success, ..Default::default() }
        };
        let delete = txn(Request::RequestDeleteRange(DeleteRangeRequest::default()));
        let put = txn(Request::RequestPut(PutRequest::default()));
        let nested = txn(Request::RequestTxn(put.clone()));
        let demands = [delete, put, nested].map(|txn| SpaceDemand::of(&Kind::Txn(txn).into()));
        assert_eq!(
            demands,
            [SpaceDemand::NeedsLittle, SpaceDemand::NeedsSpace, SpaceDemand::NeedsSpace]
        );
    }
}
