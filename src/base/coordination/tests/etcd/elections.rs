use crate::support::{Etcd, MINUTE, SECOND, become_leader, put, value_of, with_timeout};
use mesoform_coordination::{Coordination, Leader, WriteError};
use mesoform_identity::Role;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::time::timeout;

#[tokio::test]
#[ignore = "needs etcd"]
async fn the_next_candidate_leads_after_the_leader_has_resigned() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let mut observer = etcd.client(Role::Agent).observe("master");
    let first = become_leader(&client, "master", "one", MINUTE).await;
    let observed = with_timeout(observer.wait_for(Option::is_some)).await.unwrap().clone();
    assert_eq!(observed, Some(Leader { revision: first.revision(), value: b"one".to_vec() }));
    let (other_client, lost) = (etcd.client(Role::Master), first.lost());
    let second =
        tokio::spawn(async move { become_leader(&other_client, "master", "two", MINUTE).await });
    let too_early = timeout(Duration::from_millis(500), async {
        while !second.is_finished() {
            tokio::task::yield_now().await
        }
    });
    assert!(too_early.await.is_err(), "only one candidate leads at a time");
    with_timeout(first.resign()).await;
    assert!(lost.is_cancelled());
    let second = with_timeout(second).await.unwrap();
    let revision = second.revision();
    let follows =
        |leader: &Option<Leader>| leader.as_ref().is_some_and(|one| one.revision == revision);
    let leader = with_timeout(observer.wait_for(follows)).await.unwrap().clone();
    assert_eq!(leader.unwrap().value, b"two");
    put(&second, "/k", "2").await;
    drop(second);
    with_timeout(observer.wait_for(Option::is_none)).await.unwrap();
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn stopped_candidate_leaves_no_key() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let leader = become_leader(&client, "master", "one", MINUTE).await;
    let other_client = etcd.client(Role::Master);
    let second = tokio::spawn({
        let other_client = other_client.clone();
        async move { become_leader(&other_client, "master", "two", MINUTE).await }
    });
    let candidates = async || client.list("/mesoform/election/master/").await.unwrap().0.len();
    with_timeout(async { while candidates().await < 2 {} }).await;
    second.abort();
    assert!(second.await.is_err());
    with_timeout(other_client.wait_until_withdrawn()).await;
    assert_eq!(candidates().await, 1);
    assert!(leader.is_current());
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn the_quorum_id_of_a_leadership_is_etcds_cluster_id() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let leader = become_leader(&etcd.client(Role::Master), "master", "one", MINUTE).await;
    let status = etcd.ctl(&["endpoint", "status", "--write-out", "json"]);
    assert!(status.contains(&format!("\"cluster_id\":{}", leader.quorum_id())), "{status}");
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn elections_are_independent() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let master = become_leader(&client, "master", "m", MINUTE).await;
    let scheduler = become_leader(&client, "scheduler", "s", MINUTE).await;
    assert!(master.is_current() && scheduler.is_current());
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn cancelled_candidacy_does_not_block_others() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let first = become_leader(&client, "master", "one", MINUTE).await;
    let waiting = client.campaign("master", b"quitter".to_vec(), Duration::from_secs(3600));
    assert!(timeout(Duration::from_millis(500), waiting).await.is_err());
    first.resign().await;
    // This would take an hour if the lease of the cancelled candidate still existed.
    become_leader(&client, "master", "three", MINUTE).await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn leader_without_lease_cannot_write() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let leader = become_leader(&client, "master", "one", MINUTE).await;
    let lease = etcd.ctl(&["lease", "list"]).lines().last().unwrap().to_owned();
    etcd.ctl(&["lease", "revoke", &lease]);
    // The write fails whether the leader already knows that its lease is gone or not.
    let refused = leader.write(vec![mesoform_coordination::Op::put("/k", "late")]).await;
    assert!(matches!(refused, Err(WriteError::Deposed)), "{refused:?}");
    assert_eq!(value_of(&client, "/k").await.unwrap(), None);
    with_timeout(leader.lost().cancelled()).await;
    assert!(!leader.is_current());
    let next = become_leader(&client, "master", "two", MINUTE).await;
    assert!(next.revision() > leader.revision());
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn deleted_key_deposes_the_leader() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let leader = become_leader(&etcd.client(Role::Master), "master", "one", MINUTE).await;
    etcd.ctl(&["del", "--prefix", "/mesoform/election/master/"]);
    with_timeout(leader.lost().cancelled()).await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn leader_keeps_its_leadership_beyond_the_ttl() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let leader = become_leader(&etcd.client(Role::Master), "master", "one", 9 * SECOND).await;
    assert!(timeout(Duration::from_secs(21), leader.lost().cancelled()).await.is_err());
    put(&leader, "/k", "still here").await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn leader_rewrites_its_key_and_stays_leader() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let leader = become_leader(&client, "master", "one", MINUTE).await;
    with_timeout(leader.confirm()).await.unwrap();
    put(&leader, "/k", "1").await;
    // Simulate a put whose response was lost: change the key's mod revision without the leader
    // knowing.
    let key = etcd.ctl(&["get", "--prefix", "/mesoform/election/master/", "--keys-only"]);
    etcd.ctl(&["put", "--ignore-lease", "--ignore-value", key.trim()]);
    put(&leader, "/k", "2").await;
    let revision = leader.revision();
    let observer = client.observe("master");
    let observed = with_timeout(observer.clone().wait_for(Option::is_some)).await.unwrap().clone();
    assert_eq!(observed, Some(Leader { revision, value: b"one".to_vec() }));
    // The key is still attached to the lease.
    leader.resign().await;
    with_timeout(observer.clone().wait_for(Option::is_none)).await.unwrap();
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn leader_with_closed_port_is_replaced_before_its_lease_ends() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let _leader = become_leader(&etcd.client(Role::Master), "master", &address, 60 * MINUTE).await;
    let client = etcd.client(Role::Master);
    let address = |value: &[u8]| String::from_utf8(value.to_vec()).ok();
    tokio::select! {
        never = client.revoke_dead_leaders("master", address) => match never {},
        _ = async {
            // Simulate the end of the leader's process: once the other candidate has connected,
            // close the connection and the port.
            drop(with_timeout(listener.accept()).await.unwrap());
            drop(listener);
            become_leader(&client, "master", "two", MINUTE).await
        } => {}
    }
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn restarted_process_revokes_its_old_leadership() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    // Imitate a killed process: it does not resign.
    let (settings, identity) = (etcd.settings(), etcd.identity(Role::Master));
    let first = std::thread::spawn(move || {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let (revision, _leadership) = runtime.block_on(async {
            let client = Coordination::connect(&settings, &identity).unwrap();
            let leader = become_leader(&client, "master", "one", 60 * MINUTE).await;
            (leader.revision(), std::mem::ManuallyDrop::new(leader))
        });
        runtime.shutdown_background();
        revision
    });
    let first = first.join().unwrap();
    let of_other_service = client.revoke_predecessors("master", |value| value == b"two").await;
    assert_eq!(of_other_service.unwrap(), 0);
    let revoked = client.revoke_predecessors("master", |value| value == b"one").await;
    assert_eq!(revoked.unwrap(), 1);
    // If the old lease of an hour still existed, this election would time out.
    assert!(become_leader(&client, "master", "two", MINUTE).await.revision() > first);
}

/// Each open call has a task that sends its requests.
#[tokio::test]
#[ignore = "needs etcd"]
async fn renewals_and_watches_leave_no_open_calls() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let tasks = || tokio::runtime::Handle::current().metrics().num_alive_tasks();
    let first = become_leader(&client, "master", "one", MINUTE).await;
    let while_leading = tasks();
    with_timeout(first.resign()).await;
    for _ in 0..6 {
        let leader = become_leader(&client, "master", "one", 3 * SECOND).await;
        // Long enough for a renewal.
        tokio::time::sleep(SECOND * 5 / 4).await;
        with_timeout(leader.resign()).await;
    }
    with_timeout(async {
        while tasks() > while_leading {
            tokio::time::sleep(SECOND / 20).await;
        }
    })
    .await;
}
