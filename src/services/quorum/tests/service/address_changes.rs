//! Members get new addresses and names, one after the other, while the quorum is running, as in `mesoform up`.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests fail by panicking"
)]

use crate::common::{Client, Cluster, Port, TEST_TIMEOUT};
use mesoform_etcd::pb::MoveLeaderRequest;
use std::time::Duration;

/// Makes the member in `slot` the leader.
async fn move_leader_to(cluster: &Cluster, slot: u8) {
    let leads = async {
        loop {
            let leader = cluster.leader_seen_by(slot).await;
            if leader == slot {
                return;
            }
            let mut client = cluster.client(leader);
            let name = format!("h{slot}");
            let target_id = client.members().await.iter().find(|m| m.name == name).unwrap().id;
            let _ = client.maintenance.move_leader(MoveLeaderRequest { target_id }).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, leads).await.expect("the member does not become the leader");
}

async fn peer_url(client: &mut Client, slot: u8) -> String {
    let name = format!("h{slot}");
    let members = client.members().await;
    members.iter().find(|member| member.name == name).unwrap().peer_urls.concat()
}

/// The leader's settings do not contain the new address, so the leader must use the address that
/// the moved member reports.
#[tokio::test]
async fn voter_reports_its_new_address_to_the_leader() {
    let mut cluster = Cluster::up(3).await;
    cluster.client(2).ready().await;
    cluster.stop(2).await;
    move_leader_to(&cluster, 3).await;
    let port = Port::reserve();
    cluster.set_peer_address(2, &port.address().to_string());
    // The moved member finds the leader even if its settings have another name for the leader.
    cluster.rename(3, "another");
    cluster.start(2).await;
    let mut moved_member = cluster.client(2);
    moved_member.ready().await;
    moved_member.retry_put("a", "1").await;
    assert!(peer_url(&mut moved_member, 2).await.ends_with(&port.address().to_string()));
}

/// After a crash, a member may start with old settings.
#[tokio::test]
async fn voters_with_outdated_address_in_settings_still_reach_a_moved_member() {
    let mut cluster = Cluster::up(3).await;
    cluster.client(2).ready().await;
    cluster.stop(2).await;
    let port = Port::reserve();
    let before = cluster.set_peer_address(2, &port.address().to_string());
    cluster.start(2).await;
    let mut moved_member = cluster.client(2);
    moved_member.ready().await;
    let until_new_address = async {
        while !peer_url(&mut moved_member, 2).await.ends_with(&port.address().to_string()) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, until_new_address)
        .await
        .expect("the new address is not in the member list");
    cluster.set_peer_address(2, &before);
    for slot in [1, 3] {
        cluster.kill(slot);
        cluster.start(slot).await;
        cluster.client(slot).ready().await;
    }
    move_leader_to(&cluster, 2).await;
    cluster.client(1).retry_put("a", "1").await;
    move_leader_to(&cluster, 3).await;
    cluster.client(2).retry_put("a", "2").await;
    cluster.kill(1);
    let mut client = cluster.client(3);
    client.retry_put("a", "3").await;
    assert_eq!(client.get("a").await.unwrap().as_deref(), Some("3"));
}

/// The first restarted members must still find the others at their old addresses.
#[tokio::test]
async fn all_voters_change_address_in_turn() {
    let mut cluster = Cluster::up(3).await;
    cluster.client(1).retry_put("a", "0").await;
    let ports = cluster.slots().into_iter().map(|slot| (slot, Port::reserve()));
    let ports: Vec<_> = ports.collect();
    for (slot, port) in &ports {
        cluster.set_peer_address(*slot, &port.address().to_string());
    }
    for (slot, _) in &ports {
        cluster.stop(*slot).await;
        cluster.start(*slot).await;
        let mut moved_member = cluster.client(*slot);
        moved_member.ready().await;
        moved_member.retry_put("a", &slot.to_string()).await;
    }
    assert_eq!(cluster.client(1).get("a").await.unwrap().as_deref(), Some("3"));
}

/// A voter with the data of another Raft cluster must not join. A voter has such data, for example,
/// if it was not wiped after a restore.
#[tokio::test]
async fn voter_of_another_quorum_cannot_join() {
    let mut cluster = Cluster::up(3).await;
    cluster.client(3).retry_put("a", "old").await;
    for slot in cluster.slots() {
        cluster.stop(slot).await;
    }
    cluster.wipe(1);
    cluster.set_voters(&[1]);
    cluster.start(1).await;
    let mut new = cluster.client(1);
    new.retry_put("a", "new").await;
    let members = new.members().await;
    cluster.set_voters(&[1, 3]);
    cluster.start(3).await;
    let mut other = cluster.client(3);
    let serves_old_value = async {
        while !matches!(other.get_stale("a").await, Ok(Some(value)) if value == "old") {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, serves_old_value)
        .await
        .expect("the member does not serve its own data");
    // The member tries to join several times a second.
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(new.members().await, members);
}
