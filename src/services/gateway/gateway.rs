use crate::agent_directory::AgentDirectory;
use crate::changes::ChangeFeed;
use crate::client::{self, PROTOCOLS};
use crate::election::Elections;
use crate::error::{ApiError, GatewayError};
use crate::leader_client::LeaderClient;
use crate::proxy::ProxyRequest;
use mesoform_api::drain::DrainList;
use mesoform_api::routes::{ListDrains, ListTasks, Undrain};
use mesoform_api::tasks::TaskRow;
use mesoform_api::{Page, Route as _};
use mesoform_coordination::Coordination;
use mesoform_identity::{Identity, Peer, Role};
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How long an agent may send nothing while a response is open.
const AGENT_STALL_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a list of agents waits for the scheduler.
const DRAINED_TIMEOUT: Duration = Duration::from_millis(500);

/// The clients with which a master or a scheduler reaches the rest of the cluster.
#[derive(Debug)]
pub struct Gateway {
    /// The cluster, role and host of this service.
    pub(crate) own: Peer,
    pub(crate) coordination: Coordination,
    pub(crate) masters: LeaderClient,
    pub(crate) schedulers: LeaderClient,
    pub(crate) agent_client: reqwest::Client,
    pub(crate) changes: ChangeFeed,
    pub(crate) shutdown: CancellationToken,
    agents: AgentDirectory,
}

impl Gateway {
    /// Starts the gateway of the service with `identity`, whose public API has the address `own_address`. Must be
    /// called within a tokio runtime.
    /// # Errors
    /// The HTTP clients cannot be created.
    pub fn start(
        identity: &Identity,
        own_address: &str,
        coordination: Coordination,
        elections: Elections,
        shutdown: CancellationToken,
    ) -> Result<Arc<Self>, GatewayError> {
        let masters = LeaderClient::new(Role::Master, elections.masters, identity, own_address)?;
        let schedulers =
            LeaderClient::new(Role::Scheduler, elections.schedulers, identity, own_address)?;
        let tls = identity.client_config_to(&[Role::Agent], PROTOCOLS)?;
        let agent_client = mesoform_client::builder(&tls, client::CONNECT_TIMEOUT)
            .read_timeout(AGENT_STALL_TIMEOUT)
            .build()?;
        Ok(Arc::new(Self {
            own: identity.peer().clone(),
            changes: ChangeFeed::start(masters.clone(), schedulers.clone(), shutdown.clone()),
            agents: AgentDirectory::new(masters.clone()),
            coordination,
            masters,
            schedulers,
            agent_client,
            shutdown,
        }))
    }

    pub fn agents(&self) -> &AgentDirectory {
        &self.agents
    }

    /// The leading master's tasks that match `query`, a query string of `/mesoform/tasks`.
    /// # Errors
    /// The query is invalid, or no master answers.
    pub async fn tasks(&self, query: &str) -> Result<Page<TaskRow>, ApiError> {
        self.masters.get_json(&format!("{}?{query}", ListTasks::PATH)).await
    }

    /// Reads `target`, a path with a query, from the leading master.
    /// # Errors
    /// No master answers, or it refuses.
    pub async fn ask_master<T: DeserializeOwned>(&self, target: &str) -> Result<T, ApiError> {
        self.masters.get_json(target).await
    }

    /// The same from the leading scheduler.
    /// # Errors
    /// No scheduler answers, or it refuses.
    pub async fn ask_scheduler<T: DeserializeOwned>(&self, target: &str) -> Result<T, ApiError> {
        self.schedulers.get_json(target).await
    }

    /// Lets the scheduler use `host` again, which must be a valid host name.
    /// # Errors
    /// No scheduler answers, or it refuses.
    pub async fn undrain(&self, host: &str) -> Result<(), ApiError> {
        let uri = Undrain::PATH.replace("{host}", host).parse();
        let uri = uri.map_err(|_| ApiError::bad_request("the host name is not valid"))?;
        let request = ProxyRequest { method: http::Method::DELETE, uri, ..ProxyRequest::default() };
        match self.schedulers.forward(&request).await?.status() {
            status if status.is_success() => Ok(()),
            status => Err(ApiError::bad_gateway(format!("the scheduler answers with {status}"))),
        }
    }

    /// The names of the drained hosts; `None` if no scheduler answers quickly.
    pub async fn drained_hosts(&self) -> Option<BTreeSet<String>> {
        self.schedulers.leader()?;
        let read = self.schedulers.get_json::<DrainList>(ListDrains::PATH);
        let drained = tokio::time::timeout(DRAINED_TIMEOUT, read).await.ok()?.ok()?;
        Some(drained.hosts.into_iter().map(|drained| drained.host).collect())
    }
}
