use super::channel::GrpcChannel;
use super::clients::client;
use super::evaluate::{Failure, RunSummary, check};
use super::lease_clients::lease_client;
use super::test_run::{CLIENT_KEY_PREFIX, LAST_KEY, TestRun};
use super::watchers::watcher;
use crate::{Keys, LeaseHistory, SeededRng, Watch};
use std::sync::Arc;
use tokio::task::JoinSet;

/// The number and behaviour of the clients.
#[derive(Debug, Clone, Copy)]
pub struct WorkloadConfig {
    pub clients: usize,
    pub watchers: usize,
    pub lease_clients: usize,
    /// Whether watchers request progress notifications.
    pub requests_progress: bool,
    /// The minimum and maximum pause of clients after a response.
    pub pause_ms: (u64, u64),
}

/// The running clients.
pub struct Workload {
    test_run: Arc<TestRun>,
    clients: JoinSet<()>,
    watchers: JoinSet<Watch>,
    lease_clients: JoinSet<Vec<LeaseHistory>>,
}

impl Workload {
    /// Starts the clients, with connections to all members.
    pub fn start(
        test_run: &Arc<TestRun>,
        config: WorkloadConfig,
        rng: &mut SeededRng,
        grpc_channels: &[GrpcChannel],
    ) -> Self {
        let mut workload = Self {
            test_run: test_run.clone(),
            clients: JoinSet::new(),
            watchers: JoinSet::new(),
            lease_clients: JoinSet::new(),
        };
        let grpc_channels = || grpc_channels.to_vec();
        for _ in 0..config.clients {
            workload.clients.spawn(client(
                test_run.clone(),
                grpc_channels(),
                rng.split(),
                config.pause_ms,
            ));
        }
        for index in 0..config.watchers {
            // Each watcher watches all keys, the clients' keys, or a single key, round-robin.
            let prefix = ["", CLIENT_KEY_PREFIX, LAST_KEY][index % 3].to_owned();
            let watch = Watch { keys: Keys::Prefix(prefix), previous: true, sessions: Vec::new() };
            let work = watcher(
                test_run.clone(),
                grpc_channels(),
                rng.split(),
                watch,
                config.requests_progress,
            );
            workload.watchers.spawn(work);
        }
        for _ in 0..config.lease_clients {
            workload.lease_clients.spawn(lease_client(
                test_run.clone(),
                grpc_channels(),
                rng.split(),
            ));
        }
        workload
    }

    /// Stops the clients and checks what they recorded. All members must be healthy.
    ///
    /// # Errors
    /// A checker found a violation, or a member does not respond.
    pub async fn check(self, grpc_channels: &[GrpcChannel]) -> Result<RunSummary, Failure> {
        self.test_run.stop.cancel();
        self.clients.join_all().await;
        let lease_histories = self.lease_clients.join_all().await.into_iter().flatten().collect();
        check(&self.test_run, grpc_channels, self.watchers, lease_histories).await
    }
}
