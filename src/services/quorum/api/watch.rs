use super::Api;
use crate::watch::{ResponseStream, WatchStream};
use mesoform_etcd::pb::WatchRequest;
use mesoform_etcd::server::Watch;
use tokio::sync::mpsc;
use tonic::{Request, Response, Status, Streaming, async_trait};

/// Maximum number of queued response batches per client.
const QUEUE_CAPACITY: usize = 2;

#[async_trait]
impl Watch for Api {
    type WatchStream = ResponseStream;

    async fn watch(
        &self,
        request: Request<Streaming<WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        self.check_required_leader(&request)?;
        let end = self.end_of_stream(&request);
        // One extra slot is for the final status.
        let (out, responses) = mpsc::channel(QUEUE_CAPACITY + 1);
        let (state, event_buffer, headers) =
            (self.state.clone(), self.event_buffer.clone(), self.headers.clone());
        let stream = WatchStream::new(state, event_buffer, headers, self.progress_interval);
        tokio::spawn(stream.run(request.into_inner(), out, end));
        Ok(Response::new(ResponseStream::new(responses)))
    }
}
