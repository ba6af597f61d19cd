use crate::consensus::{Candidate, Consensus, Quorum};
use crate::core::Limits;
use crate::enrolment::{self, EnrolmentServer, JoinFiles, QuorumTokenStore};
use crate::joined_agents::JoinedAgents;
use crate::leader_lookup::LeaderLookup;
use crate::leader_loop::LeaderLoop;
use crate::{MasterError, agents_api, api, internal_api, libmesos, notify, overlay, zookeeper};
use async_recursion::async_recursion as boxed;
use axum::Router;
use mesoform_access::{TokenStore, protect, token_routes, verification_route};
use mesoform_coordination::Coordination;
use mesoform_gateway::{Elections, Gateway};
use mesoform_http::{ConnectionBudget, HttpServer, Limits as HttpLimits, require_roles};
use mesoform_identity::{Identity, Role};
use mesoform_settings::MasterSettings;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio_util::sync::CancellationToken;

/// Maximum number of connections from agents. Each agent has one, with HTTP/2.
const AGENT_CONNECTIONS: usize = 131_072;
/// The connections of the public port that agents cannot take if file descriptors are scarce.
const MIN_PUBLIC_CONNECTIONS: usize = 512;
/// See [`HttpServers::max_agents`].
const MAX_SPARE_CONNECTIONS: usize = 256;
/// Maximum size of a request from an agent, in bytes. A reconnecting agent sends all its tasks at
/// once.
const MAX_AGENT_BODY_BYTES: usize = 64 << 20;

/// Runs a master until `shutdown`. It reports READY to the service manager when the quorum (the
/// key-value store) has consensus.
/// # Errors
/// The identity is unusable or belongs to another cluster, or an address cannot be bound.
#[boxed]
pub async fn run(settings: MasterSettings, shutdown: CancellationToken) -> Result<(), MasterError> {
    start(settings, None, shutdown).await
}

/// Like [`run`], for measurements with more agents than a process can have connections. `routes` gets the routes for
/// agents. Each request to them needs a [`mesoform_http::Caller`] as an extension.
/// # Errors
/// As [`run`].
pub async fn run_with_agents_in_memory(
    settings: MasterSettings,
    routes: oneshot::Sender<Router>,
    shutdown: CancellationToken,
) -> Result<(), MasterError> {
    start(settings, Some(routes), shutdown).await
}

async fn start(
    settings: MasterSettings,
    agent_routes: Option<oneshot::Sender<Router>>,
    shutdown: CancellationToken,
) -> Result<(), MasterError> {
    let identity = Identity::load(&settings.pki)?.require(Role::Master, &settings.cluster)?;
    let http_servers = bind_http_servers(&settings, &identity).await?;
    let coordination = Coordination::connect(&settings.quorum, &identity)?
        .with_leadership_ttl(Duration::from_millis(settings.leadership_ttl_ms));
    let mut parts = MasterParts::new(&settings, Quorum::new(coordination.clone()));
    let limits = &mut parts.leader_loop.limits;
    match agent_routes {
        Some(routes) => drop(routes.send(agents_api::router(parts.lookup.clone()))),
        None => limits.max_agents = limits.max_agents.min(http_servers.max_agents),
    }
    let (address, elections) = (&settings.http.advertise, Elections::observe(&coordination));
    let gateway =
        Gateway::start(&identity, address, coordination.clone(), elections, shutdown.clone())?;
    let served = serve(&settings, parts, &coordination, &gateway, http_servers, shutdown).await;
    // Wait until this process has left the election. Otherwise its candidacy could still win, and
    // no master would lead until its lease ends.
    coordination.wait_until_withdrawn().await;
    served
}

/// The HTTP servers of a master.
struct HttpServers {
    /// Port 5050.
    public: HttpServer,
    /// Port 5055.
    internal: HttpServer,
    /// Port 5056.
    enrolment: Option<EnrolmentServer>,
    /// Port 5058.
    libmesos: Option<HttpServer>,
    /// Leaves connections for schedulers and overlays, and to tell further agents why they are refused.
    max_agents: usize,
}

/// Binds the ports, and divides the process's file descriptors among the servers.
async fn bind_http_servers(
    settings: &MasterSettings,
    identity: &Identity,
) -> Result<HttpServers, MasterError> {
    let public = HttpServer::bind(&settings.http, Some(identity)).await?;
    let internal = HttpServer::mutual_tls(settings.listen_agents, identity, &internal_api::ROLES)
        .await?
        .with_own_threads()?;
    let defaults = HttpLimits::default();
    let libmesos = libmesos::bind(settings).await?;
    let for_libmesos = if libmesos.is_some() { libmesos::CONNECTIONS } else { 0 };
    let requested =
        [defaults.max_connections, AGENT_CONNECTIONS, enrolment::CONNECTIONS, for_libmesos];
    let [public_connections, internal_connections, enrolment_connections, _] =
        ConnectionBudget::with_small_reserve().divide(requested);
    let enrolment = match &settings.renewal {
        Some(renewal) => {
            Some(EnrolmentServer::bind(renewal, identity, enrolment_connections).await?)
        }
        None => None,
    };
    let mut public_limits = HttpLimits { max_connections: public_connections, ..defaults.clone() }
        .keeping_idle_clients(&settings.http);
    let mut limits = HttpLimits {
        max_connections: internal_connections,
        max_body_bytes: MAX_AGENT_BODY_BYTES,
        ..defaults
    };
    public_limits.lend_connections(&mut limits, MIN_PUBLIC_CONNECTIONS);
    let max_agents =
        limits.max_established() - (limits.max_established() / 20).min(MAX_SPARE_CONNECTIONS);
    Ok(HttpServers {
        public: public.with_limits(public_limits),
        internal: internal.with_limits(limits),
        enrolment,
        libmesos,
        max_agents,
    })
}

async fn serve<C: Consensus>(
    settings: &MasterSettings,
    parts: MasterParts<C>,
    coordination: &Coordination,
    gateway: &Arc<Gateway>,
    http_servers: HttpServers,
    shutdown: CancellationToken,
) -> Result<(), MasterError> {
    let lookup = parts.lookup;
    let status_reports = tokio::spawn(notify::report(parts.consensus, lookup.clone()));
    // The leader loop runs as a task of its own, and must also end if a server panics.
    let service = shutdown.child_token();
    let _guard = service.clone().drop_guard();
    let runtimes = [http_servers.public.runtime(), http_servers.internal.runtime()];
    let watching = notify::watch_for_hangs(runtimes, lookup.clone());
    let leader_loop = tokio::spawn(parts.leader_loop.run(service.clone()));
    let tokens = TokenStore::new(coordination.clone());
    let public_routes = api::router(lookup.clone()).merge(token_routes(tokens.clone()));
    let public_routes = public_routes.merge(api::lists::router(lookup.clone(), gateway));
    let joined = JoinedAgents { quorum: coordination.clone(), gateway: gateway.clone() };
    let public_routes = public_routes.merge(joined.clone().routes());
    let (public, public_routes) = protect(http_servers.public, public_routes, tokens.clone());
    // Outside of `protect`, since the audit log leaves out the calls of frameworks.
    let libmesos_routes = libmesos::router(settings.frameworks.libmesos.as_ref(), lookup.clone());
    let public_routes = match http_servers.libmesos {
        Some(_) => public_routes,
        None => public_routes.merge(libmesos_routes.clone()),
    };
    let announcing = zookeeper::announce(&settings.frameworks, lookup.clone());
    let verification = require_roles(&[Role::Agent], verification_route(tokens));
    let leases = overlay::router(coordination.clone(), lookup.clone());
    let internal_routes = internal_api::router(lookup).merge(verification).merge(leases);
    tokio::join!(
        public.serve(public_routes, service.clone()),
        http_servers.internal.serve(internal_routes, service.clone()),
        service.run_until_cancelled(announcing),
        service.run_until_cancelled(watching),
        async {
            if let Some(server) = http_servers.libmesos {
                server.serve(libmesos_routes, service.clone()).await;
            }
        },
        async {
            if let Some(enrolment) = http_servers.enrolment {
                let tokens = QuorumTokenStore(coordination.clone());
                let files = JoinFiles::from_settings(settings);
                let enrolment = enrolment.with_lasting_token(joined, files.clone());
                enrolment.serve(tokens, files, service.clone()).await;
            }
        },
    );
    service.cancel();
    status_reports.abort();
    if let Err(error) = leader_loop.await {
        tracing::error!(%error, "the leader loop failed");
    }
    Ok(())
}

/// The parts of a master other than its HTTP servers. Tests create them with an in-memory store.
pub(crate) struct MasterParts<C> {
    pub consensus: C,
    pub lookup: LeaderLookup,
    pub leader_loop: LeaderLoop<C>,
}

impl<C: Consensus> MasterParts<C> {
    pub fn new(settings: &MasterSettings, consensus: C) -> Self {
        let own_candidate = Candidate {
            host: settings.hostname.clone(),
            http: settings.http.advertise.clone(),
            agents: settings.advertise_agents.clone(),
        };
        let (sender, engine) = watch::channel(None);
        let cluster = settings.cluster.clone();
        let lookup =
            LeaderLookup::new(own_candidate.clone(), cluster.clone(), consensus.leader(), engine);
        let leader_loop = LeaderLoop {
            consensus: consensus.clone(),
            own_candidate,
            cluster,
            ttl: Duration::from_millis(settings.leadership_ttl_ms),
            limits: Limits::new(settings),
            engine: sender,
        };
        Self { consensus, lookup, leader_loop }
    }
}
