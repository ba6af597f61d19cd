//! Measures ZooKeeper with its closest equivalents of etcd's operations: a put replaces a node's
//! data, a linearizable read follows a `sync`, and a watcher is a session that watches a tree (its
//! events have no values).

mod ensemble;

pub use ensemble::Ensemble;

use crate::failover::time_until_served;
use crate::load::{self, CONNECTIONS, Load};
use crate::rows::{FAILOVERS, KEYS, is_selected, key, load_duration};
use crate::score::{Score, ServerKind};
use crate::watch::{FanOut, PUTS, SINGLE_PUTS, STREAMS, WATCHERS, WRITERS, wait_for_events};
use ensemble::{connect, synced_read};
use futures::stream::{self, StreamExt};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use zookeeper_client::{Acls, AddWatchMode, Client, CreateMode, CreateOptions, Error};

const KIND: ServerKind = ServerKind::ZooKeeper;
const NODE: CreateOptions<'static> = CreateMode::Persistent.with_acls(Acls::anyone_all());
/// Concurrent requests of the session that creates the nodes.
const PARALLEL: usize = 256;

pub async fn measure(mut ensemble: Ensemble, score: &mut Score) {
    score.time("start: three new members, all serve", KIND, ensemble.startup_time);
    prepare(&ensemble).await;
    measure_loads(&ensemble, score).await;
    if is_selected("watch") {
        let result = fan_out(&ensemble).await;
        score.rate("watch: events/s to 1,000 watchers", KIND, result.events_per_second);
        for latency in result.latencies {
            score.time("watch: event latency to 1,000 watchers", KIND, latency);
        }
    }
    for member in &ensemble.members {
        score.size("memory: resident, each member", KIND, member.resident());
        score.size("disk: data, each member", KIND, member.disk_usage());
    }
    if is_selected("failover") {
        for _ in 0..FAILOVERS {
            let took = failover(&mut ensemble).await;
            score.time("failover: SIGKILL to the next put", KIND, took);
        }
    }
}

/// Creates the nodes whose data is replaced later.
async fn prepare(ensemble: &Ensemble) {
    let client = ensemble.sessions(1).await.remove(0);
    for folder in ["/bench", "/state", "/watched", "/failover", "/leader"] {
        client.create(folder, &[], &NODE).await.unwrap();
    }
    let keys = (0..KEYS).map(|n| format!("/bench/{n:08}"));
    let states = (0..CONNECTIONS).map(|n| format!("/state/{n}"));
    let creations = keys.chain(states).map(|path| {
        let client = client.clone();
        async move { client.create(&path, &[7; 256], &NODE).await.map(|_| ()).unwrap() }
    });
    stream::iter(creations).buffer_unordered(PARALLEL).collect::<Vec<_>>().await;
}

async fn measure_loads(ensemble: &Ensemble, score: &mut Score) {
    for clients in [1, 16, 64, 512] {
        if is_selected("put") {
            let load = run(ensemble, clients, put).await;
            score.load(&format!("put 256 bytes, {clients} clients"), KIND, &load);
        }
    }
    for clients in [1, 64] {
        if is_selected("txn") {
            let load = run(ensemble, clients, txn).await;
            score.load(&format!("txn fenced, 2 puts, {clients} clients"), KIND, &load);
        }
    }
    for (name, serializable) in [("linearizable", false), ("serializable", true)] {
        for clients in [1, 64, 512] {
            if is_selected(name) {
                let get = move |client, number, count| get(client, number, count, serializable);
                let load = run(ensemble, clients, get).await;
                score.load(&format!("get {name}, {clients} clients"), KIND, &load);
            }
        }
    }
}

async fn run<F: Future<Output = Result<(), Error>> + Send>(
    ensemble: &Ensemble,
    clients: usize,
    request: impl Fn(Client, usize, usize) -> F + Clone + Send + Sync + 'static,
) -> Load {
    let sessions = ensemble.sessions(clients.min(CONNECTIONS)).await;
    load::run(&ensemble.members, sessions, clients, load_duration(), request).await
}

async fn put(client: Client, number: usize, count: usize) -> Result<(), Error> {
    let path = format!("/{}", key(number, count));
    client.set_data(&path, &[7; 256], None).await.map(|_| ())
}

async fn get(client: Client, number: usize, count: usize, serializable: bool) -> Result<(), Error> {
    let path = format!("/{}", key(number, count));
    match serializable {
        true => client.get_data(&path).await.map(|_| ()),
        false => synced_read(&client, &path).await,
    }
}

async fn txn(client: Client, number: usize, count: usize) -> Result<(), Error> {
    let mut writer = client.new_multi_writer();
    writer.add_check_version("/leader", 0)?;
    writer.add_set_data(&format!("/{}", key(number, count)), &[7; 256], None)?;
    writer.add_set_data(&format!("/state/{number}"), &[7; 256], None)?;
    let result = writer.commit().await;
    result.map(|_| ()).map_err(|error| Error::UnexpectedError(error.to_string()))
}

async fn fan_out(ensemble: &Ensemble) -> FanOut {
    let (event_counts, mut receiver) = mpsc::channel(1024);
    for client in ensemble.sessions(STREAMS * WATCHERS).await {
        let mut watcher =
            client.watch("/watched", AddWatchMode::PersistentRecursive).await.unwrap();
        let event_counts = event_counts.clone();
        tokio::spawn(async move {
            // The session ends when the client is dropped.
            let _client = client;
            loop {
                watcher.changed().await;
                if event_counts.send(1).await.is_err() {
                    return;
                }
            }
        });
    }
    let writer = ensemble.sessions(1).await.remove(0);
    let mut latencies = Vec::new();
    for n in 0..SINGLE_PUTS {
        let begin = Instant::now();
        writer.create(&format!("/watched/{n}"), &[7; 256], &NODE).await.unwrap();
        wait_for_events(&mut receiver, STREAMS * WATCHERS).await;
        latencies.push(begin.elapsed());
    }
    let writers = ensemble.sessions(WRITERS).await;
    let begin = Instant::now();
    let writing = writers.into_iter().enumerate().map(|(number, client)| async move {
        for n in 0..PUTS {
            let path = format!("/watched/{number}-{n}");
            client.create(&path, &[7; 256], &NODE).await.unwrap();
        }
    });
    let events = STREAMS * WATCHERS * WRITERS * PUTS;
    tokio::join!(futures::future::join_all(writing), wait_for_events(&mut receiver, events));
    FanOut { latencies, events_per_second: events as f64 / begin.elapsed().as_secs_f64() }
}

async fn failover(ensemble: &mut Ensemble) -> Duration {
    let leader = ensemble.leader().await;
    let others = ensemble.members.iter().enumerate().filter(|(index, _)| *index != leader);
    let others: Vec<_> = others.map(|(_, member)| member.address.clone()).collect();
    let client = connect(&others.join(",")).await.unwrap();
    let put = || {
        let client = client.clone();
        async move { client.set_data("/failover", &[1], None).await.map(|_| ()) }
    };
    let took = time_until_served(|| ensemble.members[leader].kill(), put).await;
    ensemble.members[leader].restart();
    ensemble.wait_until_ready().await;
    took
}
