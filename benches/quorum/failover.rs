use crate::cluster::Cluster;
use mesoform_checks::client::Client;
use std::fmt::Debug;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The interval between puts. They are sent concurrently, since a put that was sent before the
/// election of the new leader may wait for a long time.
const PUT_INTERVAL: Duration = Duration::from_millis(20);

/// Measures the time from killing the leader to the next put that another member acknowledges. Then restarts the killed
/// member.
pub async fn failover(cluster: &mut Cluster) -> Duration {
    let leader = cluster.leader().await;
    let mut clients = cluster.clients();
    clients.remove(leader);
    let client = clients.remove(0);
    let took = time_until_served(|| cluster.members[leader].kill(), || put(client.clone())).await;
    cluster.members[leader].restart();
    cluster.wait_until_ready().await;
    took
}

/// The time from the call of `kill` to the next successful `put`.
pub async fn time_until_served<F, E>(kill: impl FnOnce(), put: impl Fn() -> F) -> Duration
where
    F: Future<Output = Result<(), E>> + Send + 'static,
    E: Debug + Send + 'static,
{
    put().await.expect("the cluster accepts writes");
    let begin = Instant::now();
    kill();
    let mut puts = JoinSet::new();
    let mut tick = tokio::time::interval(PUT_INTERVAL);
    loop {
        tokio::select! {
            _ = tick.tick() => { puts.spawn(put()); }
            Some(answer) = puts.join_next() => if matches!(answer, Ok(Ok(()))) { break },
        }
    }
    begin.elapsed()
}

async fn put(mut client: Client) -> Result<(), tonic::Status> {
    client.put("failover", "1").await.map(|_| ())
}
