//! A closed-loop load generator: each client waits for a response before it sends its next request.

use crate::member::Member;
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The maximum number of connections. Additional clients share these connections.
pub const CONNECTIONS: usize = 64;

pub struct Load {
    /// Responses per second.
    pub per_second: f64,
    pub median: Duration,
    pub p99: Duration,
    /// The CPU time of all members per response.
    pub cpu: Duration,
}

/// Sends requests from `clients` clients over `connections` for `time`, after a warm-up. `request` gets a connection,
/// the number of the client, and the number of requests that this client has sent before.
pub async fn run<C, E, F>(
    members: &[Member],
    connections: Vec<C>,
    clients: usize,
    time: Duration,
    request: impl Fn(C, usize, usize) -> F + Clone + Send + Sync + 'static,
) -> Load
where
    C: Clone + Send + 'static,
    E: Debug,
    F: Future<Output = Result<(), E>> + Send,
{
    let cpu_seconds = || members.iter().map(Member::cpu_seconds).sum::<f64>();
    let (is_warm, done) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicBool::new(false)));
    let mut running = JoinSet::new();
    for number in 0..clients {
        let client = connections[number % connections.len()].clone();
        let (request, is_warm, done) = (request.clone(), is_warm.clone(), done.clone());
        running.spawn(async move {
            let mut times = Vec::new();
            for count in 0.. {
                if done.load(Ordering::Relaxed) {
                    break;
                }
                let begin = Instant::now();
                request(client.clone(), number, count).await.unwrap();
                if is_warm.load(Ordering::Relaxed) {
                    times.push(begin.elapsed());
                }
            }
            times
        });
    }
    tokio::time::sleep(time / 4).await;
    let (begin, cpu) = (Instant::now(), cpu_seconds());
    is_warm.store(true, Ordering::Relaxed);
    tokio::time::sleep(time).await;
    done.store(true, Ordering::Relaxed);
    let (seconds, cpu) = (begin.elapsed().as_secs_f64(), cpu_seconds() - cpu);
    let mut times: Vec<Duration> = running.join_all().await.into_iter().flatten().collect();
    times.sort_unstable();
    let percentile =
        |percent: usize| times.get(times.len() * percent / 100).copied().unwrap_or_default();
    Load {
        per_second: times.len() as f64 / seconds,
        median: percentile(50),
        p99: percentile(99),
        cpu: Duration::from_secs_f64(cpu / times.len().max(1) as f64),
    }
}
