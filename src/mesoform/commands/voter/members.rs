use super::connection::{VoterConnection, await_response};
use crate::exit::Exit;
use crate::render;
use mesoform_cluster::membership::{MemberList, RaftMember};
use mesoform_coordination::dial;
use mesoform_etcd::client::MaintenanceClient;
use mesoform_etcd::pb::{
    Member, MemberListRequest, MemberPromoteRequest, MemberRemoveRequest, StatusRequest,
};
use std::time::Duration;

/// Members that do not answer within this time count as dead.
const ALIVE_TIMEOUT: Duration = Duration::from_secs(2);

pub async fn list(connection: &VoterConnection) -> anyhow::Result<Exit> {
    let request = MemberListRequest { linearizable: true };
    let members = await_response(connection.cluster().member_list(request)).await?.members;
    print_members(connection, members).await
}

pub async fn promote(connection: &VoterConnection, id: u64) -> anyhow::Result<Exit> {
    let request = MemberPromoteRequest { id };
    let members = await_response(connection.cluster().member_promote(request)).await?.members;
    print_members(connection, members).await
}

pub async fn remove(connection: &VoterConnection, id: u64) -> anyhow::Result<Exit> {
    let request = MemberRemoveRequest { id };
    let members = await_response(connection.cluster().member_remove(request)).await?.members;
    print_members(connection, members).await
}

/// Asks each member whether it is alive, and prints the list.
async fn print_members(connection: &VoterConnection, members: Vec<Member>) -> anyhow::Result<Exit> {
    let queries = members.into_iter().map(|member| async move {
        let alive = is_alive(connection, &member).await;
        RaftMember { id: member.id, name: member.name, learner: member.is_learner, alive }
    });
    let members = futures::future::join_all(queries).await;
    render::json_line(&MemberList { members });
    Ok(Exit::Success)
}

/// Whether the server at the member's address reports the member's id and knows a leader.
async fn is_alive(connection: &VoterConnection, member: &Member) -> bool {
    let Some(address) = member.client_urls.first().and_then(|url| url.strip_prefix("https://"))
    else {
        return false;
    };
    let Ok(channel) = dial(address, &connection.identity) else { return false };
    let mut client = MaintenanceClient::new(channel);
    match tokio::time::timeout(ALIVE_TIMEOUT, client.status(StatusRequest {})).await {
        Ok(Ok(status)) => {
            let status = status.into_inner();
            status.leader != 0 && status.header.is_some_and(|header| header.member_id == member.id)
        }
        _ => false,
    }
}
