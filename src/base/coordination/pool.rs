use crate::endpoint::{Security, VoterEndpoint};
use crate::patience::Patience;
use crate::{CoordinationError, Result};
use mesoform_identity::Identity;
use mesoform_settings::QuorumClientSettings;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;
use tonic::transport::Channel;

/// A connection without an answer for this long is replaced. Earlier, a new handshake would only add to an overload.
const MAX_SILENCE: Duration = Duration::from_secs(3);

/// The voters (the servers of the quorum, the key-value store) and the connection to one of them.
/// All calls use this connection until a call fails.
pub(crate) struct Pool {
    endpoints: Vec<VoterEndpoint>,
    current: watch::Sender<VoterConnection>,
    /// The prefix of all keys in an external etcd; empty for the cluster's own quorum.
    prefix: String,
    /// None for the cluster's own quorum.
    pub(crate) external_etcd: Option<ExternalEtcd>,
    /// The tasks of all candidacies, until they are withdrawn.
    pub(crate) candidacies: TaskTracker,
    pub(crate) patience: Patience,
    /// One for each endpoint.
    links: Mutex<Vec<Link>>,
}

struct Link {
    channel: Channel,
    created_at: Instant,
    answered_at: Option<Instant>,
    /// Whether the last answer has named a leader.
    has_leader: bool,
}

impl Link {
    fn new(channel: Channel) -> Self {
        Self { channel, created_at: Instant::now(), answered_at: None, has_leader: false }
    }
}

/// The state of the checks in [`crate::external_etcd`].
pub(crate) struct ExternalEtcd {
    /// This cluster's name and CA fingerprint, which the etcd must record as the owner of the keys.
    pub(crate) owner: String,
    /// Whether the checks have succeeded.
    pub(crate) verified: AtomicBool,
}

/// The connection in use. `number` increases with each switch to another voter.
#[derive(Clone)]
pub(crate) struct VoterConnection {
    pub(crate) channel: Channel,
    number: u64,
    pub(crate) endpoint_index: usize,
}

impl Pool {
    pub(crate) fn new(settings: &QuorumClientSettings, identity: &Identity) -> Result<Arc<Self>> {
        let security = match &settings.etcd {
            Some(etcd) => Security::for_external_etcd(etcd)?,
            None => Security::for_voters(identity)?,
        };
        let names = settings.endpoints.iter();
        let endpoints: Vec<VoterEndpoint> =
            names.map(|name| VoterEndpoint::new(name, security.clone())).collect::<Result<_>>()?;
        if endpoints.is_empty() {
            return Err(CoordinationError::NoEndpoints);
        }
        // A random start spreads the clients across the voters.
        let endpoint_index = rand::random_range(0..endpoints.len());
        let patience = Patience::default();
        let links = Vec::from_iter(endpoints.iter().map(|it| Link::new(it.channel(&patience))));
        let connection = VoterConnection {
            channel: links[endpoint_index].channel.clone(),
            number: 0,
            endpoint_index,
        };
        let owner =
            || format!("the cluster {} (CA {})", identity.cluster(), identity.ca_fingerprint());
        let external = |_| ExternalEtcd { owner: owner(), verified: AtomicBool::new(false) };
        Ok(Arc::new(Self {
            endpoints,
            current: watch::Sender::new(connection),
            prefix: settings.etcd.as_ref().map(|etcd| etcd.prefix.clone()).unwrap_or_default(),
            external_etcd: settings.etcd.as_ref().map(external),
            candidacies: TaskTracker::new(),
            patience,
            links: Mutex::new(links),
        }))
    }

    /// Returns `key` with the prefix that this cluster's keys have in an external etcd.
    pub(crate) fn key(&self, key: &str) -> String {
        format!("{}{key}", self.prefix)
    }

    pub(crate) fn prefix(&self) -> &str {
        &self.prefix
    }

    pub(crate) fn connection(&self) -> VoterConnection {
        self.current.borrow().clone()
    }

    /// The endpoint in use, as it was configured.
    pub(crate) fn endpoint_name(&self) -> &str {
        self.endpoints[self.connection().endpoint_index].name()
    }

    pub(crate) fn endpoints(&self) -> &[VoterEndpoint] {
        &self.endpoints
    }

    pub(crate) fn voter_count(&self) -> usize {
        self.endpoints.len()
    }

    /// The channel to the endpoint with this index.
    pub(crate) fn channel(&self, index: usize) -> Channel {
        let link = &mut self.links()[index];
        if link.answered_at.unwrap_or(link.created_at).elapsed() > self.patience.adapt(MAX_SILENCE)
        {
            *link = Link::new(self.endpoints[index].channel(&self.patience));
        }
        link.channel.clone()
    }

    /// Records a voter's answer to a request for its status.
    pub(crate) fn record_status(&self, index: usize, has_leader: bool) {
        let link = &mut self.links()[index];
        (link.answered_at, link.has_leader) = (Some(Instant::now()), has_leader);
    }

    /// Whether the voter has just reported a leader. Then an unanswered request is only slow.
    pub(crate) fn is_working(&self, connection: &VoterConnection) -> bool {
        let link = &self.links()[connection.endpoint_index];
        link.has_leader
            && link
                .answered_at
                .is_some_and(|at| at.elapsed() < self.patience.adapt(Duration::from_secs(1)))
    }

    fn links(&self) -> MutexGuard<'_, Vec<Link>> {
        self.links.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Goes on to the next voter, unless another call has already replaced `connection`.
    pub(crate) fn switch_voter(&self, connection: &VoterConnection, cause: &str) {
        self.current.send_if_modified(|current| {
            if current.number != connection.number {
                return false;
            }
            let endpoint_index = (current.endpoint_index + 1) % self.endpoints.len();
            tracing::debug!(
                from = self.endpoints[current.endpoint_index].name(),
                to = self.endpoints[endpoint_index].name(),
                cause,
                "switching to another voter"
            );
            let channel = self.channel(endpoint_index);
            *current = VoterConnection { channel, number: current.number + 1, endpoint_index };
            true
        });
    }

    /// Waits until another call has replaced `connection`, so that long calls can continue on the new one.
    pub(crate) async fn wait_until_replaced(&self, connection: &VoterConnection) {
        let mut changes = self.current.subscribe();
        // The sender lives as long as `self`: this cannot fail.
        let _ = changes.wait_for(|current| current.number != connection.number).await;
    }
}
