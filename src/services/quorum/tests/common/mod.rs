//! A cluster in this process. Each member has its own runtime, which can be killed. Clients can have any role.

// Only tests use this code.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

pub use mesoform_checks::client::{Client, Responses, Watch, b};
pub use mesoform_checks::{Port, TEST_TIMEOUT};

use mesoform_checks::{issue, issue_for};
use mesoform_identity::{Authority, Role};
use mesoform_quorum::Tuning;
use mesoform_settings::{PkiPaths, QuorumSettings, Voter};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub struct Cluster {
    dir: TempDir,
    authority: Authority,
    voters: Vec<Voter>,
    /// Keeps the ports reserved, also while their members are stopped.
    _ports: Vec<Port>,
    /// The slots (inventory numbers, from 1) of the voters that are listed in the settings of
    /// members that start from now on.
    configured_slots: Vec<u8>,
    running: Vec<Option<RunningMember>>,
    tuning: Tuning,
    election_timeout: Duration,
    progress_interval: Duration,
}

/// The election timeout. It is long enough to avoid unexpected elections on a busy machine.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);
/// The election timeout of a cluster with one member. It can be short, since no other member can
/// start an election.
const SINGLE_VOTER_ELECTION_TIMEOUT: Duration = Duration::from_millis(300);

struct RunningMember {
    runtime: Option<Runtime>,
    shutdown: CancellationToken,
    voter: JoinHandle<()>,
}

impl Drop for RunningMember {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Cluster {
    /// Creates a cluster without starting its members.
    pub async fn new(count: u8) -> Self {
        Self::tuned(count, Tuning::default()).await
    }

    /// Like [`Self::new`], with this tuning.
    pub async fn tuned(count: u8, tuning: Tuning) -> Self {
        // `try_init` fails for the second cluster in a process, which is harmless.
        let _ = tracing_subscriber::fmt()
            .with_env_filter(tracing_subscriber::EnvFilter::from_default_env())
            .with_writer(std::io::stderr)
            .try_init();
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::create("test").unwrap();
        for role in [Role::Operator, Role::Quorum, Role::Agent] {
            issue(&authority, &dir.path().join(role.as_str()), role, "any-host");
        }
        let mut voters = Vec::new();
        let mut ports = Vec::new();
        for slot in 1..=count {
            let name = format!("h{slot}");
            issue(&authority, &dir.path().join(&name), Role::Quorum, &name);
            let (client, peer) = (Port::reserve(), Port::reserve());
            voters.push(Voter {
                slot,
                name,
                peer: peer.address().to_string(),
                client: client.address().to_string(),
            });
            ports.extend([client, peer]);
        }
        let running = voters.iter().map(|_| None).collect();
        let configured_slots = (1..=count).collect();
        let election_timeout =
            if count == 1 { SINGLE_VOTER_ELECTION_TIMEOUT } else { ELECTION_TIMEOUT };
        let progress_interval = Duration::from_millis(QuorumSettings::default_progress_ms());
        Self {
            dir,
            authority,
            voters,
            _ports: ports,
            configured_slots,
            running,
            tuning,
            election_timeout,
            progress_interval,
        }
    }

    /// Creates a cluster and starts all members.
    pub async fn up(count: u8) -> Self {
        let mut cluster = Self::new(count).await;
        for slot in 1..=count {
            cluster.start(slot).await;
        }
        cluster
    }

    /// Sets the election timeout for members that start next.
    pub fn set_election_timeout(&mut self, election_timeout: Duration) {
        self.election_timeout = election_timeout;
    }

    /// Sets the interval of progress notifications for members that start next.
    pub fn set_progress_interval(&mut self, progress_interval: Duration) {
        self.progress_interval = progress_interval;
    }

    /// Like [`Self::up`], with this election timeout.
    pub async fn up_with_election_timeout(count: u8, election_timeout: Duration) -> Self {
        let mut cluster = Self::new(count).await;
        cluster.set_election_timeout(election_timeout);
        for slot in 1..=count {
            cluster.start(slot).await;
        }
        cluster
    }

    pub async fn start(&mut self, slot: u8) {
        let settings = self.settings(slot);
        let (peer, client) = (bind(settings.listen_peer).await, bind(settings.listen_client).await);
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .unwrap();
        let shutdown = CancellationToken::new();
        let (token, tuning) = (shutdown.clone(), self.tuning.clone());
        let voter = runtime.spawn(async move {
            loop {
                let (peer, client) = (reopen(&peer), reopen(&client));
                let serve_future = mesoform_quorum::serve(
                    settings.clone(),
                    tuning.clone(),
                    peer,
                    client,
                    token.clone(),
                );
                match serve_future.await {
                    // The killed previous run of this member may still hold the lock on its data.
                    Err(
                        mesoform_quorum::QuorumError::Locked { .. }
                        | mesoform_quorum::QuorumError::Database { .. },
                    ) => {
                        tokio::time::sleep(Duration::from_millis(10)).await;
                    }
                    Err(error) => panic!("member {}: {error}", settings.slot),
                    Ok(()) => return,
                }
            }
        });
        self.running[usize::from(slot) - 1] =
            Some(RunningMember { runtime: Some(runtime), shutdown, voter });
    }

    /// Stops a member immediately, like SIGKILL. Waits until the threads of its runtime have ended,
    /// since they could still create files in its data directory.
    pub fn kill(&mut self, slot: u8) {
        let mut running =
            self.running[usize::from(slot) - 1].take().expect("the member is not running");
        let runtime = running.runtime.take().expect("the member is not running");
        // Tokio does not allow this wait on a thread that runs async code.
        std::thread::spawn(move || runtime.shutdown_timeout(TEST_TIMEOUT)).join().unwrap();
    }

    /// Stops a member gracefully, like SIGTERM.
    pub async fn stop(&mut self, slot: u8) {
        let mut running =
            self.running[usize::from(slot) - 1].take().expect("the member is not running");
        running.shutdown.cancel();
        let join_result = tokio::time::timeout(TEST_TIMEOUT, &mut running.voter).await;
        join_result.expect("the member does not stop").unwrap();
        let runtime = running.runtime.take().expect("the member is not running");
        let shut_down = move || runtime.shutdown_timeout(TEST_TIMEOUT);
        tokio::task::spawn_blocking(shut_down).await.unwrap();
    }

    /// Creates a new key and certificate with this lifetime for a member.
    pub fn renew_certificate(&self, slot: u8, lifetime: Duration) {
        let name = &self.voters[usize::from(slot) - 1].name;
        let home = self.dir.path().join(name);
        issue_for(&self.authority, &home, Role::Quorum, name, lifetime);
    }

    /// Changes a member's peer address (`host:port`) in the settings of members that start next.
    /// Returns the old address.
    pub fn set_peer_address(&mut self, slot: u8, peer: &str) -> String {
        std::mem::replace(&mut self.voters[usize::from(slot) - 1].peer, peer.to_owned())
    }

    /// Changes a member's name in the settings of members that start next. The renamed member
    /// cannot restart, since it has no keys for the new name.
    pub fn rename(&mut self, slot: u8, name: &str) {
        name.clone_into(&mut self.voters[usize::from(slot) - 1].name);
    }

    /// Sets the members in the settings of members that start next.
    pub fn set_voters(&mut self, slots: &[u8]) {
        self.configured_slots = slots.to_vec();
    }

    fn voters_in_settings(&self) -> impl Iterator<Item = Voter> {
        self.voters.iter().filter(|voter| self.configured_slots.contains(&voter.slot)).cloned()
    }

    /// Removes a member's data.
    pub fn wipe(&self, slot: u8) {
        std::fs::remove_dir_all(self.settings(slot).data_dir).unwrap();
    }

    pub fn slots(&self) -> Vec<u8> {
        self.voters.iter().map(|voter| voter.slot).collect()
    }

    pub fn settings(&self, slot: u8) -> QuorumSettings {
        let voter = &self.voters[usize::from(slot) - 1];
        let home = self.dir.path().join(&voter.name);
        QuorumSettings {
            format: 1,
            cluster: self.authority.cluster().to_owned(),
            slot,
            voters: self.voters_in_settings().collect(),
            listen_client: voter.client.parse().unwrap(),
            listen_peer: voter.peer.parse().unwrap(),
            data_dir: home.join("data"),
            pki: PkiPaths::in_dir(&home, "quorum"),
            heartbeat_ms: 100,
            election_timeout_ms: self.election_timeout.as_millis().try_into().unwrap(),
            progress_ms: self.progress_interval.as_millis().try_into().unwrap(),
        }
    }

    /// A connection to one member, with the operator's certificate.
    pub fn client(&self, slot: u8) -> Client {
        self.client_as(Role::Operator, slot)
    }

    /// A member's client address, as `host:port`.
    pub fn address(&self, slot: u8) -> String {
        self.voters[usize::from(slot) - 1].client.clone()
    }

    pub fn client_as(&self, role: Role, slot: u8) -> Client {
        let paths = PkiPaths::in_dir(&self.home(role), role.as_str());
        Client::connect(&paths, &self.voters[usize::from(slot) - 1].client)
    }

    /// The paths of the operator's keys.
    pub fn operator_keys(&self) -> PkiPaths {
        PkiPaths::in_dir(&self.home(Role::Operator), Role::Operator.as_str())
    }

    /// The paths of a member's keys.
    pub fn keys(&self, slot: u8) -> PkiPaths {
        self.settings(slot).pki
    }

    fn home(&self, role: Role) -> PathBuf {
        self.dir.path().join(role.as_str())
    }

    /// Waits until the member `slot` responds, and returns the slot of the leader that it reports.
    pub async fn leader_seen_by(&self, slot: u8) -> u8 {
        let mut client = self.client(slot);
        let leader = async {
            loop {
                client.ready().await;
                let id = client.status().await.leader;
                let members = client.members().await;
                if let Some(leader) = members.iter().find(|member| member.id == id) {
                    return leader.name.trim_start_matches('h').parse().unwrap();
                }
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, leader).await.expect("there is no leader")
    }
}

/// Binds a port, which a stopped member may still use for a moment.
async fn bind(address: SocketAddr) -> std::net::TcpListener {
    let deadline = tokio::time::Instant::now() + TEST_TIMEOUT;
    loop {
        match TcpListener::bind(address).await {
            Ok(port) => return port.into_std().unwrap(),
            Err(error) => {
                assert!(tokio::time::Instant::now() < deadline, "{address}: {error}");
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
    }
}

/// A clone of the listener, registered in the current runtime.
fn reopen(port: &std::net::TcpListener) -> TcpListener {
    TcpListener::from_std(port.try_clone().unwrap()).unwrap()
}
