use super::Api;
use futures::stream::{self, BoxStream, StreamExt};
use mesoform_etcd::pb::{HealthCheckRequest, HealthCheckResponse, ServingStatus};
use mesoform_etcd::server::Health;
use tonic::{Request, Response, Status, async_trait};

/// Like in etcd, there is only the service `""`, which always has the status `Serving`. The HTTP
/// endpoint `/health` also checks the leader and the disk space.
#[async_trait]
impl Health for Api {
    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        match status_of(&request) {
            ServingStatus::Serving => Ok(Response::new(response_with(ServingStatus::Serving))),
            _ => Err(Status::not_found("unknown service")),
        }
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let (current, end) = (response_with(status_of(&request)), self.end_of_stream(&request));
        let end = stream::once(async move { Err(end.await) });
        Ok(Response::new(stream::iter([Ok(current)]).chain(end).boxed()))
    }
}

fn status_of(request: &Request<HealthCheckRequest>) -> ServingStatus {
    match request.get_ref().service.as_str() {
        "" => ServingStatus::Serving,
        _ => ServingStatus::ServiceUnknown,
    }
}

fn response_with(status: ServingStatus) -> HealthCheckResponse {
    HealthCheckResponse { status: status as i32 }
}
