use super::BalancerClient;
use super::Proxy;
use super::backups::Backups;
use super::deploy::FreeResources;
use super::monitoring::Monitoring;
use super::reply::ErrorResponse;
use super::role::{Candidate, Role};
use super::standby::Standby;
use super::streams::Streams;
use crate::feed::EndpointFeed;
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Checks that the quorum (the key-value store) has consensus; the error is the cause.
pub type ConsensusCheck = Arc<dyn Fn() -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

/// The API of this scheduler, leading or not.
pub struct ApiServer {
    pub own_candidate: Candidate,
    pub cluster: String,
    pub role: watch::Receiver<Role>,
    /// The election of the masters, for the link to the leader's web UI.
    pub masters: watch::Receiver<mesoform_gateway::Election>,
    pub proxy: Proxy,
    pub standby: Standby,
    pub feed: EndpointFeed,
    /// The routes that need agents; without it, they do not exist.
    pub streams: Option<Streams>,
    /// For the routes that need balancers; without it, they do not exist.
    pub balancers: Option<BalancerClient>,
    /// The same for problems, past events and load.
    pub monitoring: Option<Arc<Monitoring>>,
    pub backups: Option<Arc<Backups>>,
    pub secrets: crate::secrets::Secrets,
    /// Of this scheduler's store of images and files.
    pub content: watch::Receiver<Option<mesoform_api::images::ContentUsage>>,
    pub check_consensus: ConsensusCheck,
    pub free_resources: FreeResources,
    /// Whether the quorum is an etcd that mesoform does not run.
    pub uses_external_etcd: bool,
    /// The framework's failover timeout in seconds, which `/v2/info` shows.
    pub failover_timeout: u64,
    /// How long requests wait for a new leader.
    pub leader_wait: Duration,
    /// When this scheduler started.
    pub started: Instant,
    pub store: Option<Arc<mesoform_content::Store>>,
    pub safeguards: super::SafeguardsFile,
}

impl ApiServer {
    /// The current role of this scheduler.
    pub fn role(&self) -> Role {
        self.role.borrow().clone()
    }

    pub(super) fn balancers(&self) -> Result<&BalancerClient, ErrorResponse> {
        self.balancers.as_ref().ok_or_else(ErrorResponse::no_such_route)
    }

    pub(super) fn monitoring(&self) -> Result<&Monitoring, ErrorResponse> {
        self.monitoring.as_deref().ok_or_else(ErrorResponse::no_such_route)
    }

    pub(super) fn backups(&self) -> Result<&Backups, ErrorResponse> {
        self.backups.as_deref().ok_or_else(ErrorResponse::no_such_route)
    }

    /// `http` or `https`: the scheme of this scheduler's URL.
    pub fn scheme(&self) -> &str {
        self.own_candidate.scheme.as_deref().unwrap_or("http")
    }

    /// The leading scheduler, if it is known. If the election record names this scheduler as the
    /// leader although it does not lead, the record is outdated and is ignored.
    pub fn leader(&self) -> Option<Candidate> {
        match self.role() {
            Role::Leading(_) => Some(self.own_candidate.clone()),
            Role::Standby { leader } => leader
                .map(|leader| leader.candidate)
                .filter(|leader| leader.http != self.own_candidate.http),
            Role::Starting => None,
        }
    }
}
