//! Measures all rows of the table for a server with etcd's API.

use crate::cluster::Cluster;
use crate::failover::failover;
use crate::lease::leases;
use crate::load::{self, CONNECTIONS, Load};
use crate::score::Score;
use crate::watch::fan_out;
use mesoform_checks::client::Client;
use mesoform_etcd::pb::compare::{CompareResult, CompareTarget, TargetUnion};
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::{Compare, PutRequest, RangeRequest, RequestOp, TxnRequest};
use std::time::Duration;
use tonic::Status;

pub const KEYS: usize = 10_000;
pub const FAILOVERS: usize = 3;

pub async fn measure(mut cluster: Cluster, score: &mut Score) {
    let kind = cluster.kind;
    score.time("start: three new members, all serve", kind, cluster.startup_time);
    measure_loads(&cluster, score).await;
    if is_selected("watch") {
        let result = fan_out(&cluster).await;
        score.rate("watch: events/s to 1,000 watchers", kind, result.events_per_second);
        for latency in result.latencies {
            score.time("watch: event latency to 1,000 watchers", kind, latency);
        }
    }
    if is_selected("lease") {
        let leases = leases(&cluster).await;
        score.rate("lease: grants/s", kind, leases.grants_per_second);
        score.rate("lease: keep-alives/s of 10,000", kind, leases.keep_alives_per_second);
    }
    for member in &cluster.members {
        score.size("memory: resident, each member", kind, member.resident());
        score.size("disk: data, each member", kind, member.disk_usage());
    }
    if is_selected("failover") {
        for _ in 0..FAILOVERS {
            let took = failover(&mut cluster).await;
            score.time("failover: SIGKILL to the next put", kind, took);
        }
    }
}

async fn measure_loads(cluster: &Cluster, score: &mut Score) {
    let kind = cluster.kind;
    for clients in [1, 16, 64, 512] {
        if is_selected("put") {
            let load = run(cluster, clients, put).await;
            score.load(&format!("put 256 bytes, {clients} clients"), kind, &load);
        }
    }
    for clients in [1, 64] {
        if is_selected("txn") {
            let load = run(cluster, clients, txn).await;
            score.load(&format!("txn fenced, 2 puts, {clients} clients"), kind, &load);
        }
    }
    for (name, serializable) in [("linearizable", false), ("serializable", true)] {
        for clients in [1, 64, 512] {
            if is_selected(name) {
                let get = move |client, number, count| get(client, number, count, serializable);
                let load = run(cluster, clients, get).await;
                score.load(&format!("get {name}, {clients} clients"), kind, &load);
            }
        }
    }
}

async fn run<F: Future<Output = Result<(), Status>> + Send>(
    cluster: &Cluster,
    clients: usize,
    request: impl Fn(Client, usize, usize) -> F + Clone + Send + Sync + 'static,
) -> Load {
    let connections = cluster.connections(clients.min(CONNECTIONS)).await;
    load::run(&cluster.members, connections, clients, load_duration(), request).await
}

/// How long each load lasts.
pub fn load_duration() -> Duration {
    let seconds = std::env::var("SECONDS").ok().and_then(|s| s.parse().ok()).unwrap_or(2.0);
    Duration::from_secs_f64(seconds)
}

/// Whether `ROWS` selects this group of rows.
pub fn is_selected(group: &str) -> bool {
    let Ok(selected) = std::env::var("ROWS") else { return true };
    selected.split(',').any(|word| group.contains(word))
}

/// The key for request number `count` of a client. The factors are primes, so each client uses all
/// keys, but starts at a different key.
pub fn key(client: usize, count: usize) -> String {
    format!("bench/{:08}", (client * 7919 + count * 104_729) % KEYS)
}

async fn put(mut client: Client, number: usize, count: usize) -> Result<(), Status> {
    client.put_with(put_request(key(number, count))).await.map(|_| ())
}

/// Sets a key to a value of 256 bytes.
pub fn put_request(key: String) -> PutRequest {
    PutRequest { key: key.into(), value: vec![7; 256].into(), ..Default::default() }
}

async fn get(
    mut client: Client,
    number: usize,
    count: usize,
    serializable: bool,
) -> Result<(), Status> {
    let key = key(number, count).into();
    let request = RangeRequest { key, serializable, ..Default::default() };
    client.kv.range(request).await.map(|_| ())
}

/// A transaction like those of the mesoform services: its condition is that the leader's key is unchanged. Here, this
/// key does not exist, so its creation revision is 0.
async fn txn(mut client: Client, number: usize, count: usize) -> Result<(), Status> {
    let put = |key: String| RequestOp { request: Some(Request::RequestPut(put_request(key))) };
    let fence = Compare {
        result: CompareResult::Equal as i32,
        target: CompareTarget::Create as i32,
        key: "bench/leader".into(),
        target_union: Some(TargetUnion::CreateRevision(0)),
        range_end: Default::default(),
    };
    let success = vec![put(key(number, count)), put(format!("state/{number}"))];
    let request = TxnRequest { compare: vec![fence], success, failure: Vec::new() };
    let response = client.kv.txn(request).await?.into_inner();
    assert!(response.succeeded);
    Ok(())
}
