//! The routes of the gateway, for the public ports of masters and schedulers.

use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::leader_client::LeaderClient;
use crate::proxy::ProxyRequest;
use crate::{agent_relay, health, usage};
use axum::body::to_bytes;
use axum::extract::{Path, RawQuery, Request, State};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, put};
use axum::{Json, Router};
use http::{HeaderValue, StatusCode, header};
use mesoform_api::Route as _;
use mesoform_api::routes::{
    AddJoinedAgents, ForgetJoinedAgent, ListJoinedAgents, ListReservations,
};
use mesoform_api::routes::{ListAgents, ListFrameworks, ListTasks, ShowAgent, ShowTask};
use mesoform_api::routes::{ListUsage, ShowHealth, WatchChanges};
use mesoform_http::Caller;
use mesoform_identity::Role;
use mesoform_ui::StartPage;
use std::sync::Arc;

/// The certificates that give access. The port also accepts that of its own host's agent, which must not reach the
/// scheduler or other agents with this service's certificate.
const ALLOWED_ROLES: [Role; 3] = [Role::Operator, Role::Master, Role::Scheduler];

type Shared = State<Arc<Gateway>>;

impl Gateway {
    /// The routes to merge with a scheduler's API.
    pub fn scheduler_routes(self: &Arc<Self>) -> Router {
        let mut views = Router::new();
        for path in [
            ListAgents::PATH,
            ShowAgent::PATH,
            ListTasks::PATH,
            ShowTask::PATH,
            ListFrameworks::PATH,
            ListReservations::PATH,
            ListJoinedAgents::PATH,
        ] {
            views = views.route(path, get(relay_to_master));
        }
        let views = views
            .route(AddJoinedAgents::PATH, put(relay_to_master).route_layer(from_fn(refuse_tokens)))
            .route(ForgetJoinedAgent::PATH, delete(relay_to_master));
        let routes = self.common_routes().merge(views.with_state(self.clone()));
        self.restrict(routes).merge(mesoform_ui::router(StartPage::Apps))
    }

    /// The routes to merge with a master's API, with a fallback. `views` answers with status 421 unless this master
    /// leads; the request is then relayed to the leader.
    pub fn master_routes(self: &Arc<Self>, views: Router) -> Router {
        let views = views.route_layer(from_fn_with_state(self.clone(), relay_if_misdirected));
        let fallback = Router::new().fallback(relay_to_scheduler).with_state(self.clone());
        let routes = self.restrict(self.common_routes().merge(views));
        routes.merge(mesoform_ui::router(StartPage::Cluster)).merge(fallback)
    }

    /// Refuses the certificates of agents on the routes of `router`, and keeps its responses out of caches.
    pub fn restrict(&self, router: Router) -> Router {
        router.route_layer(from_fn(async |request: Request, next: Next| {
            check_role(&request)?;
            let mut response = next.run(request).await;
            let cache_control = response.headers_mut().entry(header::CACHE_CONTROL);
            cache_control.or_insert(HeaderValue::from_static("no-store"));
            Ok::<_, ApiError>(response)
        }))
    }

    fn common_routes(self: &Arc<Self>) -> Router {
        let mut router = Router::new()
            .route(WatchChanges::PATH, get(show_changes))
            .route(ShowHealth::PATH, get(show_health))
            .route(ListUsage::PATH, get(show_usage));
        for route in agent_relay::ROUTES {
            let path = route.strip_prefix(ShowAgent::PATH).unwrap_or_default();
            let relay = move |gateway, id, query| relay_to_agent(gateway, id, query, path);
            router = router.route(route, get(relay));
        }
        router.with_state(self.clone())
    }
}

/// The HTTP server sets the caller of each request, and has checked passwords.
fn check_role(request: &Request) -> Result<(), ApiError> {
    let checked = match request.extensions().get::<Caller>() {
        Some(caller) => caller.require_role_in(&ALLOWED_ROLES),
        None => Err("the caller is unknown".to_owned()),
    };
    checked.map_err(|cause| ApiError::new(StatusCode::FORBIDDEN, cause))
}

/// A layer for routes that need the admin password or a certificate.
///
/// # Errors
/// The caller has a token.
pub async fn refuse_tokens(request: Request, next: Next) -> Result<Response, ApiError> {
    if matches!(request.extensions().get(), Some(Caller::Token(_))) {
        let message = "this route requires the admin password or the operator's certificate";
        return Err(ApiError::new(StatusCode::FORBIDDEN, message.to_owned()));
    }
    Ok(next.run(request).await)
}

async fn show_changes(State(gateway): Shared) -> Response {
    gateway.changes.subscribe(gateway.shutdown.clone())
}

async fn show_health(State(gateway): Shared) -> Response {
    Json(health::check(&gateway).await).into_response()
}

async fn show_usage(State(gateway): Shared, RawQuery(query): RawQuery) -> Response {
    usage::collect(&gateway, query.as_deref()).await.map(Json).into_response()
}

async fn relay_to_agent(
    State(gateway): Shared,
    Path(id): Path<String>,
    RawQuery(query): RawQuery,
    path: &'static str,
) -> Response {
    agent_relay::relay(&gateway, &id, path, query.as_deref()).await.into_response()
}

async fn relay_to_master(State(gateway): Shared, request: Request) -> Result<Response, ApiError> {
    relay(&gateway.masters, request).await
}

async fn relay_to_scheduler(
    State(gateway): Shared,
    request: Request,
) -> Result<Response, ApiError> {
    // Marathon's clients may double the slashes.
    let mut segments = request.uri().path().split('/').filter(|segment| !segment.is_empty());
    if !matches!(segments.next(), Some("v2" | "mesoform")) {
        return Ok(StatusCode::NOT_FOUND.into_response());
    }
    check_role(&request)?;
    relay(&gateway.schedulers, request).await
}

async fn relay(leaders: &LeaderClient, request: Request) -> Result<Response, ApiError> {
    let (parts, body) = request.into_parts();
    // The HTTP server limits the size, and rejects larger bodies itself.
    let unreadable = |error| ApiError::bad_request(format!("the body could not be read: {error}"));
    let body = to_bytes(body, usize::MAX).await.map_err(unreadable)?;
    let upgrade = parts.extensions.get().cloned();
    let request = ProxyRequest {
        method: parts.method,
        uri: parts.uri,
        headers: parts.headers,
        body,
        upgrade,
    };
    leaders.forward(&request).await
}

async fn relay_if_misdirected(State(gateway): Shared, request: Request, next: Next) -> Response {
    let copy = ProxyRequest {
        method: request.method().clone(),
        uri: request.uri().clone(),
        headers: request.headers().clone(),
        ..ProxyRequest::default()
    };
    let response = next.run(request).await;
    // A service that has forwarded the request looks for the leader itself.
    if response.status() != StatusCode::MISDIRECTED_REQUEST || copy.is_forwarded() {
        return response;
    }
    gateway.masters.forward(&copy).await.into_response()
}
