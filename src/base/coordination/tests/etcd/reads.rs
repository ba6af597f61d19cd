use crate::support::{Etcd, MINUTE, become_leader, put, value_of, with_timeout};
use mesoform_coordination::{CasResult, Op, Position, WatchEvent, WriteError};
use mesoform_identity::Role;
use tokio_stream::StreamExt;

#[tokio::test]
#[ignore = "needs etcd"]
async fn writes_of_a_leader_are_readable() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let (master, agent) = (etcd.client(Role::Master), etcd.client(Role::Agent));
    let leader = become_leader(&master, "master", "h1", MINUTE).await;
    let at = put(&leader, "/mesoform/master/a", "1").await;
    let entry = agent.get("/mesoform/master/a").await.unwrap().unwrap();
    assert_eq!((entry.value.as_slice(), entry.mod_revision), (&b"1"[..], at));
    assert_eq!(etcd.ctl(&["get", "--print-value-only", "/mesoform/master/a"]), "1\n");
    let all = vec![
        Op::put("/mesoform/master/b/1", "x"),
        Op::put("/mesoform/master/b/2", "y"),
        Op::delete("/mesoform/master/a"),
    ];
    leader.write(all).await.unwrap();
    assert_eq!(value_of(&agent, "/mesoform/master/a").await.unwrap(), None);
    let prefix = "/mesoform/master/b/".to_owned();
    leader.write(vec![Op::DeletePrefix { prefix }]).await.unwrap();
    assert!(agent.list("/mesoform/master/").await.unwrap().0.is_empty());
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn a_list_of_several_pages_is_complete_and_read_at_one_revision() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let leader = become_leader(&client, "master", "h1", MINUTE).await;
    for batch in 0..11 {
        let key = |n| format!("/mesoform/master/{:05}", batch * 100 + n);
        leader.write((0..100).map(|n| Op::put(key(n), "x")).collect()).await.unwrap();
    }
    let (entries, at) = client.list("/mesoform/master/").await.unwrap();
    assert_eq!(entries.len(), 1100);
    assert!(entries.is_sorted_by(|a, b| a.key < b.key));
    assert_eq!(Some(at.revision), entries.iter().map(|entry| entry.mod_revision).max());
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn a_watch_shows_changes_in_order_from_a_revision_on() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let leader = become_leader(&client, "master", "h1", MINUTE).await;
    let first = put(&leader, "/w/a", "1").await;
    let mut now = client.watch("/w/", Position::NOW);
    let mut past = client.watch("/w/", Position { quorum_id: leader.quorum_id(), revision: first });
    let deleted = leader.write(vec![Op::delete("/w/a")]).await.unwrap();
    put(&leader, "/other", "unseen").await;
    put(&leader, "/w/b", "2").await;
    let created = with_timeout(past.next()).await.unwrap();
    assert!(matches!(created, WatchEvent::Put(entry) if entry.key == "/w/a"));
    let removed = WatchEvent::Delete { key: "/w/a".into(), revision: deleted };
    assert_eq!(with_timeout(past.next()).await.unwrap(), removed);
    let last = with_timeout(past.next()).await.unwrap();
    assert!(matches!(&last, WatchEvent::Put(entry) if entry.value == b"2"), "{last:?}");
    // The watch from `Position::NOW` starts some time after the call of `watch`, so it may miss all
    // events but the last.
    while with_timeout(now.next()).await.unwrap() != last {}
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn watch_from_compacted_revision_ends() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let leader = become_leader(&client, "master", "h1", MINUTE).await;
    let first = put(&leader, "/w/a", "1").await;
    let last = put(&leader, "/w/a", "2").await;
    etcd.ctl(&["compact", &last.to_string()]);
    let mut watch =
        client.watch("/w/", Position { quorum_id: leader.quorum_id(), revision: first });
    assert_eq!(with_timeout(watch.next()).await, Some(WatchEvent::Compacted { revision: last }));
    assert_eq!(with_timeout(watch.next()).await, None);
    assert!(leader.is_current() && !leader.lost().is_cancelled());
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn invalid_writes_are_refused() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let leader = become_leader(&etcd.client(Role::Master), "master", "h1", MINUTE).await;
    let too_many = (0..129).map(|n| Op::put(format!("/k/{n}"), "")).collect();
    let refused = leader.write(too_many).await;
    assert!(matches!(refused, Err(WriteError::TooManyOps { ops: 129, .. })));
    let twice = leader.write(vec![Op::put("/k", "1"), Op::put("/k", "2")]).await;
    assert!(matches!(twice, Err(WriteError::Refused { .. })), "{twice:?}");
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn server_without_quorum_role_is_not_trusted() {
    let Some(etcd) = Etcd::start_without_quorum_role(1).await else { return };
    // Other clients can connect to this etcd.
    with_timeout(async { while etcd.try_ctl(&["endpoint", "health"]).is_err() {} }).await;
    let error = etcd.client(Role::Master).check_consensus().await.unwrap_err().to_string();
    assert!(error.contains("certificate"), "{error}");
}

/// Two masters claim the same key at the same time.
#[tokio::test]
#[ignore = "needs etcd"]
async fn first_claim_wins() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let (one, other) = (etcd.client(Role::Master), etcd.client(Role::Master));
    let deleted_keys = || vec![mesoform_coordination::Op::delete("/t/old")];
    assert_eq!(
        one.compare_and_swap("/t/old", "0".into(), None, Vec::new()).await.unwrap(),
        CasResult::Done
    );
    let both = tokio::join!(
        one.compare_and_swap("/t/a", "1".into(), None, deleted_keys()),
        other.compare_and_swap("/t/a", "2".into(), None, deleted_keys()),
    );
    let found = [both.0.unwrap(), both.1.unwrap()];
    let first = one.get("/t/a").await.unwrap().unwrap();
    assert!(found.contains(&CasResult::Done), "{found:?}");
    assert!(found.contains(&CasResult::Conflict(Some(first.clone()))), "{found:?}");
    assert_eq!(one.get("/t/old").await.unwrap(), None);
    // Repeating the successful write reports a conflict with the entry that it has written.
    let value = String::from_utf8(first.value.clone()).unwrap();
    let second = other.compare_and_swap("/t/a", value, None, Vec::new()).await.unwrap();
    assert_eq!(second, CasResult::Conflict(Some(first.clone())));

    // Only one of two clients with the same old entry can replace it.
    let both = tokio::join!(
        one.compare_and_swap("/t/a", "3".into(), Some(&first), Vec::new()),
        other.compare_and_swap("/t/a", "4".into(), Some(&first), Vec::new()),
    );
    let found = [both.0.unwrap(), both.1.unwrap()];
    let second = one.get("/t/a").await.unwrap().unwrap();
    assert!(found.contains(&CasResult::Done), "{found:?}");
    assert!(found.contains(&CasResult::Conflict(Some(second))), "{found:?}");
}
