//! Serves a request locally, forwards it to the leader, or, while there is no leader, serves it from a local copy of
//! the stored state.

use super::reply::{ErrorResponse, READ_METHODS};
use super::request::ApiRequest;
use super::role::{ElectedLeader, LeaderHandle, Role, Term};
use super::server::ApiServer;
use super::standby::Standby;
use super::{Proxy, addresses, deploy, endpoints, info, leader, metrics, reply, route, status};
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderName, HeaderValue, Method, StatusCode, header};
use mesoform_http::Caller;
use mesoform_identity::Role as CertRole;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// The roles whose certificates give access to the whole API. Masters relay the requests of their clients.
const ALLOWED_ROLES: [CertRole; 3] = [CertRole::Operator, CertRole::Scheduler, CertRole::Master];
const LEADER_HEADER: HeaderName = HeaderName::from_static("x-marathon-leader");

/// How long a deposed leader may take to finish its responses.
const DEPOSED_GRACE_PERIOD: Duration = Duration::from_secs(1);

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
        if let Some(response) = self.answer_locally(&api_request) {
            return response;
        }
        // `HttpServer` sets the caller of each request, and has checked passwords. `caller` is
        // `None` only in tests.
        if let Some(Err(cause)) = caller.map(|caller| caller.require_role_in(&ALLOWED_ROLES)) {
            return ErrorResponse::new(StatusCode::FORBIDDEN, cause).into_response();
        }
        if let Some(term) = Proxy::required_term(&api_request) {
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
            _ => Proxy::wrong_term(term),
        }
    }

    /// The leader's response, or an error that says why there is none.
    async fn dispatch_to_leader(&self, api_request: ApiRequest) -> Response {
        let deadline = Instant::now() + self.leader_wait;
        loop {
            match self.wait_for_leader().await {
                Ok(Role::Leading(handle)) => {
                    return self.answer_as_leader(&handle, api_request).await;
                }
                Ok(Role::Standby { leader: Some(leader) }) => {
                    // If the leader's host crashes, the TCP connection is not closed, so also watch
                    // the election.
                    let forwarded = tokio::select! {
                        forwarded = self.proxy.forward(&self.own_candidate, &leader, &api_request) => forwarded,
                        () = self.wait_for_end_of_grace_period(&leader) => match api_request.is_read() {
                            true => continue,
                            false => Ok(self.proxy.unknown_outcome(&leader)),
                        },
                    };
                    let error = match forwarded {
                        Ok(response) => return response,
                        Err(error) => error,
                    };
                    // The request had no effect, so it can be sent again to the next leader.
                    let deposed = timeout_at(deadline, self.wait_until_deposed(&leader)).await;
                    if deposed.is_err() {
                        return self.explain_missing_leader(error).await.into_response();
                    }
                }
                // `wait_for_leader` never returns these roles.
                Ok(Role::Standby { .. } | Role::Starting) => {}
                Err(error) => return error.into_response(),
            }
        }
    }

    /// Waits until `leader` has lost the leadership and had time to finish its responses.
    async fn wait_for_end_of_grace_period(&self, leader: &ElectedLeader) {
        self.wait_until_deposed(leader).await;
        tokio::time::sleep(DEPOSED_GRACE_PERIOD).await;
    }

    /// Waits until `leader` has lost the leadership.
    async fn wait_until_deposed(&self, leader: &ElectedLeader) {
        let is_deposed = |role: &Role| match role {
            Role::Standby { leader: current } => current.as_ref() != Some(leader),
            Role::Leading(_) | Role::Starting => true,
        };
        if self.role.clone().wait_for(is_deposed).await.is_err() {
            std::future::pending().await
        }
    }

    /// Handles the requests that every scheduler answers itself.
    fn answer_locally(&self, api_request: &ApiRequest) -> Option<Response> {
        let response = match api_request.parts()[..] {
            ["ping"] => reply::text("pong".to_owned()),
            ["metrics"] => metrics::show(self),
            ["metrics", "prometheus"] => metrics::show_as_text(self),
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

    /// Returns the role once the leader is known.
    ///
    /// # Errors
    /// No leader is known after `leader_wait`. The response names the cause.
    async fn wait_for_leader(&self) -> Result<Role, ErrorResponse> {
        let own_candidate = &self.own_candidate.http;
        let is_leader_known = |role: &Role| match role {
            Role::Leading(_) => true,
            Role::Standby { leader } => {
                leader.as_ref().is_some_and(|leader| leader.candidate.http != *own_candidate)
            }
            Role::Starting => false,
        };
        let mut role = self.role.clone();
        // The consensus check may take longer than `leader_wait`, so run it concurrently with the wait.
        let no_leader = async {
            let message = "no scheduler leads at the moment; try again in a few seconds";
            let error = self.explain_missing_leader(ErrorResponse::unavailable(message));
            tokio::join!(error, tokio::time::sleep(self.leader_wait)).0
        };
        tokio::select! {
            biased;
            Ok(role) = role.wait_for(is_leader_known) => Ok(role.clone()),
            error = no_leader => Err(error),
        }
    }

    /// Returns a more specific error if the quorum (the key-value store) has lost consensus, and
    /// `error` otherwise. The specific error says that nothing was changed, so call this only for
    /// requests that had no effect.
    async fn explain_missing_leader(&self, error: ErrorResponse) -> ErrorResponse {
        let Err(cause) = (self.check_consensus)().await else { return error };
        let advice = match self.uses_external_etcd {
            false => {
                "Bring a majority of the quorum's hosts back, or run `mesoform restart quorum`"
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

async fn respond(api: &ApiServer, handle: &LeaderHandle, api_request: ApiRequest) -> Response {
    let outcome = match api_request.parts()[..] {
        ["mesoform", "addresses", ref app @ ..] => {
            addresses::serve(handle, &api.feed.settings, &api_request, app).await
        }
        ["mesoform", "deploy"] => {
            deploy::serve(handle, &api.free_resources, &api.feed.settings, api_request).await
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
