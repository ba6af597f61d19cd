use super::Interval;
use crate::commands::Command;
use crate::commands::command::Kind;
use bytes::Bytes;
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, SortOrder, SortTarget, TxnRequest,
};
use std::collections::BTreeSet;

/// etcd's default for `--max-txn-ops`.
const MAX_TXN_OPS: usize = 128;
/// Largest depth of nested transactions. prost cannot decode messages that are nested more than 100
/// deep, and each nested transaction adds two messages: the operation and the transaction in it.
const MAX_DEPTH: usize = 32;

/// Why a request is invalid, whatever the store contains. Checked before the request is proposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InvalidRequest {
    EmptyKey,
    ValueProvided,
    LeaseProvided,
    TooManyOps,
    DuplicateKey,
    InvalidSortOption,
    /// The command, or an operation of a transaction, is empty or unknown.
    EmptyOperation,
}

/// Checks a client's command before it is proposed.
///
/// # Errors
/// See [`InvalidRequest`].
pub fn check_command(command: &Command) -> Result<(), InvalidRequest> {
    match &command.kind {
        Some(Kind::Put(request)) => check_put(request),
        Some(Kind::DeleteRange(request)) => check_delete(request),
        Some(Kind::Txn(request)) => check_transaction(request),
        Some(
            Kind::Compact(_) | Kind::LeaseGrant(_) | Kind::LeaseRevoke(_) | Kind::RaiseLevel(_),
        ) => Ok(()),
        None => Err(InvalidRequest::EmptyOperation),
    }
}

/// Checks a transaction.
///
/// # Errors
/// See [`InvalidRequest`].
pub fn check_transaction(request: &TxnRequest) -> Result<(), InvalidRequest> {
    check_operations(request, MAX_TXN_OPS, MAX_DEPTH)?;
    check_changed_keys(&request.success)?;
    check_changed_keys(&request.failure).map(|_| ())
}

/// Checks a read.
///
/// # Errors
/// See [`InvalidRequest`].
pub fn check_range(request: &RangeRequest) -> Result<(), InvalidRequest> {
    check_key(&request.key)?;
    let is_valid_sort = SortOrder::try_from(request.sort_order).is_ok()
        && SortTarget::try_from(request.sort_target).is_ok();
    is_valid_sort.then_some(()).ok_or(InvalidRequest::InvalidSortOption)
}

fn check_put(request: &PutRequest) -> Result<(), InvalidRequest> {
    check_key(&request.key)?;
    if request.ignore_value && !request.value.is_empty() {
        return Err(InvalidRequest::ValueProvided);
    }
    if request.ignore_lease && request.lease != 0 {
        return Err(InvalidRequest::LeaseProvided);
    }
    Ok(())
}

fn check_delete(request: &DeleteRangeRequest) -> Result<(), InvalidRequest> {
    check_key(&request.key)
}

fn check_key(key: &Bytes) -> Result<(), InvalidRequest> {
    (!key.is_empty()).then_some(()).ok_or(InvalidRequest::EmptyKey)
}

/// Checks each operation, the number of operations, and the nesting depth. Nested transactions
/// share the budget `max_ops` with the outer transaction.
fn check_operations(
    request: &TxnRequest,
    max_ops: usize,
    depth: usize,
) -> Result<(), InvalidRequest> {
    let inner_depth = depth.checked_sub(1).ok_or(InvalidRequest::TooManyOps)?;
    let ops = request.compare.len().max(request.success.len()).max(request.failure.len());
    let remaining_ops = max_ops.checked_sub(ops).ok_or(InvalidRequest::TooManyOps)?;
    request.compare.iter().try_for_each(|compare| check_key(&compare.key))?;
    let mut operations = request.success.iter().chain(&request.failure);
    operations.try_for_each(|op| match &op.request {
        Some(Request::RequestRange(request)) => check_range(request),
        Some(Request::RequestPut(request)) => check_put(request),
        Some(Request::RequestDeleteRange(request)) => check_delete(request),
        Some(Request::RequestTxn(request)) => check_operations(request, remaining_ops, inner_depth),
        None => Err(InvalidRequest::EmptyOperation),
    })
}

/// The `may_repeat` argument of [`ChangedKeys::put`]: another operation may put the same key.
const MAY_REPEAT: bool = true;

/// The keys that the operations of a branch change.
#[derive(Default)]
struct ChangedKeys {
    puts: BTreeSet<Bytes>,
    deletes: Vec<Interval>,
}

impl ChangedKeys {
    fn put(&mut self, key: &Bytes, may_repeat: bool) -> Result<(), InvalidRequest> {
        let deleted = self.deletes.iter().any(|interval| interval.contains(key));
        let is_new = self.puts.insert(key.clone());
        if deleted || !(is_new || may_repeat) { Err(InvalidRequest::DuplicateKey) } else { Ok(()) }
    }
}

/// Checks that a transaction does not put a key twice, nor put and delete it. The two branches of a nested
/// transaction may put the same key, since only one of them is applied. Returns the keys that `ops` change.
fn check_changed_keys(ops: &[RequestOp]) -> Result<ChangedKeys, InvalidRequest> {
    let mut changed = ChangedKeys::default();
    for op in ops {
        if let Some(Request::RequestDeleteRange(delete)) = &op.request {
            // Like etcd, this check ignores open-ended deletions (`range_end` is `\0`). Clients may
            // rely on that.
            if delete.range_end.as_ref() != [0] {
                changed.deletes.push(Interval::new(&delete.key, &delete.range_end));
            }
        }
    }
    for op in ops {
        if let Some(Request::RequestTxn(inner)) = &op.request {
            let success = check_changed_keys(&inner.success)?;
            let failure = check_changed_keys(&inner.failure)?;
            success.puts.iter().try_for_each(|key| changed.put(key, !MAY_REPEAT))?;
            for key in &failure.puts {
                let may_repeat = success.puts.contains(key);
                changed.put(key, may_repeat)?;
            }
            changed.deletes.extend(success.deletes);
            changed.deletes.extend(failure.deletes);
        }
    }
    for op in ops {
        if let Some(Request::RequestPut(put)) = &op.request {
            changed.put(&put.key, !MAY_REPEAT)?;
        }
    }
    Ok(changed)
}
