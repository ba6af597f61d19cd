use super::cluster::{Cluster, request};
use crate::{MASTER_CHANGES, report_changes};
use axum::Router;
use axum::body::{Body, BodyDataStream};
use axum::routing::get;
use futures::StreamExt as _;
use mesoform_api::cluster::Topic;
use mesoform_identity::Role;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_stream::wrappers::WatchStream;
use tower::ServiceExt as _;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Starts a leading master. Each value that is sent changes its tasks, and each receiver is an open stream.
async fn start_master(cluster: &Cluster, term: i64) -> watch::Sender<u8> {
    let tasks = watch::Sender::new(0);
    let states = tasks.clone();
    let report = move || async move {
        let differs = |topic, one: &u8, other: &u8| topic == Topic::Tasks && one != other;
        report_changes(WatchStream::new(states.subscribe()), Topic::OF_MASTER, differs)
    };
    cluster
        .start_leader(Role::Master, term, Router::new().route(MASTER_CHANGES, get(report)))
        .await;
    tasks
}

async fn subscribe(router: &Router) -> BodyDataStream {
    let request = request("GET", "/mesoform/changes").body(Body::empty()).unwrap();
    router.clone().oneshot(request).await.unwrap().into_body().into_data_stream()
}

/// Reads events until one contains `text`.
async fn read_until(events: &mut BodyDataStream, text: &str) {
    let read = async {
        while !String::from_utf8_lossy(&events.next().await.unwrap().unwrap()).contains(text) {}
    };
    timeout(TIMEOUT, read).await.unwrap_or_else(|_| panic!("no event contains {text}"));
}

#[tokio::test]
async fn clients_share_one_stream_that_follows_the_leader() {
    let cluster = Cluster::new();
    let first = start_master(&cluster, 7).await;
    let router = cluster.gateway(Role::Scheduler).scheduler_routes();
    let mut clients = [subscribe(&router).await, subscribe(&router).await];
    for events in &mut clients {
        read_until(
            events,
            r#"["apps","deployments","jobs","agents","tasks","frameworks","health"]"#,
        )
        .await;
    }
    for events in &mut clients {
        read_until(events, r#"["agents","tasks","frameworks"]"#).await;
    }
    assert_eq!(first.receiver_count(), 1);
    first.send_replace(1);
    for events in &mut clients {
        read_until(events, r#"["tasks"]"#).await;
    }

    let second = start_master(&cluster, 8).await;
    read_until(&mut clients[0], "frameworks").await;
    timeout(TIMEOUT, first.closed()).await.unwrap();
    second.send_replace(1);
    read_until(&mut clients[0], r#"["tasks"]"#).await;

    drop(clients);
    timeout(TIMEOUT, second.closed()).await.expect("no stream is open without clients");
    let events = subscribe(&router).await;
    cluster.shutdown.cancel();
    timeout(TIMEOUT, events.count()).await.expect("the shutdown ends the stream");
}
