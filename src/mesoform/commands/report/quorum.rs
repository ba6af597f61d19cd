use anyhow::Context as _;
use mesoform_cluster::membership::RaftMember;
use mesoform_cluster::report::QuorumView;
use mesoform_coordination::dial;
use mesoform_etcd::client::{ClusterClient, MaintenanceClient};
use mesoform_etcd::pb::{AlarmAction, AlarmRequest, Member, MemberListRequest, StatusRequest};
use mesoform_identity::Identity;
use mesoform_settings::{QuorumSettings, load};
use std::path::Path;

/// Queries this host's voter (a server of the key-value store), which answers even if the store has
/// no leader.
pub async fn query(config: &Path) -> anyhow::Result<QuorumView> {
    let settings: QuorumSettings = load(config)?;
    let identity = Identity::load(&settings.pki)?;
    let voter = settings.voters.iter().find(|voter| voter.slot == settings.slot);
    let voter = voter.context("the settings do not contain this voter")?;
    let channel = dial(&voter.client, &identity)?;
    let mut maintenance = MaintenanceClient::new(channel.clone());
    let status = maintenance.status(StatusRequest {}).await?.into_inner();
    let request = AlarmRequest { action: AlarmAction::Get as i32, ..Default::default() };
    // Ignore errors of the next requests, since the status is useful without them.
    let alarms = maintenance.alarm(request).await.map(|reply| reply.into_inner().alarms);
    let header = status.header.unwrap_or_default();
    // This request fails if the store has no leader.
    let members = ClusterClient::new(channel).member_list(MemberListRequest::default()).await;
    let members = members.map(|list| list.into_inner().members).unwrap_or_default();
    Ok(QuorumView {
        member_id: header.member_id,
        leader_id: status.leader,
        term: status.raft_term,
        revision: header.revision,
        raft_index: status.raft_index,
        db_size: status.db_size,
        db_size_in_use: status.db_size_in_use,
        members: members.iter().map(|member| member.name.clone()).collect(),
        raft_members: members.into_iter().map(raft_member).collect(),
        learner: status.is_learner,
        applied: status.raft_applied_index,
        cluster_id: header.cluster_id,
        // A format level is a version of the format of the stored data and messages. These fields
        // are an extension of etcd's API.
        format_level: status.level,
        findings: serde_json::from_str(&status.disk_warnings).unwrap_or_default(),
        newest_format_level: status.newest_level,
        // The store raises alarms only for full disks.
        full_disk_voters: alarms.unwrap_or_default().iter().map(|alarm| alarm.member_id).collect(),
        data_dir: Some(settings.data_dir),
    })
}

/// Converts an etcd member. `alive` is always false, since this query does not contact the members.
fn raft_member(member: Member) -> RaftMember {
    RaftMember { id: member.id, name: member.name, learner: member.is_learner, alive: false }
}
