//! The balancer's own port: metrics, and the exchange between balancers for ACME.

mod prometheus;

use crate::acme::{self, Store};
use crate::state::State;
use axum::Router;
use axum::routing::get;
use http::header::CONTENT_TYPE;
use mesoform_http::HttpServer;
use mesoform_identity::Identity;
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
    shutdown: CancellationToken,
) {
    let mut is_first_attempt = true;
    while !shutdown.is_cancelled() {
        match HttpServer::bind(&settings, Some(&identity)).await {
            Ok(server) => {
                state.set_warning(SUBJECT, None);
                return server.serve(router(state, store), shutdown).await;
            }
            Err(_) if is_first_attempt => is_first_attempt = false,
            Err(error) => {
                state.set_warning(SUBJECT, Some(format!("it serves no metrics: {error}")))
            }
        }
        sleep(state.limits.tick).await;
    }
}

fn router(state: Arc<State>, store: Option<Store>) -> Router {
    let between_balancers = store.map(|store| acme::peer_routes(state.clone(), store));
    let metrics = move || {
        let text = prometheus::render(&state);
        async { ([(CONTENT_TYPE, mesoform_exposition::CONTENT_TYPE)], text) }
    };
    Router::new()
        .route("/ping", get(|| async { "pong" }))
        .route("/metrics", get(metrics))
        .merge(between_balancers.unwrap_or_default())
}
