//! The servers under test: etcd, a quorum (mesoform's key-value store) with one member, or a
//! follower in a quorum with three members. A single member can also run as a separate program.

mod etcd;
mod program;

use super::show::Show;
use crate::common::{Client, Cluster};
use etcd::Etcd;
use mesoform_etcd::pb::{DeleteRangeRequest, LeaseLeasesRequest, LeaseRevokeRequest, RangeRequest};
use mesoform_quorum::{NEWEST_LEVEL, Tuning};
use program::Program;
use std::time::Duration;

/// The interval of progress notifications. It must be longer than the time between two lines of a script on a busy
/// machine.
pub const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);

/// The same election timeout as etcd's, since the shortest time to live depends on it.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);
/// A longer election timeout, which avoids elections on a busy machine. Only for tests without
/// leases.
const LONG_ELECTION_TIMEOUT: Duration = Duration::from_secs(2);

/// A server under test, with a client for it.
pub struct Engine {
    cluster: Cluster,
    etcd: Option<Etcd>,
    /// Stopped on drop.
    _program: Option<Program>,
    /// The client address of the tested member (`host:port`).
    address: String,
    client: Client,
    name: &'static str,
}

impl Engine {
    /// Starts Debian's etcd. Returns `None` if it is not installed.
    pub async fn etcd() -> Option<Self> {
        Self::etcd_with(0).await
    }

    /// Like [`Self::etcd`], with this database quota in bytes.
    pub async fn etcd_with(quota: u64) -> Option<Self> {
        let cluster = Cluster::new(1).await;
        let etcd = Etcd::start(&cluster, quota)?;
        Some(Self::when_ready(cluster, 1, Some(etcd), "etcd").await)
    }

    /// A quorum with one member. The member runs as the program in [`program::COMMAND_VAR`] if that
    /// variable is set, and otherwise in this process.
    pub async fn one_voter() -> Self {
        let cluster = Self::create_cluster(1, Tuning::default(), ELECTION_TIMEOUT).await;
        let Some(program) = Program::start(&cluster) else {
            return Self::one_voter_with(Tuning::default()).await;
        };
        let engine = Self::when_ready(cluster, 1, None, "a program").await;
        Self { _program: Some(program), ..engine }
    }

    /// A quorum with one member in this process, with this tuning.
    pub async fn one_voter_with(tuning: Tuning) -> Self {
        let cluster = Self::start_voters(1, tuning, ELECTION_TIMEOUT).await;
        Self::when_ready(cluster, 1, None, "one voter").await
    }

    /// A follower of a quorum with three members.
    pub async fn a_follower() -> Self {
        Self::follower(Tuning::default(), ELECTION_TIMEOUT).await
    }

    /// Like [`Self::a_follower`], with this tuning.
    pub async fn a_follower_with(tuning: Tuning) -> Self {
        Self::follower(tuning, LONG_ELECTION_TIMEOUT).await
    }

    async fn follower(tuning: Tuning, election_timeout: Duration) -> Self {
        let cluster = Self::start_voters(3, tuning, election_timeout).await;
        let leader = cluster.leader_seen_by(1).await;
        let follower = if leader == 1 { 2 } else { 1 };
        Self::when_ready(cluster, follower, None, "a follower").await
    }

    /// Creates a cluster and starts its members.
    async fn start_voters(voters: u8, tuning: Tuning, election_timeout: Duration) -> Cluster {
        let mut cluster = Self::create_cluster(voters, tuning, election_timeout).await;
        for slot in cluster.slots() {
            cluster.start(slot).await;
        }
        cluster
    }

    /// Creates a cluster without starting its members.
    async fn create_cluster(voters: u8, tuning: Tuning, election_timeout: Duration) -> Cluster {
        let mut cluster = Cluster::tuned(voters, tuning).await;
        cluster.set_election_timeout(election_timeout);
        cluster.set_progress_interval(PROGRESS_INTERVAL);
        cluster
    }

    /// Waits until the tested server responds: `etcd`, or else the member `slot`.
    async fn when_ready(
        cluster: Cluster,
        slot: u8,
        etcd: Option<Etcd>,
        name: &'static str,
    ) -> Self {
        let address = match &etcd {
            Some(etcd) => etcd.address.clone(),
            None => cluster.address(slot),
        };
        let mut client = Client::connect(&cluster.operator_keys(), &address);
        client.ready().await;
        // The results of some requests depend on the cluster's level (version of the data format),
        // which a new cluster raises after it has started.
        while etcd.is_none() && client.status().await.level != NEWEST_LEVEL {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        Self { cluster, etcd, _program: None, address, client, name }
    }

    /// Raft's term, which changes with each election.
    pub async fn term(&self) -> u64 {
        self.client().status().await.raft_term
    }

    pub fn name(&self) -> &'static str {
        self.name
    }

    pub fn is_etcd(&self) -> bool {
        self.etcd.is_some()
    }

    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// The id of the tested member.
    pub async fn member_id(&self) -> u64 {
        self.client().status().await.header.unwrap().member_id
    }

    /// The address of the tested member (`host:port`), and the keys for connecting to it.
    pub fn http_endpoint(&self) -> (String, mesoform_settings::PkiPaths) {
        (self.address.clone(), self.cluster.operator_keys())
    }

    /// Deletes all keys and leases. The returned [`Show`] formats revisions relative to the
    /// revision after these deletions.
    pub async fn reset(&self) -> Show {
        let mut client = self.client();
        let leases = client.lease.lease_leases(LeaseLeasesRequest {}).await.unwrap().into_inner();
        for lease in leases.leases {
            client.lease.lease_revoke(LeaseRevokeRequest { id: lease.id }).await.unwrap();
        }
        let (key, range_end) = (crate::common::b("\0"), crate::common::b("\0"));
        let all = DeleteRangeRequest { key: key.clone(), range_end, prev_kv: false };
        client.kv.delete_range(all).await.unwrap();
        let read = RangeRequest { key, ..Default::default() };
        let answer = client.kv.range(read).await.unwrap().into_inner();
        Show { base: answer.header.unwrap().revision }
    }
}
