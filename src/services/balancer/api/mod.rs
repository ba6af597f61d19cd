//! The balancer's own port: metrics, health, the access log and the list of certificates for the schedulers, and the
//! exchange between balancers.

mod prometheus;

use crate::acme::{self, Store};
use crate::peer_health;
use crate::state::{State, problem};
use axum::extract::State as Shared;
use axum::response::IntoResponse;
use axum::routing::{get, post};
use axum::{Json, Router};
use http::StatusCode;
use http::header::CONTENT_TYPE;
use mesoform_api::monitoring::Certificate;
use mesoform_api::routes::RouteId;
use mesoform_endpoints::Feed;
use mesoform_endpoints::access_log::{CANARY_PATH, CanaryQuery, LOG_PATH, LogQuery, Tallies};
use mesoform_http::{HttpServer, require_roles};
use mesoform_identity::{Identity, Role};
use mesoform_settings::HttpSettings;
use std::sync::Arc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

const SUBJECT: &str = "api";

/// Serves until `shutdown`. The previous process may still have the port, so this tries again.
pub(crate) async fn serve(
    settings: HttpSettings,
    identity: Identity,
    state: Arc<State>,
    store: Option<Store>,
    feed: Feed,
    shutdown: CancellationToken,
) {
    let mut is_first_attempt = true;
    while !shutdown.is_cancelled() {
        match HttpServer::bind(&settings, Some(&identity)).await {
            Ok(server) => {
                state.end_problem(SUBJECT);
                feed.api_port.send_replace(Some(server.local_addr().port()));
                server.serve(router(state, store, feed.host), shutdown).await;
                feed.api_port.send_replace(None);
                return;
            }
            Err(_) if is_first_attempt => is_first_attempt = false,
            Err(error) => {
                let cure = "free the port, or select another one with mesoform_balancer_api_port";
                state.set_problem(problem(SUBJECT, format!("it serves no metrics: {error}"), cure));
            }
        }
        sleep(state.limits.tick).await;
    }
}

fn router(state: Arc<State>, store: Option<Store>, host: Arc<str>) -> Router {
    let (has_acme, balancer) = (store.is_some(), host.clone());
    let list_certificates = move |Shared(state): Shared<Arc<State>>| {
        let list = certificates(&state, &balancer, has_acme);
        async { Json(list) }
    };
    let between_balancers = store.map(|store| acme::peer_routes(state.clone(), store));
    let read_log = move |Shared(state): Shared<Arc<State>>, Json(query): Json<LogQuery>| {
        let page = state.access_log.read(&query, &host);
        async { Json(page) }
    };
    let for_schedulers = Router::new()
        .route(LOG_PATH, post(read_log))
        .route(CANARY_PATH, post(tallies))
        .route(RouteId::ListCertificates.info().path, post(list_certificates));
    Router::new()
        .route("/ping", get(|| async { "pong" }))
        .route("/health", get(health))
        .route("/metrics", get(metrics))
        .with_state(state.clone())
        .merge(peer_health::peer_route(state.clone()))
        .merge(require_roles(&[Role::Scheduler], for_schedulers.with_state(state)))
        .merge(between_balancers.unwrap_or_default())
}

/// Omits the issued certificates of names without a route, since those are meant to expire.
fn certificates(state: &State, balancer: &str, has_acme: bool) -> Vec<Certificate> {
    let of_operator =
        state.certificates.expiries_of_operator().into_iter().map(|(name, expiry)| Certificate {
            name,
            balancer: balancer.to_owned(),
            is_acme: false,
            expires_at: Some(expiry.into()),
            error: None,
        });
    let names = if has_acme { acme::hosts(state) } else { Vec::new() };
    let ordered = names.into_iter().map(|name| Certificate {
        balancer: balancer.to_owned(),
        is_acme: true,
        expires_at: state.certificates.issued(&name).map(|it| it.not_after.into()),
        error: acme::order_error(state, &name),
        name,
    });
    of_operator.chain(ordered).collect()
}

async fn health(Shared(state): Shared<Arc<State>>) -> (StatusCode, String) {
    state.check_health().await
}

async fn metrics(Shared(state): Shared<Arc<State>>) -> impl IntoResponse {
    ([(CONTENT_TYPE, mesoform_exposition::CONTENT_TYPE)], prometheus::render(&state))
}

async fn tallies(
    Shared(state): Shared<Arc<State>>,
    Json(query): Json<CanaryQuery>,
) -> Json<Tallies> {
    Json(state.access_log.tallies(&query))
}
