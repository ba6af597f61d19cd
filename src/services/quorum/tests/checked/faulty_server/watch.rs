use super::{FaultyServer, ServerFault};
use mesoform_etcd::client::WatchClient;
use mesoform_etcd::pb::watch_request::RequestUnion;
use mesoform_etcd::pb::{WatchRequest, WatchResponse};
use mesoform_etcd::server::Watch;
use std::collections::VecDeque;
use tokio::sync::mpsc;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming, async_trait};

/// The server injects a fault once in this many responses.
const FAULT_INTERVAL: u64 = 15;

#[async_trait]
impl Watch for FaultyServer {
    type WatchStream = ReceiverStream<Result<WatchResponse, Status>>;

    async fn watch(
        &self,
        request: Request<Streaming<WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let faulty_server = self.clone();
        let requests = request.into_inner().filter_map(Result::ok);
        let requests = requests.map(move |request| faulty_server.change_request(request));
        let mut upstream = WatchClient::new(self.voter.clone()).watch(requests).await?.into_inner();
        let (out, output) = mpsc::channel(16);
        let faulty_server = self.clone();
        tokio::spawn(async move {
            let mut delayed = VecDeque::new();
            while let Ok(Some(response)) = upstream.message().await {
                for response in faulty_server.apply_faults(response, &mut delayed) {
                    if out.send(Ok(response)).await.is_err() {
                        return;
                    }
                }
            }
        });
        Ok(Response::new(ReceiverStream::new(output)))
    }
}

impl FaultyServer {
    fn change_request(&self, mut request: WatchRequest) -> WatchRequest {
        if let Some(RequestUnion::CreateRequest(create)) = &mut request.request_union {
            match self.fault {
                ServerFault::LateStart if create.start_revision > 1 => create.start_revision += 1,
                ServerFault::NoPrevious => create.prev_kv = false,
                _ => {}
            }
        }
        request
    }

    fn apply_faults(
        &self,
        mut response: WatchResponse,
        delayed: &mut VecDeque<WatchResponse>,
    ) -> Vec<WatchResponse> {
        if response.events.is_empty() {
            return vec![response];
        }
        if self.is_affected(ServerFault::SkippedEvent, FAULT_INTERVAL) {
            response.events.remove(0);
        } else if self.is_affected(ServerFault::DoubledEvent, FAULT_INTERVAL) {
            return vec![response.clone(), response];
        } else if self.is_affected(ServerFault::SwappedResponses, FAULT_INTERVAL) {
            delayed.push_back(response);
            return Vec::new();
        } else if self.is_affected(ServerFault::EarlyProgress, FAULT_INTERVAL) {
            let progress = WatchResponse { events: Vec::new(), ..response.clone() };
            return vec![progress, response];
        } else if self.fault == ServerFault::SplitRevision {
            return split(response);
        }
        std::iter::once(response).chain(delayed.drain(..)).collect()
    }
}

fn split(response: WatchResponse) -> Vec<WatchResponse> {
    let events = response.events.clone().into_iter();
    events.map(|event| WatchResponse { events: vec![event], ..response.clone() }).collect()
}
