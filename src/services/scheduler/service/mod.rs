//! Runs the scheduler: identity, API, election, and the tasks of a leader.

mod agent_list;
mod demand;
mod framework;
mod leader_loop;
mod master_views;
mod monitor;
mod port_probes;
mod probes;
mod status_notifier;
pub(crate) mod surveys;
mod tunnels;

use crate::SchedulerError;
use crate::api::{self, ApiServer, Candidate, ConsensusCheck, Proxy, Role, Standby, Streams};
use crate::feed::EndpointFeed;
use crate::secrets::Secrets;
use async_recursion::async_recursion as boxed;
use demand::DemandSources;
use leader_loop::LeaderLoop;
use mesoform_access::{TokenStore, protect, token_routes};
use mesoform_content::Store;
use mesoform_coordination::Coordination;
use mesoform_gateway::{Elections, Gateway};
use mesoform_http::HttpServer;
use mesoform_identity::{Identity, Role as CertRole};
use mesoform_settings::SchedulerSettings;
use status_notifier::StatusNotifier;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Interval between checks whether the quorum (the key-value store) has consensus.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long requests wait for a leader. After a leader has resigned, the next one is elected within
/// this time.
const LEADER_WAIT_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout of the consensus check with which the API finds out why no scheduler leads.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs the scheduler until `shutdown`.
/// Reports READY when the API is available and the quorum has consensus.
/// # Errors
/// Invalid settings, certificates, ports or records.
#[boxed]
pub async fn run(
    settings: SchedulerSettings,
    shutdown: CancellationToken,
) -> Result<(), SchedulerError> {
    let identity =
        Identity::load(&settings.pki)?.require(CertRole::Scheduler, &settings.cluster)?;
    let coordination = Coordination::connect(&settings.quorum, &identity)?
        .with_leadership_ttl(Duration::from_millis(settings.leadership_ttl_ms));
    let (role, roles) = watch::channel(Role::Starting);
    let own_candidate = candidate(&settings);
    let limits = api::limits().keeping_idle_clients(&settings.http);
    let server = HttpServer::bind(&settings.http, Some(&identity)).await?.with_limits(limits);
    let stop = shutdown.child_token();
    let elections = Elections::observe(&coordination);
    let api_server = api_server(&settings, &identity, &coordination, &elections, roles.clone())?;
    let gateway = Gateway::start(
        &identity,
        &own_candidate.http,
        coordination.clone(),
        elections,
        stop.clone(),
    )?;
    let agents_tls = identity.client_config_to(&[CertRole::Agent], &[b"http/1.1"])?;
    let streams = Streams::new(gateway.agents().clone(), &agents_tls)?;
    let agents = streams.agents.clone();
    let store = open_store(&settings, &identity)?;
    let content = store.as_ref().map_or(api_server.content.clone(), |store| store.usage());
    let client =
        mesoform_client::builder(&agents_tls, mesoform_gateway::client::CONNECT_TIMEOUT).build()?;
    let monitoring = Arc::new(api::Monitoring {
        gateway: gateway.clone(),
        agent_client: client.clone(),
        secrets: api_server.secrets.clone(),
        history: mesoform_alerts::History(coordination.clone()),
        sender: alert_sender(&settings, &identity)?,
        problems: Default::default(),
        replaced: Default::default(),
        failures: Default::default(),
        forgotten_hosts: Default::default(),
    });
    let backups = Arc::new(api::Backups {
        cluster: settings.cluster.clone(),
        secrets: api_server.secrets.clone(),
        agents: streams.agents.clone(),
        coordination: coordination.clone(),
        store: store.clone(),
        progress: Default::default(),
        writing: Default::default(),
    });
    let monitor = monitor::Monitor {
        backups: backups.clone(),
        settings: Arc::new(settings.clone()),
        shared: monitoring.clone(),
        feed: api_server.feed.clone(),
        content: content.clone(),
    };
    tokio::spawn(stop.clone().run_until_cancelled_owned(monitor.run(roles.clone())));
    let api_server = ApiServer {
        streams: Some(streams),
        backups: Some(backups),
        store: store.clone(),
        content,
        monitoring: Some(monitoring),
        ..api_server
    };
    tokio::spawn(
        stop.clone().run_until_cancelled_owned(api::follow_secrets(
            api_server.secrets.clone(),
            roles.clone(),
        )),
    );
    let (records, feed) = (api_server.standby.records.clone(), api_server.feed.clone());
    let demand = DemandSources { feed: feed.clone(), agents: gateway.agents().clone(), client };
    tokio::spawn(watch_leader(&api_server, stop.clone()));
    let tokens = TokenStore::new(coordination.clone());
    let routes = api_server.router().merge(token_routes(tokens.clone()));
    let mut routes = routes.merge(gateway.scheduler_routes());
    if let Some(store) = store {
        tokio::spawn(stop.clone().run_until_cancelled_owned(store.clone().keep_filled()));
        routes = mesoform_content::serve(store, routes);
    }
    let (server, routes) = protect(server, routes, tokens.clone());
    let routes = routes.merge(mesoform_kv::routes(coordination.clone(), tokens, stop.clone()));
    let notifier = StatusNotifier::new(roles);
    let watching = notifier.clone().watch_for_hangs(server.runtime());
    tokio::spawn(stop.clone().run_until_cancelled_owned(watching));
    let serving = tokio::spawn(server.serve(routes, stop.clone()));
    let notifying = tokio::spawn(notifier.clone().follow(stop.clone()));
    let leader_loop = LeaderLoop {
        settings,
        identity,
        coordination: coordination.clone(),
        own_candidate,
        role,
        records,
        demand,
        agents,
        feed,
    };
    let outcome = if await_consensus(&coordination, &notifier, &stop).await {
        leader_loop.revoke_earlier_candidacies().await;
        notifier.ready();
        leader_loop.run(&stop).await
    } else {
        Ok(())
    };
    stop.cancel();
    // Wait until this process has left the election. Otherwise its candidacy could win after the
    // process has ended.
    coordination.wait_until_withdrawn().await;
    let served = serving.await.map_err(|e| SchedulerError::Api { cause: e.to_string() });
    let _ = notifying.await;
    outcome?;
    served
}

fn alert_sender(
    settings: &SchedulerSettings,
    identity: &Identity,
) -> Result<mesoform_alerts::Sender, SchedulerError> {
    let tls = identity.client_config_to(&[CertRole::Scheduler], &[b"http/1.1"])?;
    let client =
        mesoform_client::builder(&tls, mesoform_gateway::client::CONNECT_TIMEOUT).build()?;
    let peers = settings.store.as_ref().map(|store| store.peers.clone()).unwrap_or_default();
    Ok(mesoform_alerts::Sender { cluster: settings.cluster.clone(), client, peers })
}

fn open_store(
    settings: &SchedulerSettings,
    identity: &Identity,
) -> Result<Option<Arc<Store>>, SchedulerError> {
    let tls = identity.client_config_to(&[CertRole::Scheduler], &[b"http/1.1"])?;
    Ok(settings
        .store
        .as_ref()
        .map(|store| Store::open(store, &settings.http.advertise, &tls))
        .transpose()?)
}

fn candidate(settings: &SchedulerSettings) -> Candidate {
    Candidate {
        host: settings.hostname.clone(),
        http: settings.http.advertise.clone(),
        scheme: Some(settings.http.scheme.as_str().to_owned()),
    }
}

fn api_server(
    settings: &SchedulerSettings,
    identity: &Identity,
    coordination: &Coordination,
    elections: &Elections,
    role: watch::Receiver<Role>,
) -> Result<ApiServer, SchedulerError> {
    // HTTP/1.1 uses one connection per concurrent request. On a shared connection, a slow client
    // would delay all others.
    let tls = identity.client_config_to(&[CertRole::Scheduler], &[b"http/1.1"])?;
    let balancers_tls = identity.client_config_to(&[CertRole::Balancer], &[b"http/1.1"])?;
    Ok(ApiServer {
        own_candidate: candidate(settings),
        masters: elections.masters.clone(),
        cluster: settings.cluster.clone(),
        role,
        proxy: Proxy::new(CertRole::Scheduler, &tls)?,
        standby: Standby::default(),
        feed: EndpointFeed::new(settings.discovery.clone()),
        streams: None,
        backups: None,
        store: None,
        safeguards: api::SafeguardsFile(settings.safeguards_file()),
        monitoring: None,
        balancers: Some(api::BalancerClient::new(&balancers_tls)?),
        secrets: Secrets::new(settings.secrets.clone()).with_keys(settings.store.as_ref()),
        content: watch::Sender::default().subscribe(),
        check_consensus: consensus_check(coordination.clone()),
        free_resources: master_views::free_resources(identity)?,
        uses_external_etcd: settings.quorum.etcd.is_some(),
        failover_timeout: settings.failover_timeout_ms / 1000,
        leader_wait: LEADER_WAIT_TIMEOUT,
        started: Instant::now(),
    })
}

/// Pings the leader until `stop`, so that the API knows when to answer reads without a leader.
fn watch_leader(server: &ApiServer, stop: CancellationToken) -> impl Future<Output = ()> + use<> {
    let (standby, own_candidate, proxy) =
        (server.standby.clone(), server.own_candidate.clone(), server.proxy.clone());
    let role = server.role.clone();
    async move {
        tokio::select! {
            () = stop.cancelled() => {}
            () = standby.watch_leader(&own_candidate, role, &proxy) => {}
        }
    }
}

fn consensus_check(coordination: Coordination) -> ConsensusCheck {
    Arc::new(move || {
        let coordination = coordination.clone();
        Box::pin(async move {
            match tokio::time::timeout(CHECK_TIMEOUT, coordination.check_consensus()).await {
                Ok(answer) => answer.map_err(|e| e.to_string()),
                Err(_) => Err(format!("no answer within {} s", CHECK_TIMEOUT.as_secs())),
            }
        })
    })
}

/// Waits until the quorum has consensus. Returns false if `stop` comes first.
async fn await_consensus(
    coordination: &Coordination,
    notifier: &StatusNotifier,
    stop: &CancellationToken,
) -> bool {
    notifier.set_status("waiting for consensus");
    loop {
        let checked = tokio::select! {
            () = stop.cancelled() => return false,
            checked = coordination.check_consensus() => checked,
        };
        match checked {
            Ok(()) => return true,
            Err(cause) => notifier.set_status(&format!("waiting for consensus: {cause}")),
        }
        tokio::select! {
            () = stop.cancelled() => return false,
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
    }
}
