//! What balancers ask of each other, with mutual TLS: both the client and the server side.

use super::Store;
use crate::BalancerError;
use crate::certificates::issue_order;
use crate::state::State;
use axum::Router;
use axum::extract::{Path, State as Shared};
use axum::routing::{get, put};
use futures::future::join_all;
use http::StatusCode;
use mesoform_http::require_roles;
use mesoform_identity::{Identity, Role};
use mesoform_settings::BalancerSettings;
use mesoform_tlscert::ServerCertificate;
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(3);

fn base_path(store: &Store) -> String {
    format!("/mesoform/balancer/acme/{}", store.server_id)
}

pub(crate) fn peer_routes(state: Arc<State>, store: Store) -> Router {
    let base = base_path(&store);
    let routes = Router::new()
        .route(&format!("{base}/certificates/{{host}}"), get(certificate))
        .route(&format!("{base}/challenges/{{token}}"), put(add_challenge));
    require_roles(&[Role::Balancer], routes.with_state(state))
}

/// Answers with key and chain, or with an empty body.
async fn certificate(Shared(state): Shared<Arc<State>>, Path(host): Path<String>) -> String {
    let certificate = state.certificates.issued(&host);
    certificate.map(|certificate| certificate.pem.expose().to_owned()).unwrap_or_default()
}

async fn add_challenge(
    Shared(state): Shared<Arc<State>>,
    Path(token): Path<String>,
    answer: String,
) -> StatusCode {
    state.challenges.insert(token, answer);
    StatusCode::NO_CONTENT
}

/// The other balancers, in the order of the inventory.
#[derive(Debug)]
pub(super) struct Peers {
    client: reqwest::Client,
    urls: Vec<String>,
    /// How many of them come before this balancer.
    earlier: usize,
}

/// What the other balancers have for a host name.
pub(super) struct Answers {
    pub newest: Option<ServerCertificate>,
    pub has_earlier_peer: bool,
}

impl Peers {
    pub fn new(
        settings: &BalancerSettings,
        store: &Store,
        identity: &Identity,
    ) -> Result<Self, BalancerError> {
        let tls = identity.client_config_to(&[Role::Balancer], &[b"http/1.1"])?;
        let client = mesoform_client::builder(&tls, TIMEOUT).timeout(TIMEOUT);
        let is_other = |peer: &&String| **peer != settings.api.advertise;
        let url = |peer| format!("https://{peer}{}", base_path(store));
        Ok(Self {
            client: client.build()?,
            urls: settings.peers.iter().filter(is_other).map(url).collect(),
            earlier: settings.peers.iter().take_while(is_other).count(),
        })
    }

    pub async fn ask_for(&self, host: &str) -> Answers {
        let requests = self.urls.iter().map(|url| async move {
            let response = self.client.get(format!("{url}/certificates/{host}")).send().await?;
            response.error_for_status()?.text().await
        });
        let answers = join_all(requests).await;
        let certificates =
            answers.iter().flatten().filter_map(|pem| ServerCertificate::parse(pem).ok());
        Answers {
            newest: certificates
                .filter(|found| found.names.iter().any(|name| name == host))
                .max_by_key(issue_order),
            has_earlier_peer: answers.iter().take(self.earlier).any(Result::is_ok),
        }
    }

    /// A balancer that is down gets no challenge either, so failures are ignored.
    pub async fn announce_challenge(&self, token: &str, answer: &str) {
        let request =
            |url| self.client.put(format!("{url}/challenges/{token}")).body(answer.to_owned());
        join_all(self.urls.iter().map(|url| request(url).send())).await;
    }
}
