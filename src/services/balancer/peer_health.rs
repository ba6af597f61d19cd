//! A balancer that follows a scheduler is cut off if it reaches no instance, while another balancer reaches one. So a
//! broken app, which no balancer reaches, leaves them all healthy.

use crate::BalancerError;
use crate::state::State;
use axum::extract::State as Shared;
use axum::routing::get;
use futures::future::join_all;
use http::StatusCode;
use mesoform_http::require_roles;
use mesoform_identity::{Identity, Role};
use mesoform_settings::BalancerSettings;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::sleep;

/// Apps see the probes, so a balancer that works sends few.
const PAUSE_AFTER_SUCCESS: Duration = Duration::from_secs(3);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(1);
/// The state changes after this many comparisons in a row.
const ROUNDS: u32 = 3;
/// Answers 204 if the balancer reaches an instance.
const PEER_PATH: &str = "/mesoform/balancer/reaches-instance";
const PEER_TIMEOUT: Duration = Duration::from_secs(3);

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
        sleep(if evidence == 0 { PAUSE_AFTER_SUCCESS } else { PAUSE_AFTER_FAILURE }).await;
    }
}

async fn reaches_an_instance(state: &State) -> bool {
    let Some(router) = state.router.load_full() else { return false };
    state.health.reaches_an_instance(&router).await
}
