//! Tests of transactions. In the expected values, `a=2 c1 m3 v2 l7` is a key with its value, create
//! revision, mod revision, version and lease.

use super::*;
use crate::commands::command::RaiseLevel;
use crate::commands::{Batch, Replies};
use crate::mvcc::{InvalidRequest, check_command};
use mesoform_etcd::pb::compare::{CompareResult, CompareTarget, TargetUnion};
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::response_op::Response;
use mesoform_etcd::pb::{Compare, RequestOp};
use prost::Message;

fn op(request: Request) -> RequestOp {
    RequestOp { request: Some(request) }
}

fn put_op(key: &str, value: &str) -> RequestOp {
    op(Request::RequestPut(put(key, value)))
}

fn get_op(key: &str) -> RequestOp {
    op(Request::RequestRange(RangeRequest { key: b(key), ..Default::default() }))
}

fn delete_op(key: &str, end: &str) -> RequestOp {
    let request = DeleteRangeRequest { key: b(key), range_end: b(end), prev_kv: false };
    op(Request::RequestDeleteRange(request))
}

fn condition(key: &str, result: CompareResult, value: TargetUnion) -> Compare {
    let target = match &value {
        TargetUnion::Version(_) => CompareTarget::Version,
        TargetUnion::CreateRevision(_) => CompareTarget::Create,
        TargetUnion::ModRevision(_) => CompareTarget::Mod,
        TargetUnion::Value(_) => CompareTarget::Value,
        TargetUnion::Lease(_) => CompareTarget::Lease,
    };
    Compare {
        result: result as i32,
        target: target as i32,
        key: b(key),
        target_union: Some(value),
        range_end: Bytes::new(),
    }
}

fn success(ops: Vec<RequestOp>) -> TxnRequest {
    TxnRequest { success: ops, ..Default::default() }
}

fn evaluate(store: &mut Store, compare: Compare) -> bool {
    store.txn(TxnRequest { compare: vec![compare], ..Default::default() }).unwrap().succeeded
}

#[test]
fn all_changes_share_a_revision_and_reads_see_them() {
    let mut store = Store::new();
    let ops = vec![put_op("a", "1"), get_op("a"), put_op("b", "1")];
    let response = store.txn(success(ops)).unwrap();
    assert_eq!(response.header.unwrap().revision, 2);
    let Some(Response::ResponseRange(range)) = &response.responses[1].response else { panic!() };
    assert_eq!(show(&range.kvs[0]), "a=1 c2 m2 v1");
    assert_eq!(store.all(0).unwrap(), ["a=1 c2 m2 v1", "b=1 c2 m2 v1"]);
    assert_eq!(store.changes.len(), 1);
}

#[test]
fn key_can_be_created_and_deleted_in_one_revision() {
    let mut store = Store::new();
    store.put("a", "1");
    store.txn(success(vec![put_op("a", "2"), put_op("b", "1"), delete_op("a", "\0")])).unwrap();
    assert_eq!(store.all(0).unwrap(), Vec::<String>::new());
    assert_eq!(store.all(3).unwrap(), Vec::<String>::new());
    assert_eq!(store.all(2).unwrap(), ["a=1 c2 m2 v1"]);
    let Some(Change::Revision { events, .. }) = store.changes.last() else { panic!() };
    assert_eq!(events.len(), 4);
    store.compact(3).unwrap();
    assert_eq!(store.all(3).unwrap(), Vec::<String>::new());
}

/// A log entry must have the same result on all voters. So the result depends on the cluster's
/// level (version of the data format, see [`crate::levels`]), which the state machine contains, and
/// not on the version of mesoform that applies the entry.
#[test]
fn negative_revision_reads_newest_below_format_level_3() {
    let negative = RangeRequest { key: b("a"), revision: -1, ..Default::default() };
    let request = || success(vec![put_op("a", "2"), op(Request::RequestRange(negative.clone()))]);
    let mut store = Store::new();
    store.put("a", "1");
    store.compact(2).unwrap();
    store.txn(request()).unwrap();
    store.apply(Kind::RaiseLevel(RaiseLevel { level: 3 })).unwrap();
    assert_eq!(store.txn(request()), Err(Refusal::Compacted));
}

#[test]
fn conditions_choose_the_branch() {
    use CompareResult::*;
    let mut store = Store::new();
    store.put("a", "5");
    for (result, target, holds) in [
        (Equal, TargetUnion::Value(b("5")), true),
        (NotEqual, TargetUnion::Value(b("5")), false),
        (Greater, TargetUnion::Value(b("4")), true),
        (Equal, TargetUnion::Version(1), true),
        (Less, TargetUnion::CreateRevision(3), true),
        (Greater, TargetUnion::ModRevision(2), false),
        (Equal, TargetUnion::Lease(0), true),
    ] {
        assert_eq!(
            evaluate(&mut store, condition("a", result, target.clone())),
            holds,
            "{result:?} {target:?}"
        );
    }
    // The revisions and version of a missing key are 0, but comparing its value fails.
    assert!(evaluate(&mut store, condition("x", Equal, TargetUnion::CreateRevision(0))));
    assert!(evaluate(&mut store, condition("x", Equal, TargetUnion::Version(0))));
    assert!(!evaluate(&mut store, condition("x", NotEqual, TargetUnion::Value(b("5")))));
}

#[test]
fn range_condition_must_be_true_for_all_keys() {
    let mut store = Store::new();
    store.put("a", "1");
    store.put("b", "1");
    let all_changed_before = |revision| Compare {
        range_end: b("z"),
        ..condition("a", CompareResult::Less, TargetUnion::ModRevision(revision))
    };
    assert!(!evaluate(&mut store, all_changed_before(3)));
    assert!(evaluate(&mut store, all_changed_before(4)));
}

#[test]
fn nested_conditions_see_the_state_before_the_outermost_transaction() {
    let mut store = Store::new();
    let inner = TxnRequest {
        compare: vec![condition("a", CompareResult::Equal, TargetUnion::Version(0))],
        success: vec![put_op("b", "then")],
        failure: vec![put_op("b", "else")],
    };
    let outer = success(vec![put_op("a", "1"), op(Request::RequestTxn(inner))]);
    let response = store.txn(outer).unwrap();
    let Some(Response::ResponseTxn(inner)) = &response.responses[1].response else { panic!() };
    assert!(inner.succeeded);
    assert_eq!(store.all(0).unwrap(), ["a=1 c2 m2 v1", "b=then c2 m2 v1"]);
}

#[test]
fn failed_transaction_changes_nothing() {
    let mut store = Store::new();
    let missing_lease = op(Request::RequestPut(PutRequest { lease: 9, ..put("b", "1") }));
    let ops = vec![put_op("a", "1"), missing_lease];
    assert_eq!(store.txn(success(ops)), Err(Refusal::LeaseNotFound));
    let missing_key = op(Request::RequestPut(PutRequest { ignore_value: true, ..put("b", "") }));
    assert_eq!(store.txn(success(vec![put_op("a", "1"), missing_key])), Err(Refusal::KeyNotFound));
    let future = RangeRequest { key: b("a"), revision: 99, ..Default::default() };
    let future = op(Request::RequestRange(future));
    assert_eq!(store.txn(success(vec![put_op("a", "1"), future])), Err(Refusal::FutureRevision));
    assert_eq!(store.all(0).unwrap(), Vec::<String>::new());
    assert_eq!(store.revision(), 1);
    assert!(store.changes.is_empty());
}

#[test]
fn malformed_requests_have_distinct_errors() {
    let check = |kind: Kind| check_command(&kind.into());
    let txn = |ops| check(Kind::Txn(success(ops)));
    assert_eq!(check(Kind::Put(put("", "1"))), Err(InvalidRequest::EmptyKey));
    let value = PutRequest { ignore_value: true, ..put("a", "1") };
    assert_eq!(check(Kind::Put(value)), Err(InvalidRequest::ValueProvided));
    let lease = PutRequest { ignore_lease: true, lease: 1, ..put("a", "1") };
    assert_eq!(check(Kind::Put(lease)), Err(InvalidRequest::LeaseProvided));
    assert_eq!(txn(vec![put_op("a", "1"), put_op("a", "2")]), Err(InvalidRequest::DuplicateKey));
    assert_eq!(txn(vec![put_op("b", "1"), delete_op("a", "c")]), Err(InvalidRequest::DuplicateKey));
    assert_eq!(txn(vec![delete_op("a", "c"), delete_op("a", "b")]), Ok(()));
    assert_eq!(txn(vec![put_op("c", "1"), delete_op("a", "c")]), Ok(()));
    assert_eq!(txn(vec![put_op("c", "1"), delete_op("a", "\0")]), Ok(()));
    assert_eq!(txn(vec![get_op("a"); 128]), Ok(()));
    assert_eq!(txn(vec![get_op("a"); 129]), Err(InvalidRequest::TooManyOps));
    assert_eq!(txn(vec![RequestOp { request: None }]), Err(InvalidRequest::EmptyOperation));
}

#[test]
fn branches_of_a_nested_transaction_may_put_the_same_key() {
    let either = |then: &str, otherwise: &str| {
        op(Request::RequestTxn(TxnRequest {
            compare: Vec::new(),
            success: vec![put_op(then, "1")],
            failure: vec![put_op(otherwise, "2")],
        }))
    };
    let txn = |ops| check_command(&Kind::Txn(success(ops)).into());
    assert_eq!(txn(vec![either("a", "a")]), Ok(()));
    assert_eq!(txn(vec![either("a", "b"), either("c", "b")]), Err(InvalidRequest::DuplicateKey));
    assert_eq!(txn(vec![either("a", "a"), put_op("a", "3")]), Err(InvalidRequest::DuplicateKey));
}

/// Transactions nested to this depth.
fn nested(depth: usize) -> TxnRequest {
    let within = |txn, _| success(vec![op(Request::RequestTxn(txn))]);
    (1..depth).fold(success(vec![get_op("a"), put_op("b", "1")]), within)
}

#[test]
fn deepest_allowed_transaction_can_be_decoded() {
    let admitted = (1..200).filter(|depth| {
        let command = Command::from(Kind::Txn(nested(*depth)));
        if check_command(&command).is_err() {
            return false;
        }
        let batch = Batch { commands: vec![command] }.encode_to_vec();
        assert!(Batch::decode(batch.as_slice()).is_ok(), "{depth} deep");
        let mut store = Store::new();
        store.put("a", "1");
        let response = store.txn(nested(*depth)).unwrap();
        let replies = Replies { replies: vec![reply::Kind::Txn(response).into()] }.encode_to_vec();
        assert!(Replies::decode(replies.as_slice()).is_ok(), "{depth} deep");
        true
    });
    assert_eq!(admitted.count(), 32, "the largest allowed depth");
}
