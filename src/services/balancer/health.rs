//! Whether a proxy or keepalived in front should send requests to this balancer.
//!
//! A balancer that follows a scheduler is cut off if it reaches no instance, while another balancer reaches one. So a
//! broken app, which no balancer reaches, leaves them all healthy.

use crate::BalancerError;
use crate::routing::{Backend, Router};
use crate::state::State;
use axum::extract::State as Shared;
use axum::routing::get;
use futures::future::{join_all, select_ok};
use http::StatusCode;
use mesoform_endpoints::FeedStatus;
use mesoform_http::require_roles;
use mesoform_identity::{Identity, Role};
use mesoform_settings::BalancerSettings;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::{sleep, timeout};

/// Anyone can ask, so the result of a probe is kept for this time.
const RESULT_LIFETIME: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
const MAX_PROBED_HOSTS: usize = 32;
const PROBES_PER_HOST: usize = 3;
/// Apps see the probes, so a balancer that works sends few.
const PAUSE_AFTER_SUCCESS: Duration = Duration::from_secs(3);
/// The state changes after this many comparisons in a row.
const ROUNDS: u32 = 3;
/// Answers 204 if the balancer reaches an instance.
const PEER_PATH: &str = "/mesoform/balancer/reaches-instance";
const PEER_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(crate) struct Health {
    feed: Option<watch::Receiver<FeedStatus>>,
    has_http_port: AtomicBool,
    /// The instance that was reached, if any, and when.
    last_probe: Mutex<Option<(Option<SocketAddr>, Instant)>>,
    /// Starts a comparison with the other balancers. Without requests for the health, there is none.
    is_asked: Notify,
    is_cut_off: AtomicBool,
}

impl Health {
    pub fn new(feed: watch::Receiver<FeedStatus>) -> Self {
        Self { feed: Some(feed), ..Self::default() }
    }

    pub fn set_has_http_port(&self, is_open: bool) {
        self.has_http_port.store(is_open, Relaxed);
    }

    /// Without masters, all balancers go on serving. One that reaches no instance either is cut off.
    pub async fn check(&self, router: Option<&Router>) -> Result<(), &'static str> {
        let router = router.ok_or("The load balancer has not received the list of apps yet.")?;
        if !self.has_http_port.load(Relaxed) {
            return Err("The load balancer cannot open its HTTP port.");
        }
        if self.feed.as_ref().is_some_and(|feed| feed.borrow().scheduler.is_some()) {
            self.is_asked.notify_one();
            if self.is_cut_off.load(Relaxed) {
                return Err("The load balancer reaches no instance, unlike the other balancers.");
            }
        } else if !self.reaches_an_instance(router).await {
            return Err("The load balancer reaches neither a scheduler nor an instance.");
        }
        Ok(())
    }

    async fn reaches_an_instance(&self, router: &Router) -> bool {
        let mut last = self.last_probe.lock().await;
        if last.is_none_or(|(_, at)| at.elapsed() > RESULT_LIFETIME) {
            let favorite = last.and_then(|(reached, _)| reached);
            *last = Some((find_reachable(router, favorite).await, Instant::now()));
        }
        last.is_some_and(|(reached, _)| reached.is_some())
    }
}

/// The other balancers.
pub(crate) struct Peers {
    client: reqwest::Client,
    urls: Vec<String>,
}

impl Peers {
    pub fn new(settings: &BalancerSettings, identity: &Identity) -> Result<Self, BalancerError> {
        let tls = identity.client_config_to(&[Role::Balancer], &[b"http/1.1"])?;
        let client = mesoform_client::builder(&tls, PEER_TIMEOUT).timeout(PEER_TIMEOUT).build()?;
        let others = settings.peers.iter().filter(|peer| **peer != settings.api.advertise);
        Ok(Self { client, urls: others.map(|peer| format!("https://{peer}{PEER_PATH}")).collect() })
    }

    /// A balancer that is down, or has an older version, counts as reaching none.
    async fn reach_an_instance(&self) -> bool {
        let answers = join_all(self.urls.iter().map(|url| self.client.get(url).send())).await;
        answers.iter().flatten().any(|answer| answer.status() == StatusCode::NO_CONTENT)
    }
}

pub(crate) fn peer_route(state: Arc<State>) -> axum::Router {
    let answer = async |Shared(state): Shared<Arc<State>>| {
        if state.health.has_http_port.load(Relaxed) && reaches_an_instance(&state).await {
            StatusCode::NO_CONTENT
        } else {
            StatusCode::SERVICE_UNAVAILABLE
        }
    };
    let routes = axum::Router::new().route(PEER_PATH, get(answer));
    require_roles(&[Role::Balancer], routes.with_state(state))
}

/// Finds out whether this balancer is cut off. Returns only if it is the only one.
pub(crate) async fn compare_with_peers(state: Arc<State>, peers: Peers) {
    if peers.urls.is_empty() {
        return;
    }
    // Rises while only others reach an instance, and falls while nobody does.
    let mut evidence = 0;
    loop {
        if evidence == 0 {
            state.health.is_asked.notified().await;
        }
        evidence = if reaches_an_instance(&state).await {
            0
        } else if peers.reach_an_instance().await {
            ROUNDS.min(evidence + 1)
        } else {
            evidence.saturating_sub(1)
        };
        if evidence == 0 || evidence == ROUNDS {
            state.health.is_cut_off.store(evidence == ROUNDS, Relaxed);
        }
        sleep(if evidence == 0 { PAUSE_AFTER_SUCCESS } else { RESULT_LIFETIME }).await;
    }
}

async fn reaches_an_instance(state: &State) -> bool {
    let Some(router) = state.router.load_full() else { return false };
    state.health.reaches_an_instance(&router).await
}

/// Usually opens one connection, to `favorite`. Servers for HTTP come before databases, which log such connections.
async fn find_reachable(router: &Router, favorite: Option<SocketAddr>) -> Option<SocketAddr> {
    let all = addresses_of(router.backends().iter());
    if let Some(reached) = connect_to_any(favorite.filter(|address| all.contains(address))).await {
        return Some(reached);
    }
    let of_http = addresses_of(router.http_backends());
    match connect_to_any(of_http.iter().copied()).await {
        None => connect_to_any(all.difference(&of_http).copied()).await,
        reached => reached,
    }
}

fn addresses_of<'a>(backends: impl Iterator<Item = &'a Arc<Backend>>) -> BTreeSet<SocketAddr> {
    backends.flat_map(|backend| backend.pool.addresses()).collect()
}

async fn connect_to_any(addresses: impl IntoIterator<Item = SocketAddr>) -> Option<SocketAddr> {
    let mut by_host = BTreeMap::<_, Vec<_>>::new();
    for address in addresses {
        by_host.entry(address.ip()).or_default().push(address);
    }
    let hosts = by_host.into_values().take(MAX_PROBED_HOSTS);
    let addresses = hosts.flat_map(|addresses| addresses.into_iter().take(PROBES_PER_HOST));
    let connect =
        |address| Box::pin(async move { TcpStream::connect(address).await.map(|_| address) });
    let probes = Vec::from_iter(addresses.map(connect));
    if probes.is_empty() {
        return None;
    }
    let (reached, _) = timeout(PROBE_TIMEOUT, select_ok(probes)).await.ok()?.ok()?;
    Some(reached)
}
