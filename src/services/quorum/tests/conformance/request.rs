//! Requests, which are read from the files in `answers/` or created randomly.
//!
//! A request in a file has plain arguments in a fixed order, options with a value, and flags. `get a z rev=+2 -keys`
//! reads the keys from `a` to `z` at the second revision of the case, without their values.
//!
//! | request | plain arguments |
//! |---|---|
//! | `get`, `delete` | key, end of the range |
//! | `put` | key, value |
//! | `txn` | see [`txn`] and [`compare`] |
//! | `grant` | id of the lease, time to live in seconds |
//! | `alarm` | number of the `AlarmAction` |
//! | `downgrade` | number of the `DowngradeAction`, version |
//!
//! `order`, `by` and `alarm` are the numbers of a `SortOrder`, `SortTarget` and `AlarmType`.

use super::compare::compare;
use super::parser::{Args, Word, number, read_request};
use super::show::Show;
use crate::common::Client;
use mesoform_etcd::pb::request_op::Request as Op;
use mesoform_etcd::pb::*;
use tonic::{Response, Status};

#[derive(Debug, Clone)]
pub enum EtcdRequest {
    Put(PutRequest),
    Delete(DeleteRangeRequest),
    Range(RangeRequest),
    Txn(TxnRequest),
    Compact(CompactionRequest),
    Grant(LeaseGrantRequest),
    Revoke(LeaseRevokeRequest),
    TimeToLive(LeaseTimeToLiveRequest),
    Leases,
    Members(MemberListRequest),
    MemberAdd(MemberAddRequest),
    MemberRemove(MemberRemoveRequest),
    MemberUpdate(MemberUpdateRequest),
    MemberPromote(MemberPromoteRequest),
    Status,
    Alarm(AlarmRequest),
    Defragment,
    Hash,
    HashKv(HashKvRequest),
    MoveLeader(MoveLeaderRequest),
    Downgrade(DowngradeRequest),
    Campaign(CampaignRequest),
    Proclaim(ProclaimRequest),
    Leader(LeaderRequest),
    Resign(ResignRequest),
    Lock(LockRequest),
    Unlock(UnlockRequest),
    /// A call of any gRPC method with an empty message.
    Call(String),
}

impl EtcdRequest {
    /// Reads a request. Revisions like `+3` are relative to `base`.
    pub fn read(words: &[Word], base: i64) -> Self {
        let Some(Word::Text { bytes, .. }) = words.first() else { panic!("no verb: {words:?}") };
        let verb = String::from_utf8_lossy(bytes).into_owned();
        if verb == "txn" {
            return Self::Txn(txn(&words[1..], base));
        }
        if verb == "nested" {
            return Self::Txn(nested(&words[1..], base));
        }
        let args = Args::new(&words[1..], base);
        match verb.as_str() {
            "put" => Self::Put(put(&args)),
            "delete" => Self::Delete(delete(&args)),
            "get" => Self::Range(range(&args)),
            "compact" => Self::Compact(CompactionRequest {
                revision: args.number_at(0),
                physical: args.has("physical"),
            }),
            "grant" => {
                Self::Grant(LeaseGrantRequest { id: args.number_at(0), ttl: args.number_at(1) })
            }
            "revoke" => Self::Revoke(LeaseRevokeRequest { id: args.number_at(0) }),
            "ttl" => Self::TimeToLive(LeaseTimeToLiveRequest {
                id: args.number_at(0),
                keys: args.has("keys"),
            }),
            "leases" => Self::Leases,
            "lock" => Self::Lock(LockRequest { name: args.at(0), lease: args.number("lease") }),
            "unlock" => Self::Unlock(UnlockRequest { key: args.at(0) }),
            "call" => Self::Call(args.text_at(0)),
            verb => {
                Self::read_election(verb, &args).unwrap_or_else(|| Self::read_admin(verb, &args))
            }
        }
    }

    fn read_election(verb: &str, args: &Args) -> Option<Self> {
        let leader = || {
            (!args.plain.is_empty()).then(|| LeaderKey {
                name: args.at(0),
                key: args.option("key").to_owned().into(),
                rev: args.number("rev"),
                lease: args.number("lease"),
            })
        };
        let value = || args.option("value").to_owned().into();
        Some(match verb {
            "campaign" => Self::Campaign(CampaignRequest {
                name: args.at(0),
                lease: args.number("lease"),
                value: value(),
            }),
            "proclaim" => Self::Proclaim(ProclaimRequest { leader: leader(), value: value() }),
            "leader" => Self::Leader(LeaderRequest { name: args.at(0) }),
            "resign" => Self::Resign(ResignRequest { leader: leader() }),
            _ => return None,
        })
    }

    fn read_admin(verb: &str, args: &Args) -> Self {
        let urls = |from: usize| (from..args.plain.len()).map(|at| args.text_at(at)).collect();
        let id = || args.number_at(0).cast_unsigned();
        match verb {
            "members" => Self::Members(MemberListRequest { linearizable: !args.has("stale") }),
            "member-add" => Self::MemberAdd(MemberAddRequest {
                peer_urls: urls(0),
                is_learner: args.has("learner"),
            }),
            "member-remove" => Self::MemberRemove(MemberRemoveRequest { id: id() }),
            "member-update" => {
                Self::MemberUpdate(MemberUpdateRequest { id: id(), peer_urls: urls(1) })
            }
            "member-promote" => Self::MemberPromote(MemberPromoteRequest { id: id() }),
            "status" => Self::Status,
            "alarm" => Self::Alarm(AlarmRequest {
                action: args.number_at(0).try_into().unwrap(),
                member_id: args.number("member").cast_unsigned(),
                alarm: args.number("alarm").try_into().unwrap(),
            }),
            "defragment" => Self::Defragment,
            "hash" => Self::Hash,
            "hash-kv" => Self::HashKv(HashKvRequest { revision: args.number_at(0) }),
            "move-leader" => Self::MoveLeader(MoveLeaderRequest { target_id: id() }),
            "downgrade" => Self::Downgrade(DowngradeRequest {
                action: args.number_at(0).try_into().unwrap(),
                version: args.text_at(1),
            }),
            verb => panic!("unknown: {verb}"),
        }
    }

    /// Sends the request. Returns the response as lines (see [`super::show`]).
    pub async fn send(self, client: &mut Client, show: Show) -> Vec<String> {
        match self.try_send(client, show).await {
            Ok(lines) => lines,
            Err(status) => vec![Show::status(&status)],
        }
    }

    async fn try_send(self, client: &mut Client, show: Show) -> Result<Vec<String>, Status> {
        let (kv, lease, cluster, maintenance, election, lock) = (
            &mut client.kv,
            &mut client.lease,
            &mut client.cluster,
            &mut client.maintenance,
            &mut client.election,
            &mut client.lock,
        );
        Ok(match self {
            Self::Put(request) => show.put(message(kv.put(request).await)?),
            Self::Delete(request) => show.delete(message(kv.delete_range(request).await)?),
            Self::Range(request) => show.range(message(kv.range(request).await)?),
            Self::Txn(request) => show.txn(message(kv.txn(request).await)?),
            Self::Compact(request) => show.header_line(message(kv.compact(request).await)?.header),
            Self::Grant(request) => {
                show.grant(request.id, message(lease.lease_grant(request).await)?)
            }
            Self::Revoke(request) => {
                show.header_line(message(lease.lease_revoke(request).await)?.header)
            }
            Self::TimeToLive(request) => {
                show.time_to_live(message(lease.lease_time_to_live(request).await)?)
            }
            Self::Leases => show.leases(message(lease.lease_leases(LeaseLeasesRequest {}).await)?),
            Self::Members(request) => show.members(message(cluster.member_list(request).await)?),
            Self::MemberAdd(request) => {
                show.header_line(message(cluster.member_add(request).await)?.header)
            }
            Self::MemberRemove(request) => {
                show.header_line(message(cluster.member_remove(request).await)?.header)
            }
            Self::MemberUpdate(request) => {
                show.header_line(message(cluster.member_update(request).await)?.header)
            }
            Self::MemberPromote(request) => {
                show.header_line(message(cluster.member_promote(request).await)?.header)
            }
            Self::Status => {
                show.member_status(message(maintenance.status(StatusRequest {}).await)?)
            }
            Self::Alarm(request) => show.alarms(message(maintenance.alarm(request).await)?),
            Self::Defragment => show
                .header_line(message(maintenance.defragment(DefragmentRequest {}).await)?.header),
            Self::Hash => show.hash(message(maintenance.hash(HashRequest {}).await)?),
            Self::HashKv(request) => show.hash_kv(message(maintenance.hash_kv(request).await)?),
            Self::MoveLeader(request) => {
                show.header_line(message(maintenance.move_leader(request).await)?.header)
            }
            Self::Downgrade(request) => {
                show.header_line(message(maintenance.downgrade(request).await)?.header)
            }
            Self::Campaign(request) => show.campaign(message(election.campaign(request).await)?),
            Self::Proclaim(request) => {
                show.header_line(message(election.proclaim(request).await)?.header)
            }
            Self::Leader(request) => show.leader(message(election.leader(request).await)?),
            Self::Resign(request) => {
                show.header_line(message(election.resign(request).await)?.header)
            }
            Self::Lock(request) => show.lock(message(lock.lock(request).await)?),
            Self::Unlock(request) => show.header_line(message(lock.unlock(request).await)?.header),
            Self::Call(path) => {
                client.call(&path).await?;
                vec!["answered".to_owned()]
            }
        })
    }
}

fn message<T>(response: Result<Response<T>, Status>) -> Result<T, Status> {
    response.map(Response::into_inner)
}

fn put(args: &Args) -> PutRequest {
    PutRequest {
        key: args.at(0),
        value: args.at(1),
        lease: args.number("lease"),
        prev_kv: args.has("prev"),
        ignore_value: args.has("ignore-value"),
        ignore_lease: args.has("ignore-lease"),
    }
}

fn delete(args: &Args) -> DeleteRangeRequest {
    DeleteRangeRequest { key: args.at(0), range_end: args.at(1), prev_kv: args.has("prev") }
}

fn range(args: &Args) -> RangeRequest {
    RangeRequest {
        key: args.at(0),
        range_end: args.at(1),
        limit: args.number("limit"),
        revision: args.number("rev"),
        sort_order: args.number("order").try_into().unwrap(),
        sort_target: args.number("by").try_into().unwrap(),
        serializable: args.has("stale"),
        keys_only: args.has("keys"),
        count_only: args.has("count"),
        min_mod_revision: args.number("min-mod"),
        max_mod_revision: args.number("max-mod"),
        min_create_revision: args.number("min-create"),
        max_create_revision: args.number("max-create"),
    }
}

/// Reads a transaction of the form `if (…) (…) then (…) else (…)`.
fn txn(words: &[Word], base: i64) -> TxnRequest {
    let mut request = TxnRequest::default();
    let mut part = "";
    for word in words {
        match (word, part) {
            (Word::Text { bytes, .. }, _) => {
                part = match bytes.as_ref() {
                    b"if" => "if",
                    b"then" => "then",
                    b"else" => "else",
                    other => panic!("unknown: {}", String::from_utf8_lossy(other)),
                }
            }
            (Word::List(inner), "if") => request.compare.push(compare(inner, base)),
            (Word::List(inner), "then") => request.success.push(op(inner, base)),
            (Word::List(inner), _) => request.failure.push(op(inner, base)),
        }
    }
    request
}

/// Reads the form `3 (txn …)`: a transaction that is nested in 3 outer transactions. Their
/// conditions are false, so the inner transaction is never executed.
fn nested(words: &[Word], base: i64) -> TxnRequest {
    let [Word::Text { bytes: times, .. }, Word::List(inner)] = words else {
        panic!("not a transaction: {words:?}")
    };
    let never = compare(&read_request("version missing-key = 1"), base);
    let within = |inner| TxnRequest {
        compare: vec![never.clone()],
        success: vec![inner],
        failure: Vec::new(),
    };
    let wrap = |inner, _| RequestOp { request: Some(Op::RequestTxn(within(inner))) };
    let times = number(&String::from_utf8_lossy(times), base);
    match (0..times).fold(op(inner, base), wrap).request {
        Some(Op::RequestTxn(outermost)) => outermost,
        other => panic!("not a transaction: {other:?}"),
    }
}

fn op(words: &[Word], base: i64) -> RequestOp {
    let request = match words.is_empty() {
        true => None,
        false => Some(match EtcdRequest::read(words, base) {
            EtcdRequest::Put(request) => Op::RequestPut(request),
            EtcdRequest::Delete(request) => Op::RequestDeleteRange(request),
            EtcdRequest::Range(request) => Op::RequestRange(request),
            EtcdRequest::Txn(request) => Op::RequestTxn(request),
            other => panic!("not allowed in a transaction: {other:?}"),
        }),
    };
    RequestOp { request }
}
