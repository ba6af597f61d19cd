//! The API with a real engine (the scheduler's event loop), an in-memory quorum (key-value store)
//! and a simulated master.

use crate::api::role::Term;
use crate::api::{ApiServer, Candidate, ElectedLeader, LeaderHandle, Proxy, Role, Standby};
use crate::core::{
    Core, Effect, Input, Launch, MAX_PROBES, Now, Offer, Probe, ProbeResult, ReservationList,
    State, StatusUpdate, TaskRef, View,
};
use crate::engine::tests::memory::{InMemoryStore, QuorumState};
use crate::engine::{Engine, Inbox};
use crate::feed::{EndpointFeed, TermInputs};
use axum::Router;
use axum::body::Body;
use http::{HeaderMap, Request, StatusCode};
use mesoform_endpoints::routes::PrivacyRules;
use mesoform_http::SharedResponses;
use mesoform_mesos::{Conversion, Resources, TaskState};
use mesoform_settings::DiscoverySettings;
use regex::Regex;
use serde_json::Value;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};
use tower::ServiceExt;

/// The term in which a [`TestScheduler`] leads.
pub const TERM: Term = 20;

pub struct TestScheduler {
    pub router: Router,
    pub store: InMemoryStore,
    pub view: watch::Receiver<Arc<View>>,
    pub role: watch::Sender<Role>,
    pub abdicated: CancellationToken,
    _stop: DropGuard,
}

pub struct TestResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: String,
}

impl TestResponse {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|e| panic!("{e}: {}", self.body))
    }

    pub fn message(&self) -> String {
        self.json()["message"].as_str().unwrap_or_default().to_owned()
    }

    /// Status code and body, in which values that differ between runs are replaced.
    pub fn with_placeholders(&self) -> String {
        let body = match serde_json::from_str::<Value>(&self.body) {
            Ok(json) => serde_json::to_string_pretty(&json).unwrap(),
            Err(_) => self.body.clone(),
        };
        let mut text = format!("{}\n{body}", self.status);
        for (pattern, name) in [
            (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "<uuid>"),
            (r"20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", "<time>"),
            (r"\b31\d{3}\b", "<port>"),
        ] {
            text = Regex::new(pattern).unwrap().replace_all(&text, name).into_owned();
        }
        text
    }
}

pub fn candidate(http: &str) -> Candidate {
    Candidate { host: "h1".to_owned(), http: http.to_owned(), scheme: Some("http".to_owned()) }
}

/// The leader of [`TERM`], at the address `http`.
pub fn elected(http: &str) -> ElectedLeader {
    ElectedLeader { candidate: candidate(http), term: TERM }
}

/// An API server whose consensus check reports the state `quorum`.
pub fn api_server(
    role: watch::Receiver<Role>,
    own_candidate: Candidate,
    quorum: QuorumState,
) -> ApiServer {
    let check_consensus = move || {
        let result = match quorum {
            QuorumState::NoMajority => Err("2 of 3 voters do not answer".to_owned()),
            _ => Ok(()),
        };
        Box::pin(std::future::ready(result)) as futures::future::BoxFuture<'static, _>
    };
    ApiServer {
        secrets: crate::secrets::Secrets::new("/nowhere".into()),
        content: watch::Sender::default().subscribe(),
        own_candidate,
        cluster: "demo".to_owned(),
        role,
        masters: watch::channel(Default::default()).1,
        proxy: Proxy::new(mesoform_identity::Role::Scheduler, &empty_tls_config()).unwrap(),
        standby: Standby::default(),
        feed: EndpointFeed::default(),
        streams: None,
        balancers: None,
        backups: None,
        store: None,
        safeguards: Default::default(),
        monitoring: None,
        check_consensus: Arc::new(check_consensus),
        free_resources: Arc::new(|_| Box::pin(std::future::ready(Ok(vec![offer(0, 4000)])))),
        uses_external_etcd: false,
        failover_timeout: 604_800,
        leader_wait: Duration::from_secs(20),
        started: Instant::now(),
    }
}

/// The leader forwards no requests, so its proxy does not need to trust any server.
fn empty_tls_config() -> Arc<rustls::ClientConfig> {
    let provider = mesoform_tls::provider();
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(rustls::RootCertStore::empty())
        .with_no_client_auth();
    Arc::new(config)
}

/// A leading scheduler, and a master that offers 4 cores when the scheduler revives offers.
pub fn scheduler() -> TestScheduler {
    scheduler_with(Some(4000), None)
}

/// A leading scheduler that cannot launch instances, since the master sends no offers.
pub fn scheduler_without_offers() -> TestScheduler {
    scheduler_with(None, None)
}

/// Like [`scheduler`], with a table of endpoints.
pub fn scheduler_with_feed(settings: DiscoverySettings) -> TestScheduler {
    scheduler_with(Some(4000), Some(settings))
}

/// Each offer contains `cpus` thousandths of a core.
fn scheduler_with(cpus: Option<u64>, discovery: Option<DiscoverySettings>) -> TestScheduler {
    let privacy = discovery.as_ref().map(|it| PrivacyRules::new(it, false)).unwrap_or_default();
    let feed = discovery.map(EndpointFeed::new);
    let store = InMemoryStore::default();
    let (commands, command_queue) = mpsc::channel(64);
    let (inputs, input_queue) = mpsc::channel(64);
    let (calls, mut call_queue) = mpsc::channel(64);
    let (probes, probe_queue) = mpsc::channel(MAX_PROBES);
    let (view_sender, view) = watch::channel(Arc::default());
    let inbox = Inbox { commands: command_queue, inputs: input_queue };
    let seed = 7;
    let core = |now: Now| Core::new(State::default(), seed, now);
    let engine = Engine::new(core, store.clone(), inbox, calls, probes, view_sender);
    let stop = CancellationToken::new();
    let abdicate = stop.child_token();
    tokio::spawn(engine.run(stop.child_token()));
    let read: crate::api::FreeResources =
        Arc::new(|_| Box::pin(std::future::ready(Ok(vec![offer(0, 4000)]))));
    tokio::spawn(crate::service::surveys::run(
        read,
        |it| it.survey,
        Input::UnusedResources,
        view.clone(),
        inputs.clone(),
    ));
    tokio::spawn(answer_probes(inputs.clone(), probe_queue));
    if let Some(feed) = feed.clone() {
        let (calls, passed_on) = mpsc::channel(64);
        let effects = std::mem::replace(&mut call_queue, passed_on);
        let (view, masters) = (view.clone(), watch::channel(None).1);
        let scheduler = ("h1".to_owned(), "127.0.0.1:8080".to_owned());
        let inputs = TermInputs { view, masters, scheduler, privacy, effects, calls };
        tokio::spawn(feed.lead(inputs, abdicate.clone()));
    }
    let address = feed.is_some().then(|| "192.0.2.2".to_owned());
    tokio::spawn(fake_master(cpus, address, inputs, call_queue));
    let (responses, read_only_reason) = (SharedResponses::default(), None);
    let handle = LeaderHandle {
        term: Some(TERM),
        view: view.clone(),
        commands,
        abdicate: abdicate.clone(),
        responses,
        read_only_reason,
    };
    let (role, roles) = watch::channel(Role::Leading(handle));
    let server = api_server(roles, candidate("h1:8080"), QuorumState::Available);
    let router = ApiServer { feed: feed.unwrap_or_default(), ..server }.router();
    TestScheduler { router, store, view, role, abdicated: abdicate, _stop: stop.drop_guard() }
}

/// All health checks pass, except those with the path `/fails`.
async fn answer_probes(inputs: mpsc::Sender<Input>, mut probes: mpsc::Receiver<Probe>) {
    while let Some(Probe { instance, index, check, .. }) = probes.recv().await {
        if matches!(check, crate::core::Check::Ports(..)) {
            let result = crate::core::ReadinessProbeResult {
                instance,
                response: Ok(Default::default()),
                listens_elsewhere: false,
            };
            let _ = inputs.send(Input::ReadinessProbed(result)).await;
            continue;
        }
        let fails =
            matches!(check, crate::core::Check::Health(it) if it.path.as_deref() == Some("/fails"));
        let result = Some(if fails { Err("status 500".to_owned()) } else { Ok(()) });
        let _ = inputs.send(Input::Probed(ProbeResult { instance, index, result })).await;
    }
}

async fn fake_master(
    cpus: Option<u64>,
    address: Option<String>,
    inputs: mpsc::Sender<Input>,
    mut calls: mpsc::Receiver<Effect>,
) {
    let (framework_id, master) = ("F-1".to_owned(), "h1:5050".to_owned());
    let _ = inputs.send(Input::Connected { framework_id, master }).await;
    let mut offers = 0;
    let mut reserved = Resources::new();
    let mut next_offer = |reserved: &Resources| {
        let number = offers;
        offers += 1;
        cpus.map(|cpus| {
            let (address, reserved) = (address.clone(), reserved.clone());
            Input::Offers(vec![Offer { address, reserved, ..offer(number, cpus) }])
        })
    };
    if let Some(offer) = next_offer(&reserved) {
        let _ = inputs.send(offer).await;
    }
    while let Some(call) = calls.recv().await {
        let responses: Vec<Input> = match call {
            Effect::Revive => next_offer(&reserved).into_iter().collect(),
            Effect::Accept { operations, launches, .. } => {
                for conversion in operations.iter().map(|it| Conversion::of(it).unwrap()) {
                    reserved.subtract(&conversion.consumed);
                    reserved.add(&conversion.converted.reserved());
                }
                launches.iter().flat_map(running_statuses).collect()
            }
            Effect::ListReservations => {
                let agent = Offer { reserved: reserved.clone(), ..offer(0, 0) };
                let (hosts, agents) = ([agent.host.clone()].into(), vec![agent]);
                vec![Input::Reservations(ReservationList { agents, hosts, is_complete: true })]
            }
            Effect::Kill(task) => vec![status(task, TaskState::Killed)],
            _ => Vec::new(),
        };
        for response in responses {
            let _ = inputs.send(response).await;
        }
    }
}

fn offer(number: usize, cpus: u64) -> Offer {
    Offer { id: format!("o{number}"), host: "h2".to_owned(), ..Offer::for_test(cpus) }
}

fn running_statuses(launch: &Launch) -> impl Iterator<Item = Input> {
    TaskRef::all(&launch.instance).map(|task| status(task, TaskState::Running))
}

fn status(task: TaskRef, state: TaskState) -> Input {
    Input::Update(StatusUpdate {
        task_id: task.task_id,
        agent_id: task.agent_id,
        state,
        uuid: Some(vec![1]),
        message: "Command terminated".to_owned(),
        reason: None,
        healthy: None,
        addresses: Vec::new(),
    })
}

impl TestScheduler {
    pub async fn get(&self, path: &str) -> TestResponse {
        self.send("GET", path, "").await
    }

    pub async fn send(&self, method: &str, path: &str, body: impl ToString) -> TestResponse {
        let request = Request::builder().method(method).uri(path);
        send(&self.router, request.body(Body::from(body.to_string())).unwrap()).await
    }

    /// Waits until there is no deployment.
    pub async fn await_deployments(&self) {
        let mut view = self.view.clone();
        let done = view.wait_for(|view| view.state.deployments().is_empty());
        tokio::time::timeout(Duration::from_secs(90), done).await.unwrap().unwrap();
    }
}

pub async fn send(router: &Router, request: Request<Body>) -> TestResponse {
    let response = router.clone().oneshot(request).await.unwrap();
    let (parts, body) = response.into_parts();
    let body = axum::body::to_bytes(body, 1 << 24).await.unwrap();
    let body = String::from_utf8(body.to_vec()).unwrap();
    TestResponse { status: parts.status, headers: parts.headers, body }
}
