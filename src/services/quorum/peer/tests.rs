use super::Network;
use crate::raft::{Member, Vote, support_candidate};
use crate::simulation::{serve_single_node, single_node};
use openraft::error::RPCError;
use openraft::network::{RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::AppendEntriesRequest;
use std::time::Duration;
use tokio::sync::mpsc;

#[tokio::test(start_paused = true)]
async fn higher_vote_in_a_response_goes_to_its_own_channel() {
    let home = tempfile::tempdir().unwrap();
    let node = single_node(home.path()).await;
    let (own_id, member) = (node.peers.own_id, Member::from(&node.settings.voters[0]));
    let higher = Vote::new(9, own_id + 1);
    support_candidate(&node.peers.raft, own_id, higher).await.unwrap();
    let (sender, mut votes) = mpsc::channel(1);
    let mut network = Network {
        connections: node.peers.connections.clone(),
        directory: node.peers.directory.clone(),
        last_responses: node.last_responses.clone(),
        alarms: node.alarms.clone(),
        log: node.log.clone(),
        higher_votes: sender,
    };
    serve_single_node(node);
    let mut connection = network.new_client(own_id, &member).await;
    for _ in 0..2 {
        let lower = AppendEntriesRequest {
            vote: Vote::new_committed(1, own_id),
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit: None,
        };
        let option = RPCOption::new(Duration::from_secs(60));
        let answer = connection.append_entries(lower, option).await;
        assert!(matches!(answer, Err(RPCError::Unreachable(_))), "{answer:?}");
    }
    // The channel holds one vote, so the second report was dropped.
    assert_eq!(votes.recv().await, Some(higher));
    assert!(votes.try_recv().is_err());
}
