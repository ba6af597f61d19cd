use crate::cluster::Cluster;
use crate::rows::put_request;
use mesoform_checks::client::Client;
use mesoform_etcd::pb::watch_request::RequestUnion;
use mesoform_etcd::pb::{WatchCreateRequest, WatchRequest};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// Ten streams with a hundred watchers each, as in etcd's benchmark.
pub const STREAMS: usize = 10;
pub const WATCHERS: usize = 100;
/// The number of puts that are sent one at a time, to measure the latency.
pub const SINGLE_PUTS: usize = 50;
/// The number of clients that write concurrently, to measure the throughput.
pub const WRITERS: usize = 8;
/// The number of puts of each writer.
pub const PUTS: usize = 50;

/// The results for changes that 1,000 watchers receive.
pub struct FanOut {
    /// The time from each put until all watchers have received the event.
    pub latencies: Vec<Duration>,
    pub events_per_second: f64,
}

pub async fn fan_out(cluster: &Cluster) -> FanOut {
    let (event_counts, mut receiver) = mpsc::channel(1024);
    for client in cluster.connections(STREAMS).await {
        open_watches(client, event_counts.clone()).await;
    }
    let mut writer = cluster.connections(1).await.remove(0);
    let mut latencies = Vec::new();
    for n in 0..SINGLE_PUTS {
        let begin = Instant::now();
        writer.put_with(put_request(format!("watched/{n}"))).await.unwrap();
        wait_for_events(&mut receiver, STREAMS * WATCHERS).await;
        latencies.push(begin.elapsed());
    }
    let begin = Instant::now();
    let writers = cluster.connections(WRITERS).await;
    let writing = writers.into_iter().enumerate().map(|(number, mut client)| async move {
        for n in 0..PUTS {
            client.put_with(put_request(format!("watched/{number}/{n}"))).await.unwrap();
        }
    });
    let events = STREAMS * WATCHERS * WRITERS * PUTS;
    tokio::join!(futures::future::join_all(writing), wait_for_events(&mut receiver, events));
    FanOut { latencies, events_per_second: events as f64 / begin.elapsed().as_secs_f64() }
}

pub async fn wait_for_events(receiver: &mut mpsc::Receiver<usize>, mut events: usize) {
    while events > 0 {
        events -= receiver.recv().await.unwrap();
    }
}

async fn open_watches(mut client: Client, event_counts: mpsc::Sender<usize>) {
    let (requests, receiver) = mpsc::channel(WATCHERS);
    for _ in 0..WATCHERS {
        let create = WatchCreateRequest {
            key: "watched/".into(),
            range_end: "watched0".into(),
            ..Default::default()
        };
        let request_union = Some(RequestUnion::CreateRequest(create));
        requests.send(WatchRequest { request_union }).await.unwrap();
    }
    let mut responses =
        client.watch.watch(ReceiverStream::new(receiver)).await.unwrap().into_inner();
    for _ in 0..WATCHERS {
        assert!(responses.message().await.unwrap().unwrap().created);
    }
    tokio::spawn(async move {
        // The watches end when the request stream is dropped.
        let _requests = requests;
        while let Ok(Some(response)) = responses.message().await {
            if event_counts.send(response.events.len()).await.is_err() {
                return;
            }
        }
    });
}
