//! Only `status` is implemented, since clients use it to check whether a member is healthy.

use super::FaultyServer;
use mesoform_etcd::client::MaintenanceClient;
use mesoform_etcd::pb::{
    AlarmRequest, AlarmResponse, DefragmentRequest, DefragmentResponse, DowngradeRequest,
    DowngradeResponse, HashKvRequest, HashKvResponse, HashRequest, HashResponse, MoveLeaderRequest,
    MoveLeaderResponse, SnapshotRequest, SnapshotResponse, StatusRequest, StatusResponse,
};
use mesoform_etcd::server::Maintenance;
use tokio_stream::Empty;
use tonic::{Request, Response, Status, async_trait};

fn not_implemented<T>() -> Result<Response<T>, Status> {
    Err(Status::unimplemented("not needed in this test"))
}

#[async_trait]
impl Maintenance for FaultyServer {
    type SnapshotStream = Empty<Result<SnapshotResponse, Status>>;

    async fn status(
        &self,
        request: Request<StatusRequest>,
    ) -> Result<Response<StatusResponse>, Status> {
        MaintenanceClient::new(self.voter.clone()).status(request.into_inner()).await
    }

    async fn alarm(&self, _: Request<AlarmRequest>) -> Result<Response<AlarmResponse>, Status> {
        not_implemented()
    }

    async fn defragment(
        &self,
        _: Request<DefragmentRequest>,
    ) -> Result<Response<DefragmentResponse>, Status> {
        not_implemented()
    }

    async fn hash(&self, _: Request<HashRequest>) -> Result<Response<HashResponse>, Status> {
        not_implemented()
    }

    async fn hash_kv(&self, _: Request<HashKvRequest>) -> Result<Response<HashKvResponse>, Status> {
        not_implemented()
    }

    async fn snapshot(
        &self,
        _: Request<SnapshotRequest>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        not_implemented()
    }

    async fn move_leader(
        &self,
        _: Request<MoveLeaderRequest>,
    ) -> Result<Response<MoveLeaderResponse>, Status> {
        not_implemented()
    }

    async fn downgrade(
        &self,
        _: Request<DowngradeRequest>,
    ) -> Result<Response<DowngradeResponse>, Status> {
        not_implemented()
    }
}
