//! Reads, writes, watches, leases and restarts with real members. Watches show a put as `key=value@revision`, and a
//! deletion as `-key@revision`.

use crate::common::{self, Cluster};
use mesoform_etcd::pb::compare::{CompareResult, CompareTarget, TargetUnion};
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::watch_request::RequestUnion;
use mesoform_etcd::pb::{
    CompactionRequest, Compare, HashKvRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
    WatchProgressRequest, WatchRequest,
};
use mesoform_identity::Role;
use mesoform_quorum::Tuning;
use std::time::Duration;
use tonic::Code;

#[tokio::test]
async fn single_voter_keeps_its_data() {
    let mut cluster = Cluster::up(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    assert_eq!(client.put("a", "1").await.unwrap(), 2);
    cluster.kill(1);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    assert_eq!(client.get("a").await.unwrap().as_deref(), Some("1"));
    assert_eq!(client.put("a", "2").await.unwrap(), 3);
    cluster.stop(1).await;
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    assert_eq!(client.get("a").await.unwrap().as_deref(), Some("2"));
}

#[tokio::test]
async fn certificates_are_renewed_while_voters_run() {
    let mut cluster = Cluster::new(3).await;
    // The short lifetime must be long enough for starting all members on a slow machine.
    let (short, long) = (Duration::from_secs(25), Duration::from_secs(3600));
    for slot in cluster.slots() {
        cluster.renew_certificate(slot, short);
    }
    let end = tokio::time::Instant::now() + short;
    for slot in cluster.slots() {
        cluster.start(slot).await;
    }
    cluster.client(1).ready().await;
    for slot in cluster.slots() {
        cluster.renew_certificate(slot, long);
    }
    // Wait until the old certificates have expired.
    tokio::time::sleep_until(end).await;
    // The restarted member opens new connections to the members that kept running.
    cluster.kill(3);
    cluster.start(3).await;
    let mut client = cluster.client(3);
    client.ready().await;
    client.retry_put("a", "1").await;
    let mut other = cluster.client(1);
    other.ready().await;
    assert_eq!(other.get("a").await.unwrap().as_deref(), Some("1"));
}

#[tokio::test]
async fn every_voter_writes_and_reads_what_others_wrote() {
    let cluster = Cluster::up(3).await;
    let mut clients: Vec<_> =
        cluster.slots().into_iter().map(|slot| cluster.client(slot)).collect();
    for client in &mut clients {
        client.ready().await;
    }
    for round in 0..10 {
        for writer in 0..3 {
            let value = format!("{round}/{writer}");
            clients[writer].put("a", &value).await.unwrap();
            for reader in &mut clients {
                assert_eq!(reader.get("a").await.unwrap().as_deref(), Some(value.as_str()));
            }
        }
    }
    let members = clients[0].members().await;
    let mut names: Vec<_> = members.iter().map(|member| member.name.as_str()).collect();
    names.sort_unstable();
    assert_eq!(names, ["h1", "h2", "h3"]);
    assert!(members.iter().all(|m| !m.is_learner && m.client_urls[0].starts_with("https://127.")));
    assert!((1..=3).contains(&cluster.leader_seen_by(2).await));
}

#[tokio::test]
async fn watches_start_at_any_revision_on_any_voter() {
    let cluster = Cluster::up(3).await;
    let mut writer = cluster.client(1);
    let mut reader = cluster.client(2);
    writer.ready().await;
    reader.ready().await;
    writer.put("w/1", "a").await.unwrap();
    let mut late = reader.watch("w/", 2).await;
    assert_eq!(late.events(1).await, ["w/1=a@2"]);
    let mut new_events = reader.watch("w/", 0).await;
    writer.put("x", "not watched").await.unwrap();
    writer.put("w/1", "b").await.unwrap();
    writer.delete("w/1").await.unwrap();
    let expected = ["w/1=b@4", "-w/1@5"];
    assert_eq!(new_events.events(2).await, expected);
    assert_eq!(late.events(2).await, expected);
    // Progress notifications contain the latest revision, also without events.
    writer.put("x", "not watched").await.unwrap();
    reader.get("x").await.unwrap();
    let progress = RequestUnion::ProgressRequest(WatchProgressRequest {});
    new_events.requests.send(WatchRequest { request_union: Some(progress) }).await.unwrap();
    let response = new_events.next().await;
    assert_eq!((response.watch_id, response.header.unwrap().revision), (-1, 6));
    // Compacted revisions cannot be watched.
    let compaction = mesoform_etcd::pb::CompactionRequest { revision: 5, physical: true };
    writer.kv.compact(compaction).await.unwrap();
    reader.get("x").await.unwrap();
    let mut compacted_watch = reader.watch("w/", 3).await;
    let response = compacted_watch.next().await;
    assert!(response.canceled);
    assert_eq!(response.compact_revision, 5);
}

#[tokio::test]
async fn progress_interval_of_zero_does_not_end_watches() {
    let mut cluster = Cluster::new(1).await;
    cluster.set_progress_interval(Duration::ZERO);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let revision = client.put("a", "1").await.unwrap();
    let mut watch = client.watch("a", revision).await;
    assert_eq!(watch.events(1).await, [format!("a=1@{revision}")]);
}

#[tokio::test]
async fn transaction_fences_writes() {
    let cluster = Cluster::up(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let revision = client.put("leader", "me").await.unwrap();
    let fenced = |value: &str| TxnRequest {
        compare: vec![Compare {
            result: CompareResult::Equal as i32,
            target: CompareTarget::Create as i32,
            key: common::b("leader"),
            target_union: Some(TargetUnion::CreateRevision(revision)),
            range_end: Default::default(),
        }],
        success: vec![RequestOp {
            request: Some(Request::RequestPut(PutRequest {
                key: common::b("state"),
                value: common::b(value),
                ..Default::default()
            })),
        }],
        failure: Vec::new(),
    };
    assert!(client.txn(fenced("1")).await.unwrap().succeeded);
    client.delete("leader").await.unwrap();
    client.put("leader", "you").await.unwrap();
    assert!(!client.txn(fenced("2")).await.unwrap().succeeded);
    assert_eq!(client.get("state").await.unwrap().as_deref(), Some("1"));
}

#[tokio::test]
async fn leases_expire_without_renewal_and_survive_leader_changes() {
    let mut cluster = Cluster::up(3).await;
    let leader = cluster.leader_seen_by(1).await;
    let follower = if leader == 1 { 2 } else { 1 };
    let mut client = cluster.client(follower);
    client.ready().await;
    // The TTL of `renewed` is much longer than the time between two renewals, even on a busy
    // machine.
    let (renewed, expiring) = (client.grant(15).await.unwrap(), client.grant(5).await.unwrap());
    let mut revision = 0;
    for (key, lease) in [("kept", renewed), ("left", expiring)] {
        let put = PutRequest { key: common::b(key), lease, ..Default::default() };
        revision = client.put_with(put).await.unwrap();
    }
    let mut watch = client.watch("left", revision + 1).await;
    // The client renews the lease at a follower, while the leader tracks its TTL.
    let renewals = {
        let mut client = client.clone();
        tokio::spawn(async move {
            loop {
                // Errors are ignored, since there may be no leader for a moment.
                if matches!(client.keep_alive(renewed).await, Ok(0)) {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        })
    };
    let events = watch.events(1).await;
    assert!(events[0].starts_with("-left@"), "{events:?}");
    assert_eq!(client.keep_alive(expiring).await.unwrap(), 0);
    assert_eq!(client.time_to_live(expiring).await.unwrap(), -1);
    assert!(client.time_to_live(renewed).await.unwrap() >= 0);
    cluster.kill(leader);
    client.ready().await;
    assert!(client.get("kept").await.unwrap().is_some());
    assert!(!renewals.is_finished());
    renewals.abort();
    let mut watch = client.watch("kept", 0).await;
    assert!(watch.events(1).await[0].starts_with("-kept@"));
}

#[tokio::test]
async fn acknowledged_writes_survive_leader_crash() {
    let mut cluster = Cluster::up(3).await;
    let mut acknowledged = 0;
    for round in 0..3 {
        let leader = cluster.leader_seen_by(1 + round % 3).await;
        let mut client = cluster.client(leader);
        for _ in 0..20 {
            client.retry_put(&format!("k{acknowledged}"), "v").await;
            acknowledged += 1;
        }
        cluster.kill(leader);
        for slot in cluster.slots().into_iter().filter(|slot| *slot != leader) {
            let mut client = cluster.client(slot);
            client.ready().await;
            assert_eq!(client.count().await.unwrap(), acknowledged);
        }
        cluster.start(leader).await;
        let mut client = cluster.client(leader);
        client.ready().await;
        assert_eq!(client.count().await.unwrap(), acknowledged);
    }
}

#[tokio::test]
async fn wiped_member_joins_with_new_id() {
    let mut cluster = Cluster::up(3).await;
    let mut client = cluster.client(1);
    client.ready().await;
    client.put("a", "1").await.unwrap();
    let before = client.members().await;
    cluster.kill(3);
    cluster.wipe(3);
    cluster.start(3).await;
    let joined = async {
        loop {
            let members = client.members().await;
            let new = members.iter().filter(|member| before.iter().all(|old| old.id != member.id));
            if members.len() == 3 && new.clone().count() == 1 && new.clone().all(|m| !m.is_learner)
            {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(common::TEST_TIMEOUT, joined).await.expect("the member does not join");
    let mut rejoined = cluster.client(3);
    rejoined.ready().await;
    assert_eq!(rejoined.get("a").await.unwrap().as_deref(), Some("1"));
    let cluster_of = |status: mesoform_etcd::pb::StatusResponse| status.header.unwrap().cluster_id;
    assert_eq!(cluster_of(rejoined.status().await), cluster_of(client.status().await));
    // The member that has rejoined is a voter: if another member is down, the remaining two are still a majority.
    cluster.kill(2);
    client.retry_put("b", "2").await;
    assert_eq!(rejoined.get("b").await.unwrap().as_deref(), Some("2"));
}

#[tokio::test]
async fn without_a_majority_nothing_is_written_and_old_state_can_be_read() {
    let mut cluster = Cluster::up(3).await;
    let mut client = cluster.client(1);
    client.ready().await;
    client.put("a", "1").await.unwrap();
    cluster.kill(2);
    cluster.kill(3);
    client.wait_until_leaderless("a").await;
    assert_eq!(client.get("a").await.unwrap_err().code(), Code::Unavailable);
    assert_eq!(client.get_stale("a").await.unwrap().as_deref(), Some("1"));
    cluster.start(2).await;
    client.retry_put("b", "1").await;
}

#[tokio::test]
async fn all_voters_may_restart_at_once() {
    let mut cluster = Cluster::up(3).await;
    let mut client = cluster.client(1);
    client.ready().await;
    client.put("a", "1").await.unwrap();
    for slot in cluster.slots() {
        cluster.kill(slot);
    }
    for slot in cluster.slots() {
        cluster.start(slot).await;
    }
    let mut client = cluster.client(2);
    client.ready().await;
    assert_eq!(client.get("a").await.unwrap().as_deref(), Some("1"));
}

#[tokio::test]
async fn lagging_member_gets_a_snapshot() {
    let tuning = Tuning { entries_to_snapshot: 50, entries_to_keep: 10, ..Tuning::default() };
    let mut cluster = Cluster::tuned(3, tuning).await;
    for slot in cluster.slots() {
        cluster.start(slot).await;
    }
    let mut client = cluster.client(1);
    for slot in cluster.slots() {
        cluster.client(slot).ready().await;
    }
    cluster.kill(3);
    client.ready().await;
    for n in 0..200 {
        client.retry_put(&format!("k{n}"), "v").await;
    }
    cluster.start(3).await;
    let mut outdated = cluster.client(3);
    outdated.ready().await;
    assert_eq!(outdated.count().await.unwrap(), 200);
    client.retry_put("after", "all").await;
    assert_eq!(outdated.get("after").await.unwrap().as_deref(), Some("all"));
}

#[tokio::test]
async fn roles_decide_who_may_read_and_write() {
    let cluster = Cluster::up(1).await;
    let mut operator = cluster.client(1);
    operator.ready().await;
    operator.put("a", "1").await.unwrap();
    let mut voter = cluster.client_as(Role::Quorum, 1);
    assert_eq!(voter.get("a").await.unwrap().as_deref(), Some("1"));
    let refused = voter.put("a", "2").await.unwrap_err();
    assert_eq!(refused.code(), Code::PermissionDenied);
    assert_eq!(refused.message(), "etcdserver: permission denied");
    assert_eq!(voter.delete("a").await.unwrap_err().code(), Code::PermissionDenied);
    assert_eq!(voter.grant(5).await.unwrap_err().code(), Code::PermissionDenied);
    let mut agent = cluster.client_as(Role::Agent, 1);
    assert!(agent.get("a").await.is_err(), "agents have no access");
}

#[tokio::test]
async fn members_have_equal_hashes() {
    let cluster = Cluster::up(3).await;
    let mut clients: Vec<_> =
        cluster.slots().into_iter().map(|slot| cluster.client(slot)).collect();
    for client in &mut clients {
        client.ready().await;
    }
    for n in 0..10 {
        clients[n % 3].put(&format!("k{}", n % 4), "v").await.unwrap();
    }
    clients[0].kv.compact(CompactionRequest { revision: 6, physical: true }).await.unwrap();
    let mut hashes = Vec::new();
    for client in &mut clients {
        // A linearizable read makes sure that this member has applied the writes sent to the
        // others.
        client.get("k0").await.unwrap();
        for revision in [0, 8] {
            let request = HashKvRequest { revision };
            let response = client.maintenance.hash_kv(request).await.unwrap().into_inner();
            assert_eq!(response.compact_revision, 6);
            hashes.push(response.hash);
        }
    }
    assert_eq!(hashes[..2], hashes[2..4]);
    assert_eq!(hashes[..2], hashes[4..]);
    assert_ne!(hashes[0], hashes[1]);
}

#[tokio::test]
async fn errors_match_etcd() {
    let cluster = Cluster::up(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let empty = client.put("", "1").await.unwrap_err();
    assert_eq!(
        (empty.code(), empty.message()),
        (Code::InvalidArgument, "etcdserver: key is not provided")
    );
    let lease = PutRequest { key: common::b("a"), lease: 99, ..Default::default() };
    let lease = client.put_with(lease).await.unwrap_err();
    assert_eq!(
        (lease.code(), lease.message()),
        (Code::NotFound, "etcdserver: requested lease not found")
    );
    // An invalid sort target gives the same error as in etcd 3.5. The conformance tests cannot
    // check this error, since etcd 3.4 crashes at this request.
    let order = RangeRequest { key: common::b("a"), sort_target: 9, ..Default::default() };
    let order = client.kv.range(order).await.unwrap_err();
    assert_eq!(
        (order.code(), order.message()),
        (Code::InvalidArgument, "etcdserver: invalid sort option")
    );
    let large = client.put("a", &"x".repeat(1_600_000)).await.unwrap_err();
    assert_eq!(
        (large.code(), large.message()),
        (Code::InvalidArgument, "etcdserver: request is too large")
    );
}
