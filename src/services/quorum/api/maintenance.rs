use super::access::{ReadSize, check_may_change_members, check_may_write};
use super::errors::not_supported;
use super::snapshot::Chunks;
use super::{API_VERSION, Api};
use crate::etcd_errors::NO_LEADER;
use crate::leadership::Leader;
use crate::mvcc::{Tables, hash_all, hash_history};
use crate::state_machine::defragment;
use mesoform_etcd::pb::{
    AlarmAction, AlarmMember, AlarmRequest, AlarmResponse, AlarmType, DefragmentRequest,
    DefragmentResponse, DowngradeRequest, DowngradeResponse, HashKvRequest, HashKvResponse,
    HashRequest, HashResponse, MoveLeaderRequest, MoveLeaderResponse, SnapshotRequest,
    StatusRequest, StatusResponse,
};
use mesoform_etcd::server::Maintenance;
use tonic::{Request, Response, Status, async_trait};

#[async_trait]
impl Maintenance for Api {
    type SnapshotStream = Chunks;

    async fn status(&self, _: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        let metrics = self.leadership.metrics();
        let progress = self.state.current();
        let size = self.size();
        let leaderless = !self.has_leader();
        let no_leader = leaderless.then(|| NO_LEADER.to_owned());
        let disk_alarms = self.alarms.active().into_keys().map(nospace_alarm_text);
        let findings = [self.disk_watch.warnings(), mesoform_notify::recent_restarts()].concat();
        Ok(Response::new(StatusResponse {
            header: Some(self.headers.at(progress.revision)),
            version: API_VERSION.to_owned(),
            db_size: size.on_disk.cast_signed(),
            leader: if leaderless { 0 } else { self.leadership.last_leader_id() },
            raft_index: metrics.last_log_index.unwrap_or(0),
            raft_term: metrics.current_term,
            raft_applied_index: progress.applied.map_or(0, |id| id.index),
            errors: no_leader.into_iter().chain(disk_alarms).collect(),
            db_size_in_use: size.in_use.cast_signed(),
            disk_warnings: serde_json::to_string(&findings).unwrap_or_default(),
            is_learner: metrics.state.is_learner(),
            level: self.headers.directory.cluster_level().level(),
            newest_level: self.headers.directory.cluster_level().own_levels().newest(),
        }))
    }

    /// Alarms are derived from the free disk space, so clients cannot raise them, and clearing them has no effect.
    async fn alarm(
        &self,
        request: Request<AlarmRequest>,
    ) -> Result<Response<AlarmResponse>, Status> {
        let header = Some(self.headers.at(self.state.current().revision));
        match request.get_ref().action() {
            AlarmAction::Get => {}
            AlarmAction::Deactivate => check_may_write(&request)?,
            AlarmAction::Activate => return Err(not_supported("raising an alarm")),
        }
        let alarm = |(id, _)| AlarmMember { member_id: id, alarm: AlarmType::Nospace as i32 };
        let matches = [AlarmType::None, AlarmType::Nospace].contains(&request.get_ref().alarm());
        let alarms = if matches { self.alarms.active() } else { Default::default() };
        Ok(Response::new(AlarmResponse { header, alarms: alarms.into_iter().map(alarm).collect() }))
    }

    /// Clients can read and write during the defragmentation, which continues if the caller
    /// disconnects.
    async fn defragment(
        &self,
        request: Request<DefragmentRequest>,
    ) -> Result<Response<DefragmentResponse>, Status> {
        check_may_write(&request)?;
        let (state, headroom) = (self.state.clone(), self.alarms.headroom_to_defragment());
        defragment(state, headroom, self.stop_token.clone()).await?;
        Ok(Response::new(DefragmentResponse { header: None }))
    }

    async fn hash(&self, _: Request<HashRequest>) -> Result<Response<HashResponse>, Status> {
        let hash_future =
            self.read(ReadSize::Unbounded, |tables| Ok((hash_all(tables)?, tables.revision())));
        let (hash, revision) = hash_future.await?;
        Ok(Response::new(HashResponse { header: Some(self.headers.at(revision)), hash }))
    }

    async fn hash_kv(
        &self,
        request: Request<HashKvRequest>,
    ) -> Result<Response<HashKvResponse>, Status> {
        let HashKvRequest { revision } = request.into_inner();
        let hash_future = self.read(ReadSize::Unbounded, move |tables| {
            let hash = hash_history(tables, revision)?;
            Ok((hash, tables.revision(), tables.compacted()))
        });
        let (hash, revision, compact_revision) = hash_future.await?;
        let header = Some(self.headers.at(revision));
        Ok(Response::new(HashKvResponse { header, hash, compact_revision }))
    }

    async fn snapshot(
        &self,
        _: Request<SnapshotRequest>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        self.stream_backup().map(Response::new)
    }

    async fn move_leader(
        &self,
        request: Request<MoveLeaderRequest>,
    ) -> Result<Response<MoveLeaderResponse>, Status> {
        check_may_change_members(&request)?;
        let MoveLeaderRequest { target_id } = request.into_inner();
        // A transfer to the current leader succeeds, without effect.
        if self.leadership.current() != Leader::ThisVoter || target_id != self.headers.member_id {
            self.leader_transfer.transfer_to(Some(target_id)).await?;
        }
        Ok(Response::new(MoveLeaderResponse { header: None }))
    }

    async fn downgrade(
        &self,
        _: Request<DowngradeRequest>,
    ) -> Result<Response<DowngradeResponse>, Status> {
        Err(not_supported("a downgrade"))
    }
}

/// etcd's text for an alarm, including the space at its end.
fn nospace_alarm_text(member: u64) -> String {
    format!("memberID:{member} alarm:NOSPACE ")
}
