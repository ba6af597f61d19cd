use crate::cluster::Cluster;
use futures::stream::{self, StreamExt};
use mesoform_checks::client::Client;
use mesoform_etcd::pb::{LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest};
use std::time::Instant;

const LEASES: usize = 10_000;
/// Each client renews its share of the leases over one stream.
const CLIENTS: usize = 16;
/// Concurrent requests of each client. etcd refuses more than a few thousand in total.
const PARALLEL: usize = 64;
const TTL: i64 = 600;

pub struct Leases {
    pub grants_per_second: f64,
    pub keep_alives_per_second: f64,
}

/// Creates leases, renews each once, and revokes them.
pub async fn leases(cluster: &Cluster) -> Leases {
    let clients = cluster.connections(CLIENTS).await;
    let begin = Instant::now();
    let granting = clients.iter().map(|client| grant(client.clone()));
    let granted = futures::future::join_all(granting).await;
    let grant_seconds = begin.elapsed().as_secs_f64();
    let begin = Instant::now();
    let renewals =
        clients.iter().zip(&granted).map(|(client, ids)| renew(client.clone(), ids.clone()));
    futures::future::join_all(renewals).await;
    let renewal_seconds = begin.elapsed().as_secs_f64();
    let revocations = clients.iter().zip(granted).map(|(client, ids)| revoke(client.clone(), ids));
    futures::future::join_all(revocations).await;
    Leases {
        grants_per_second: LEASES as f64 / grant_seconds,
        keep_alives_per_second: LEASES as f64 / renewal_seconds,
    }
}

async fn grant(client: Client) -> Vec<i64> {
    let requests = (0..LEASES / CLIENTS).map(|_| {
        let mut client = client.clone();
        async move {
            let request = LeaseGrantRequest { ttl: TTL, id: 0 };
            client.lease.lease_grant(request).await.unwrap().into_inner().id
        }
    });
    stream::iter(requests).buffer_unordered(PARALLEL).collect().await
}

async fn renew(mut client: Client, ids: Vec<i64>) {
    let count = ids.len();
    let requests = tokio_stream::iter(ids.into_iter().map(|id| LeaseKeepAliveRequest { id }));
    let mut responses = client.lease.lease_keep_alive(requests).await.unwrap().into_inner();
    for n in 0..count {
        let response = responses.message().await.unwrap();
        let response = response.unwrap_or_else(|| panic!("only {n} responses"));
        assert!(response.ttl > 0, "a lease has expired");
    }
}

async fn revoke(client: Client, ids: Vec<i64>) {
    let requests = ids.into_iter().map(|id| {
        let mut client = client.clone();
        async move { client.lease.lease_revoke(LeaseRevokeRequest { id }).await.unwrap() }
    });
    stream::iter(requests).buffer_unordered(PARALLEL).for_each(|_| std::future::ready(())).await;
}
