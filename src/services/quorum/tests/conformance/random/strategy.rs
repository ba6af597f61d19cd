//! Random requests with few keys and values, so that requests affect each other.

use super::{EtcdRequest, NO_DELETES, NO_PUTS};
use mesoform_etcd::pb::compare::{CompareTarget, TargetUnion};
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::{
    CompactionRequest, Compare, DeleteRangeRequest, HashKvRequest, LeaseGrantRequest,
    LeaseRevokeRequest, LeaseTimeToLiveRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
    WatchCreateRequest,
};
use proptest::prelude::*;
use proptest::sample::select;

/// The keys in order.
pub const KEYS: &[&str] = &["a", "aa", "ab", "b", "c", "ca", "d"];

/// A request to a store whose first revision is `base` + 1.
pub fn request(base: i64, compactions: bool) -> impl Strategy<Value = EtcdRequest> {
    let compact = (base..base + 150, any::<bool>()).prop_map(|(revision, physical)| {
        EtcdRequest::Compact(CompactionRequest { revision, physical })
    });
    let id = || select(vec![0i64, 1, 1, 2, 2, 3, 3, 9, -2]);
    // The last time to live is longer than etcd allows.
    let ttl = select(vec![1000i64, 1000, 1000, 2000, 9_000_000_001]);
    let hash =
        (base - 2..base + 150).prop_map(|revision| EtcdRequest::HashKv(HashKvRequest { revision }));
    prop_oneof![
        10 => put().prop_map(EtcdRequest::Put),
        3 => delete().prop_map(EtcdRequest::Delete),
        8 => range(base).prop_map(EtcdRequest::Range),
        6 => txn(base).prop_map(EtcdRequest::Txn),
        u32::from(compactions) => compact,
        1 => hash,
        1 => (id(), ttl).prop_map(|(id, ttl)| EtcdRequest::Grant(LeaseGrantRequest { id, ttl })),
        1 => id().prop_map(|id| EtcdRequest::Revoke(LeaseRevokeRequest { id })),
        1 => (id(), any::<bool>())
            .prop_map(|(id, keys)| EtcdRequest::TimeToLive(LeaseTimeToLiveRequest { id, keys })),
        1 => Just(EtcdRequest::Leases),
    ]
}

/// A watch for new events.
pub fn live_watch(allow_prev_kv: bool) -> impl Strategy<Value = WatchCreateRequest> {
    (watch(), any::<bool>()).prop_map(move |(watch, prev_kv)| WatchCreateRequest {
        prev_kv: allow_prev_kv && prev_kv,
        ..watch
    })
}

/// A watch that starts at a past revision, at most `now`. The watch must receive at least one
/// event, or the error that its revision is compacted; otherwise the test cannot know when the
/// watch has received everything.
pub fn history_watch(base: i64, now: i64) -> impl Strategy<Value = WatchCreateRequest> {
    let is_delivered = |watch: &WatchCreateRequest| watch.filters.len() < 2 && watch.key != "q";
    (watch().prop_filter("it receives no events", is_delivered), base + 1..now.max(base + 1) + 1)
        .prop_map(|(watch, start_revision)| WatchCreateRequest { start_revision, ..watch })
}

fn watch() -> impl Strategy<Value = WatchCreateRequest> {
    // There is no key `q`.
    let interval =
        select(vec![("a", ""), ("a", "b"), ("b", "d"), ("\0", "\0"), ("c", "\0"), ("q", "")]);
    let filters =
        select(vec![vec![], vec![], vec![NO_PUTS], vec![NO_DELETES], vec![NO_PUTS, NO_DELETES]]);
    (interval, filters).prop_map(|((key, end), filters)| WatchCreateRequest {
        key: key.into(),
        range_end: end.into(),
        filters,
        ..Default::default()
    })
}

fn key() -> impl Strategy<Value = &'static str> {
    prop_oneof![9 => select(KEYS), 1 => Just("")]
}

fn end() -> impl Strategy<Value = &'static str> {
    select(vec!["", "", "", "b", "c", "z", "\0", "a"])
}

fn put() -> impl Strategy<Value = PutRequest> {
    let value = select(vec!["", "1", "2", "30"]);
    let rare = || prop::bool::weighted(0.15);
    (key(), value, select(vec![0, 0, 0, 0, 1, 2, 3, -2]), any::<bool>(), rare(), rare()).prop_map(
        |(key, value, lease, prev_kv, ignore_value, ignore_lease)| PutRequest {
            key: key.into(),
            // `ignore_value` with a value is an error, which would otherwise be too frequent.
            value: if ignore_value && value == "1" { "".into() } else { value.into() },
            lease,
            prev_kv,
            ignore_value,
            ignore_lease,
        },
    )
}

fn delete() -> impl Strategy<Value = DeleteRangeRequest> {
    (key(), end(), any::<bool>()).prop_map(|(key, end, prev_kv)| DeleteRangeRequest {
        key: key.into(),
        range_end: end.into(),
        prev_kv,
    })
}

fn range(base: i64) -> impl Strategy<Value = RangeRequest> {
    let bound = move || select(vec![0i64, 0, 0, 0, base + 5, base + 20, base + 50]);
    let limit = select(vec![0i64, 0, 1, 2, 3, -1, i64::MAX]);
    let revision = prop_oneof![6 => select(vec![0i64, 0, 0, -1]), 4 => base + 1..base + 120];
    let rare = || prop::bool::weighted(0.2);
    (
        (key(), end(), limit, revision),
        (0i32..3, 0i32..5, rare(), rare(), any::<bool>()),
        (bound(), bound(), bound(), bound()),
    )
        .prop_map(
            |((key, end, limit, revision), (order, target, keys, count, stale), bounds)| {
                RangeRequest {
                    key: key.into(),
                    range_end: end.into(),
                    limit,
                    revision,
                    sort_order: order,
                    sort_target: target,
                    serializable: stale,
                    keys_only: keys,
                    count_only: count,
                    min_mod_revision: bounds.0,
                    max_mod_revision: bounds.1,
                    min_create_revision: bounds.2,
                    max_create_revision: bounds.3,
                }
            },
        )
}

fn compare(base: i64) -> impl Strategy<Value = Compare> {
    let revision = move || prop_oneof![1 => Just(0), 6 => base..base + 60];
    let wanted = prop_oneof![
        (0i64..4).prop_map(|n| (CompareTarget::Version, TargetUnion::Version(n))),
        revision().prop_map(|n| (CompareTarget::Create, TargetUnion::CreateRevision(n))),
        revision().prop_map(|n| (CompareTarget::Mod, TargetUnion::ModRevision(n))),
        (0i64..3).prop_map(|n| (CompareTarget::Lease, TargetUnion::Lease(n))),
        select(vec!["", "1", "2"])
            .prop_map(|v| (CompareTarget::Value, TargetUnion::Value(v.into()))),
    ];
    // Some fields and values are invalid.
    let result = prop_oneof![9 => 0i32..4, 1 => select(vec![4, -1])];
    let other_target = prop_oneof![9 => Just(None), 1 => (0i32..6).prop_map(Some)];
    (key(), end(), result, wanted, other_target).prop_map(
        |(key, end, result, (target, wanted), other_target)| Compare {
            result,
            target: other_target.unwrap_or(target as i32),
            key: key.into(),
            target_union: Some(wanted),
            range_end: end.into(),
        },
    )
}

fn txn(base: i64) -> impl Strategy<Value = TxnRequest> {
    let op = prop_oneof![
        3 => put().prop_map(Request::RequestPut),
        2 => range(base).prop_map(Request::RequestRange),
        1 => delete().prop_map(Request::RequestDeleteRange),
    ];
    let flat = op.prop_map(|request| RequestOp { request: Some(request) }).boxed();
    let branch = |op: BoxedStrategy<RequestOp>| prop::collection::vec(op, 0..3);
    let transaction = move |op: BoxedStrategy<RequestOp>| {
        (prop::collection::vec(compare(base), 0..3), branch(op.clone()), branch(op))
            .prop_map(|(compare, success, failure)| TxnRequest { compare, success, failure })
    };
    let add_nesting_level = |op: BoxedStrategy<RequestOp>| {
        let op =
            transaction(op).prop_map(|txn| RequestOp { request: Some(Request::RequestTxn(txn)) });
        prop_oneof![5 => flat.clone(), 1 => op].boxed()
    };
    transaction(add_nesting_level(add_nesting_level(flat.clone()))).prop_map(|mut txn| {
        if deletes(&txn) {
            clear_ignore_flags(&mut txn);
        }
        txn
    })
}

fn deletes(txn: &TxnRequest) -> bool {
    txn.success.iter().chain(&txn.failure).any(|op| match &op.request {
        Some(Request::RequestDeleteRange(_)) => true,
        Some(Request::RequestTxn(inner)) => deletes(inner),
        _ => false,
    })
}

/// Sets `ignore_value` and `ignore_lease` to false, since etcd 3.4 crashes if a transaction deletes
/// a key and then puts the key with one of these flags.
fn clear_ignore_flags(txn: &mut TxnRequest) {
    for op in txn.success.iter_mut().chain(&mut txn.failure) {
        match &mut op.request {
            Some(Request::RequestPut(put)) => {
                (put.ignore_value, put.ignore_lease) = (false, false);
            }
            Some(Request::RequestTxn(inner)) => clear_ignore_flags(inner),
            _ => {}
        }
    }
}
