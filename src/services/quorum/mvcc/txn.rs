use super::tables::Tables;
use super::{Result, Writer, compare, delete, level, put, range};
use crate::commands::Refusal;
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::response_op::Response;
use mesoform_etcd::pb::{
    RangeRequest, RequestOp, ResponseHeader, ResponseOp, TxnRequest, TxnResponse,
};

/// The first level (version of the data format, see [`crate::levels`]) at which a transaction that
/// writes handles a negative revision like etcd.
const NEGATIVE_REVISION_LEVEL: u32 = 3;

/// Applies a transaction. Checks all operations first, so that it applies all or none of them.
pub(super) fn txn(writer: &mut Writer<'_>, request: &TxnRequest) -> Result<TxnResponse> {
    let branch = choose_branch(&writer.tables, request)?;
    check(writer, &branch)?;
    apply(writer, &branch)
}

/// All reads of a transaction; none if one of its branches writes.
pub fn reads_if_read_only(request: &TxnRequest) -> Option<Vec<&RangeRequest>> {
    let mut reads = Vec::new();
    for op in request.success.iter().chain(&request.failure) {
        match op.request.as_ref()? {
            Request::RequestRange(range) => reads.push(range),
            Request::RequestTxn(inner) => reads.extend(reads_if_read_only(inner)?),
            Request::RequestPut(_) | Request::RequestDeleteRange(_) => return None,
        }
    }
    Some(reads)
}

/// Answers a transaction that only reads (see [`reads_if_read_only`]).
///
/// # Errors
/// The transaction reads a compacted or future revision, or the storage failed.
pub fn read_txn(tables: &impl Tables, request: &TxnRequest) -> Result<TxnResponse> {
    let branch = choose_branch(tables, request)?;
    check_ranges(&branch, &|revision| check_revision(tables, revision))?;
    read_branch(tables, &branch)
}

fn read_branch(tables: &impl Tables, branch: &ChosenBranch<'_>) -> Result<TxnResponse> {
    let mut responses = Vec::with_capacity(branch.steps.len());
    for step in &branch.steps {
        let response = match step {
            Step::Txn(inner) => Response::ResponseTxn(read_branch(tables, inner)?),
            Step::Request(Request::RequestRange(request)) => {
                Response::ResponseRange(range::range(tables, request)?)
            }
            Step::Request(_) => return Err(Refusal::Unknown.into()),
        };
        responses.push(ResponseOp { response: Some(response) });
    }
    let header = Some(ResponseHeader { revision: tables.revision(), ..Default::default() });
    Ok(TxnResponse { header, succeeded: branch.succeeded, responses })
}

/// The branches that a transaction and its nested transactions take. All conditions are evaluated with the
/// state before the whole transaction.
struct ChosenBranch<'r> {
    succeeded: bool,
    steps: Vec<Step<'r>>,
}

enum Step<'r> {
    Request(&'r Request),
    Txn(ChosenBranch<'r>),
}

fn choose_branch<'r>(tables: &impl Tables, request: &'r TxnRequest) -> Result<ChosenBranch<'r>> {
    let succeeded = compare::all_hold(tables, &request.compare)?;
    let ops = if succeeded { &request.success } else { &request.failure };
    let steps = ops.iter().map(|op| choose_step(tables, op)).collect::<Result<_>>()?;
    Ok(ChosenBranch { succeeded, steps })
}

fn choose_step<'r>(tables: &impl Tables, op: &'r RequestOp) -> Result<Step<'r>> {
    match op.request.as_ref().ok_or(Refusal::Unknown)? {
        Request::RequestTxn(inner) => Ok(Step::Txn(choose_branch(tables, inner)?)),
        request => Ok(Step::Request(request)),
    }
}

/// Checks all puts, then all reads, and returns the first error, like etcd.
fn check(writer: &Writer<'_>, branch: &ChosenBranch<'_>) -> Result<()> {
    check_each(branch, &|request| match request {
        Request::RequestPut(request) => put::check(&writer.tables, request),
        _ => Ok(()),
    })?;
    check_ranges(branch, &|revision| {
        let tables = &writer.tables;
        // Older versions do not check negative revisions. So the check depends on the level in the
        // state, which changes at the same log entry for all voters.
        if revision < 0 && level(tables)? < NEGATIVE_REVISION_LEVEL {
            return Ok(());
        }
        check_revision(tables, revision)
    })
}

fn check_ranges(branch: &ChosenBranch<'_>, check: &impl Fn(i64) -> Result<()>) -> Result<()> {
    check_each(branch, &|request| match request {
        Request::RequestRange(request) => check(request.revision),
        _ => Ok(()),
    })
}

/// Like in etcd, a transaction refuses a negative revision below the compacted one (-1 if there was no compaction),
/// although a single range request would read the current state.
fn check_revision(tables: &impl Tables, revision: i64) -> Result<()> {
    if revision < 0 && revision < tables.compacted() {
        return Err(Refusal::Compacted.into());
    }
    range::check_revision(tables, revision)
}

fn check_each(branch: &ChosenBranch<'_>, check: &impl Fn(&Request) -> Result<()>) -> Result<()> {
    branch.steps.iter().try_for_each(|step| match step {
        Step::Txn(inner) => check_each(inner, check),
        Step::Request(request) => check(request),
    })
}

fn apply(writer: &mut Writer<'_>, branch: &ChosenBranch<'_>) -> Result<TxnResponse> {
    let mut responses = Vec::with_capacity(branch.steps.len());
    for step in &branch.steps {
        let response = match step {
            Step::Txn(inner) => Response::ResponseTxn(apply(writer, inner)?),
            Step::Request(request) => apply_request(writer, request)?,
        };
        responses.push(ResponseOp { response: Some(response) });
    }
    Ok(TxnResponse { header: writer.header(), succeeded: branch.succeeded, responses })
}

fn apply_request(writer: &mut Writer<'_>, request: &Request) -> Result<Response> {
    Ok(match request {
        Request::RequestRange(request) => {
            Response::ResponseRange(range::range(&writer.tables, request)?)
        }
        Request::RequestPut(request) => Response::ResponsePut(put::put(writer, request)?),
        Request::RequestDeleteRange(request) => {
            Response::ResponseDeleteRange(delete::delete_range(writer, request)?)
        }
        Request::RequestTxn(_) => return Err(Refusal::Unknown.into()),
    })
}
