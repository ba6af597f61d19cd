//! Serves a request locally, forwards it to the leader, or, while there is no leader, serves it from a local copy of
//! the stored state.

use super::reply::{ErrorResponse, READ_METHODS};
use super::request::ApiRequest;
use super::role::{LeaderHandle, Role, Term};
use super::server::ApiServer;
use super::standby::Standby;
use super::{Proxy, endpoints, info, leader, metrics, own, reply, route, status, topics};
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderName, HeaderValue, Method, StatusCode, header};
use mesoform_gateway::{Destination, Forwarded, Leader, ProxyRequest};
use mesoform_http::Caller;
use mesoform_identity::Role as CertRole;
use serde_json::json;
use std::sync::Arc;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

/// The roles whose certificates give access to the whole API. Masters relay the requests of their clients.
const ALLOWED_ROLES: [CertRole; 3] = [CertRole::Operator, CertRole::Scheduler, CertRole::Master];
const LEADER_HEADER: HeaderName = HeaderName::from_static("x-marathon-leader");

impl ApiServer {
    /// The router for a `mesoform_http::HttpServer`.
    pub fn router(self) -> Router {
        Router::new().fallback(serve).with_state(Arc::new(self))
    }

    /// Handles a request. If no leader responds, reads are served from the local copy of the stored state.
    async fn answer(&self, caller: Option<Caller>, api_request: ApiRequest) -> Response {
        if endpoints::is_for_feed(&api_request) {
            let served = endpoints::serve(self, caller, &api_request).await;
            return served.unwrap_or_else(ErrorResponse::into_response);
        }
        if api_request.uri.path() == mesoform_alerts::RELAY_PATH {
            let relayed = self.relay(caller, &api_request).await;
            return relayed.unwrap_or_else(ErrorResponse::into_response);
        }
        if let Some(response) = self.answer_locally(&api_request).await {
            return response;
        }
        // `HttpServer` sets the caller of each request, and has checked passwords. `caller` is
        // `None` only in tests.
        if let Some(Err(cause)) = caller.map(|caller| caller.require_role_in(&ALLOWED_ROLES)) {
            return ErrorResponse::new(StatusCode::FORBIDDEN, cause).into_response();
        }
        if let Some(term) = Proxy::required_term(&api_request.headers) {
            return self.answer_in_term(term, api_request).await;
        }
        if matches!(self.role(), Role::Leading(_)) || !Standby::can_answer(&api_request) {
            return self.dispatch_to_leader(api_request).await;
        }
        let standby_request = api_request.clone();
        tokio::select! {
            biased;
            response = self.dispatch_to_leader(api_request) => response,
            handle = self.standby.wait_until_leaderless() => respond(self, &handle, standby_request).await,
        }
    }

    /// Never forwarded, so only another scheduler itself can ask for this.
    async fn relay(&self, caller: Option<Caller>, request: &ApiRequest) -> reply::HandlerResult {
        if !matches!(caller, Some(Caller::Peer(peer)) if peer.role == CertRole::Scheduler) {
            let message = "this path requires the certificate of a scheduler";
            return Err(ErrorResponse::new(StatusCode::FORBIDDEN, message));
        }
        self.monitoring()?.relay(self.standby.records.view(), request).await
    }

    /// Makes a forwarded change if this scheduler leads in `term`, and never forwards it again.
    async fn answer_in_term(&self, term: Term, api_request: ApiRequest) -> Response {
        // Other schedulers may learn of an election before its winner has loaded the records.
        let is_decided = |role: &Role| match role {
            Role::Leading(_) => true,
            Role::Standby { leader } => leader.as_ref().is_some_and(|leader| leader.term > term),
            Role::Starting => false,
        };
        let _ = timeout(self.leader_wait, self.role.clone().wait_for(is_decided)).await;
        match self.role() {
            Role::Leading(handle) if handle.term == Some(term) => {
                self.answer_as_leader(&handle, api_request).await
            }
            _ => {
                let message =
                    format!("this scheduler is not the leader of term {term}; nothing was changed");
                ErrorResponse::new(StatusCode::MISDIRECTED_REQUEST, message).into_response()
            }
        }
    }

    /// The leader's response, or an error that says why there is none.
    async fn dispatch_to_leader(&self, api_request: ApiRequest) -> Response {
        let destination = self.locate(&self.role.borrow());
        // The check may take longer than `leader_wait`, so it runs during the wait for a leader.
        let early_check = match destination {
            Destination::Local(handle) => return self.answer_as_leader(&handle, api_request).await,
            Destination::Remote(_) => None,
            Destination::Unknown => {
                Some(AbortOnDropHandle::new(tokio::spawn((self.check_consensus)())))
            }
        };
        let ApiRequest { method, uri, headers, body, upgrade, .. } = api_request.clone();
        let request = ProxyRequest { method, uri, headers, body, upgrade };
        let (own, role, locate) =
            (&self.own_candidate.http, self.role.clone(), |role: &Role| self.locate(role));
        let error = match self
            .proxy
            .forward_to_leader(own, &request, role, locate, self.leader_wait)
            .await
        {
            Forwarded::Answered(response) => return response,
            Forwarded::Local(handle) => return self.answer_as_leader(&handle, api_request).await,
            Forwarded::NoLeader => ErrorResponse::unavailable(
                "no scheduler leads at the moment; try again in a few seconds",
            ),
            Forwarded::Failed(error) => error.into(),
        };
        let consensus = match early_check {
            Some(check) => check.await.unwrap_or(Ok(())),
            None => (self.check_consensus)().await,
        };
        consensus.map_or_else(|cause| self.lost_consensus(&cause), |()| error).into_response()
    }

    fn locate(&self, role: &Role) -> Destination<LeaderHandle> {
        match role {
            Role::Leading(handle) => Destination::Local(handle.clone()),
            // A record that names this scheduler, although it does not lead, is outdated.
            Role::Standby { leader: Some(it) } if it.candidate.http != self.own_candidate.http => {
                Destination::Remote(Leader { address: it.candidate.http.clone(), term: it.term })
            }
            Role::Standby { .. } | Role::Starting => Destination::Unknown,
        }
    }

    /// Handles the requests that every scheduler answers itself.
    async fn answer_locally(&self, api_request: &ApiRequest) -> Option<Response> {
        let response = match api_request.parts()[..] {
            ["ping"] => reply::text("pong".to_owned()),
            ["metrics"] => metrics::show(self),
            ["metrics", "prometheus"] => metrics::show_as_text(self).await,
            ["mesoform", "status"] => status::show(self),
            ["v2", "info"] => info::show(self),
            ["v2", "plugins"] => reply::ok(json!({ "plugins": [] })),
            ["scheduler", "leader"] | ["v1", "scheduler", "leader"] => leader::show(self),
            ["v2", "leader"] if api_request.is_read() => leader::show(self),
            _ => return None,
        };
        if api_request.method == Method::OPTIONS {
            return Some(reply::options(READ_METHODS));
        }
        if !api_request.is_read() {
            return Some(ErrorResponse::method_not_allowed(READ_METHODS).into_response());
        }
        Some(response)
    }

    async fn answer_as_leader(&self, handle: &LeaderHandle, api_request: ApiRequest) -> Response {
        let mut response = if let Some(streams) = &self.streams
            && let Some(result) = streams.serve(handle, &api_request).await
        {
            result.unwrap_or_else(ErrorResponse::into_response)
        } else {
            respond(self, handle, api_request).await
        };
        let url = format!("{}://{}", self.scheme(), self.own_candidate.http);
        if let Ok(url) = HeaderValue::from_str(&url) {
            response.headers_mut().insert(LEADER_HEADER, url);
        }
        response
    }

    /// The error says that nothing was changed, so it is only for requests that had no effect.
    fn lost_consensus(&self, cause: &str) -> ErrorResponse {
        let advice = match self.uses_external_etcd {
            false => {
                "Bring a majority of the quorum's hosts back, or run `mesoform restart quorum`; `mesoform status` shows if they are only slow"
            }
            true => {
                "The quorum is an etcd that mesoform does not run (mesoform_quorum_endpoints): \
                 see `etcdctl endpoint status` and its members' logs"
            }
        };
        ErrorResponse::unavailable(format!(
            "the quorum has lost consensus, so that no scheduler can lead: nothing was changed, \
             running tasks continue. {advice} ({cause})"
        ))
    }
}

async fn respond(api: &ApiServer, handle: &LeaderHandle, mut api_request: ApiRequest) -> Response {
    if !api_request.is_read() {
        api_request.store.clone_from(&api.store);
        api.safeguards.store(handle).await;
    }
    let outcome = match api_request.parts()[..] {
        ["mesoform", "changes", "scheduler"] => topics::serve(handle, &api_request),
        ["mesoform", resource, ..] if resource != "apps" => {
            own::serve(api, handle, api_request).await
        }
        _ => route::route(handle, api_request)
            .await
            .map(|it| super::volumes::with_warnings(handle, it)),
    };
    let mut response = outcome.unwrap_or_else(ErrorResponse::into_response);
    let no_cache = HeaderValue::from_static("no-cache, no-store, must-revalidate");
    response.headers_mut().insert(header::CACHE_CONTROL, no_cache);
    response
}

async fn serve(State(api): State<Arc<ApiServer>>, mut request: Request) -> Response {
    let caller = request.extensions_mut().remove::<Caller>();
    match ApiRequest::of(request).await {
        Ok(api_request) => api.answer(caller, api_request).await,
        Err(error) => error.into_response(),
    }
}
