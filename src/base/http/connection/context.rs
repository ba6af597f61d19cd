use super::PendingResponses;
use super::pacing::Pacer;
use crate::Limits;
use crate::guard::{AccessPolicy, MiddlewareState, access_middleware};
use crate::request_body::BodyBudget;
use crate::threads::thread_count;
use crate::wire_protocol::WireProtocol;
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware::from_fn_with_state;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// State that all connections of a server share.
#[derive(Debug, Clone)]
pub(crate) struct ServerContext {
    pub(crate) protocol: WireProtocol,
    pub(crate) policy: Arc<AccessPolicy>,
    /// The routes, wrapped in the access middleware.
    pub(crate) router: Router,
    pub(crate) limits: Arc<Limits>,
    pub(crate) pending_responses: Arc<PendingResponses>,
    pub(crate) pacer: Pacer,
    pub(crate) shutdown: CancellationToken,
}

impl ServerContext {
    pub(crate) fn new(
        protocol: WireProtocol,
        policy: AccessPolicy,
        router: Router,
        limits: Limits,
        shutdown: CancellationToken,
    ) -> Self {
        let (policy, limits) = (Arc::new(policy), Arc::new(limits));
        let body_budget = BodyBudget::new(limits.max_total_body_bytes);
        let pending_responses = PendingResponses::new(limits.max_total_response_bytes);
        let pacer = Pacer::new(thread_count());
        let state = MiddlewareState { policy: policy.clone(), limits: limits.clone(), body_budget };
        let router = router
            // [`RequestBody`](crate::request_body::RequestBody) limits all bodies, also those that
            // no extractor reads.
            .layer(DefaultBodyLimit::disable())
            .layer(from_fn_with_state(state, access_middleware));
        Self { protocol, policy, router, limits, pending_responses, pacer, shutdown }
    }
}
