//! Asks each voter (each server of the key-value store) for its own state.

use crate::call::describe_status;
use crate::pool::Pool;
use mesoform_etcd::client::{ClusterClient, MaintenanceClient};
use mesoform_etcd::pb::{MemberListRequest, StatusRequest};
use std::time::Duration;

/// The answer of a voter. It needs no consensus.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoterStatus {
    /// The voter's name in the list of members.
    pub name: Option<String>,
    pub is_leader: bool,
    pub knows_leader: bool,
    /// The version of etcd, or of its API.
    pub version: String,
    /// Alarms, and the lack of a leader.
    pub errors: Vec<String>,
    /// See `StatusResponse::disk_warnings`.
    pub disk_warnings: String,
}

impl VoterStatus {
    /// etcd reports this alarm as `memberID:ID alarm:NOSPACE`.
    pub fn is_out_of_space(&self) -> bool {
        let mut words = self.errors.iter().flat_map(|error| error.split_whitespace());
        words.any(|word| word == "alarm:NOSPACE")
    }
}

/// The error is the cause.
pub(crate) async fn status(
    pool: &Pool,
    index: usize,
    limit: Duration,
) -> Result<VoterStatus, String> {
    let (channel, limit) = (pool.channel(index), pool.patience.adapt(limit));
    let (mut maintenance, mut cluster) =
        (MaintenanceClient::new(channel.clone()), ClusterClient::new(channel));
    let read = async {
        let members = cluster.member_list(MemberListRequest { linearizable: false });
        tokio::join!(maintenance.status(StatusRequest {}), members)
    };
    let no_answer = |_| format!("no answer within {} s", limit.as_secs_f64());
    let (status, members) = tokio::time::timeout(limit, read).await.map_err(no_answer)?;
    let status = status.map_err(|error| describe_status(&error))?.into_inner();
    pool.record_status(index, status.leader != 0);
    let id = status.header.map(|header| header.member_id);
    let members = members.map(|list| list.into_inner().members).unwrap_or_default();
    Ok(VoterStatus {
        name: members.into_iter().find(|member| Some(member.id) == id).map(|member| member.name),
        is_leader: id == Some(status.leader),
        knows_leader: status.leader != 0,
        version: status.version,
        errors: status.errors,
        disk_warnings: status.disk_warnings,
    })
}
