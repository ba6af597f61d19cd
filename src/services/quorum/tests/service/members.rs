//! Adding and removing members while the quorum is running.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests fail by panicking"
)]

use crate::common::{Client, Cluster, TEST_TIMEOUT};
use mesoform_etcd::pb::{
    Member, MemberAddRequest, MemberPromoteRequest, MemberRemoveRequest, MemberUpdateRequest,
};
use std::time::Duration;
use tonic::{Code, Status};

/// The slots of the voting members and of the learners.
async fn members(client: &mut Client) -> (Vec<u8>, Vec<u8>) {
    let slots = |members: Vec<&Member>| {
        let mut slots: Vec<u8> =
            members.iter().map(|m| m.name.trim_start_matches('h').parse().unwrap()).collect();
        slots.sort_unstable();
        slots
    };
    let all = client.members().await;
    let (learners, voters) = all.iter().partition(|member| member.is_learner);
    (slots(voters), slots(learners))
}

async fn id_of(client: &mut Client, slot: u8) -> u64 {
    let name = format!("h{slot}");
    client.members().await.iter().find(|member| member.name == name).expect("a member").id
}

async fn promote(client: &mut Client, slot: u8) -> Result<Vec<Member>, Status> {
    let id = id_of(client, slot).await;
    Ok(client.cluster.member_promote(MemberPromoteRequest { id }).await?.into_inner().members)
}

/// Removes a member. Retries if there was no leader, since the result is unknown then.
async fn remove_with_retry(client: &mut Client, slot: u8) {
    let name = format!("h{slot}");
    let removal = async {
        while client.members().await.iter().any(|member| member.name == name) {
            if let Err(status) = remove(client, slot).await {
                let may_retry = matches!(status.code(), Code::Unavailable | Code::NotFound);
                assert!(may_retry, "{status}");
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, removal).await.expect("the member is not removed");
}

async fn remove(client: &mut Client, slot: u8) -> Result<Vec<Member>, Status> {
    let id = id_of(client, slot).await;
    Ok(client.cluster.member_remove(MemberRemoveRequest { id }).await?.into_inner().members)
}

/// Waits until the member in `slot` is a learner, and promotes it.
async fn add_voter(cluster: &Cluster, client: &mut Client, slot: u8) {
    cluster.client(slot).ready().await;
    let promotion = async {
        while let Err(status) = promote(client, slot).await {
            let may_retry = matches!(status.code(), Code::FailedPrecondition | Code::Unavailable);
            assert!(may_retry, "{status}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, promotion).await.expect("the member does not get in sync");
}

#[tokio::test]
async fn members_are_added_and_removed_while_serving() {
    let mut cluster = Cluster::new(5).await;
    cluster.set_voters(&[1]);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    client.retry_put("a", "1").await;
    cluster.set_voters(&[1, 2, 3, 4, 5]);
    for slot in [2, 3, 4, 5] {
        cluster.start(slot).await;
        add_voter(&cluster, &mut client, slot).await;
        client.retry_put("a", &slot.to_string()).await;
    }
    assert_eq!(members(&mut client).await, (vec![1, 2, 3, 4, 5], vec![]));
    // The quorum keeps working after its leader is killed.
    let leader = cluster.leader_seen_by(1).await;
    cluster.kill(leader);
    let others: Vec<u8> = cluster.slots().into_iter().filter(|slot| *slot != leader).collect();
    let mut client = cluster.client(others[0]);
    client.retry_put("a", "6").await;
    cluster.start(leader).await;
    cluster.client(leader).ready().await;
    // Remove all members but one, including the former leader.
    for slot in [others[3], leader, others[2], others[1]] {
        client.retry_put("b", &slot.to_string()).await;
        remove_with_retry(&mut client, slot).await;
    }
    assert_eq!(members(&mut client).await, (vec![others[0]], vec![]));
    client.retry_put("a", "7").await;
    assert_eq!(client.get("a").await.unwrap().as_deref(), Some("7"));
    let last = remove(&mut client, others[0]).await.unwrap_err();
    assert_eq!(
        (last.code(), last.message()),
        (
            Code::FailedPrecondition,
            "etcdserver: re-configuration failed due to not enough started members"
        )
    );
}

#[tokio::test]
async fn removal_that_would_leave_no_live_majority_is_refused() {
    let mut cluster = Cluster::up(3).await;
    let leader = cluster.leader_seen_by(1).await;
    let others: Vec<u8> = cluster.slots().into_iter().filter(|slot| *slot != leader).collect();
    let mut client = cluster.client(leader);
    client.ready().await;
    let (stopped, running) = (others[0], others[1]);
    let stopped_id = id_of(&mut client, stopped).await;
    cluster.kill(stopped);
    // A member counts as healthy for 5 s after its last response.
    tokio::time::sleep(Duration::from_secs(6)).await;
    let refused = remove(&mut client, running).await.unwrap_err();
    assert_eq!(
        (refused.code(), refused.message()),
        (Code::Unavailable, "etcdserver: unhealthy cluster")
    );
    // The stopped member can be removed.
    remove_with_retry(&mut client, stopped).await;
    let (voters, learners) = members(&mut client).await;
    assert_eq!((voters.len(), learners.len()), (2, 0));
    // After a restart, the removed member does not disturb the others.
    cluster.start(stopped).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    client.retry_put("a", "1").await;
    assert_eq!(members(&mut client).await, (voters, vec![]));
    // Without its data, the removed member joins again as a learner.
    cluster.kill(stopped);
    cluster.wipe(stopped);
    cluster.start(stopped).await;
    add_voter(&cluster, &mut client, stopped).await;
    assert_eq!(members(&mut client).await.0, vec![1, 2, 3]);
    assert_ne!(id_of(&mut client, stopped).await, stopped_id);
}

#[tokio::test]
async fn member_errors_match_etcd() {
    let mut cluster = Cluster::new(2).await;
    cluster.set_voters(&[1]);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let code_and_message = |status: Status| (status.code(), status.message().to_owned());
    let not_found = (Code::NotFound, "etcdserver: member not found".to_owned());
    let removed = client.cluster.member_remove(MemberRemoveRequest { id: 7 }).await;
    assert_eq!(code_and_message(removed.unwrap_err()), not_found);
    let promoted = client.cluster.member_promote(MemberPromoteRequest { id: 7 }).await;
    assert_eq!(code_and_message(promoted.unwrap_err()), not_found);
    let url = vec!["https://127.0.0.1:9".to_owned()];
    let updated =
        client.cluster.member_update(MemberUpdateRequest { id: 7, peer_urls: url.clone() }).await;
    assert_eq!(code_and_message(updated.unwrap_err()), not_found);
    assert_eq!(
        code_and_message(promote(&mut client, 1).await.unwrap_err()),
        (Code::FailedPrecondition, "etcdserver: can only promote a learner member".to_owned())
    );
    let own = client.members().await[0].clone();
    let add = |peer_urls: Vec<String>| MemberAddRequest { peer_urls, is_learner: false };
    let invalid = client.cluster.member_add(add(vec!["here".to_owned()])).await.unwrap_err();
    assert_eq!(
        code_and_message(invalid),
        (Code::InvalidArgument, "etcdserver: given member URLs are invalid".to_owned())
    );
    let duplicate = client.cluster.member_add(add(own.peer_urls.clone())).await.unwrap_err();
    assert_eq!(
        code_and_message(duplicate),
        (Code::FailedPrecondition, "etcdserver: Peer URLs already exists".to_owned())
    );
    // Unlike in etcd, a voter joins when it starts, and `MemberAdd` cannot add it in advance.
    let error = client.cluster.member_add(add(url.clone())).await.unwrap_err();
    assert_eq!(error.code(), Code::FailedPrecondition);
    assert!(error.message().contains("mesoform up"), "{error}");
    let update = MemberUpdateRequest { id: own.id, peer_urls: url.clone() };
    let after = client.cluster.member_update(update).await.unwrap().into_inner().members;
    assert_eq!(after[0].peer_urls, url);
}
