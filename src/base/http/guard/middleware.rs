use super::body::{content_length, discard_body};
use super::malformed::{must_close, reject_malformed};
use super::{AccessPolicy, ConnectionInfo};
use crate::request_body::{BodyBudget, BodyOutcome, BodyOwner, RequestBody, SharedOutcome};
use crate::response::error_response;
use crate::{Caller, ConnectionHandle, Limits};
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::request::Parts;
use http::{HeaderValue, StatusCode, Version, header};
use std::sync::Arc;

/// State of the access middleware.
#[derive(Debug, Clone)]
pub(crate) struct MiddlewareState {
    pub(crate) policy: Arc<AccessPolicy>,
    pub(crate) limits: Arc<Limits>,
    pub(crate) body_budget: Arc<BodyBudget>,
}

/// The middleware of all routes: rejects malformed and unauthorised requests, adds the [`Caller`],
/// and limits the body.
pub(crate) async fn access_middleware(
    State(state): State<MiddlewareState>,
    request: Request,
    next: Next,
) -> Response {
    let (mut parts, body) = request.into_parts();
    super::query_token::move_to_header(&mut parts);
    let version = parts.version;
    let must_close = must_close(&parts) && !state.policy.is_libprocess_message(&parts);
    let mut response = match state.check(&mut parts).await {
        Ok(()) => state.forward(parts, body, next).await,
        Err(reply) => {
            discard_body(&parts, body).await;
            *reply
        }
    };
    if must_close {
        close_after(&mut response, version);
    }
    response
}

impl MiddlewareState {
    /// Adds the [`Caller`] to the request, or returns the response that rejects it.
    async fn check(&self, parts: &mut Parts) -> Result<(), Box<Response>> {
        if let Some(reply) = reject_malformed(parts) {
            return Err(reply.into());
        }
        let connection = parts.extensions.remove::<ConnectionInfo>();
        let (peer, monitor) =
            connection.map_or((None, None), |info| (info.peer, Some(info.monitor)));
        let caller = self.policy.authorize(peer, parts).await?;
        if let (Caller::User(_) | Caller::Token(_), Some(monitor)) = (&caller, monitor) {
            monitor.set_authenticated();
            parts.extensions.insert(ConnectionHandle::of(&monitor));
        }
        if content_length(parts).is_some_and(|bytes| bytes > self.limits.max_body_bytes as u64)
            && !(self.limits.is_streamed)(parts.uri.path())
        {
            return Err(self.too_large().into());
        }
        parts.extensions.insert(caller);
        Ok(())
    }

    async fn forward(&self, parts: Parts, body: Body, next: Next) -> Response {
        let (shared_outcome, version) = (SharedOutcome::default(), parts.version);
        let reservation = self.body_budget.begin_reservation(BodyOwner::of(&parts));
        let body = Body::new(RequestBody::new(
            body,
            &self.limits,
            (!(self.limits.is_streamed)(parts.uri.path())).then(|| reservation.clone()),
            shared_outcome.clone(),
        ));
        let response = next.run(Request::from_parts(parts, body)).await;
        // Release the reservation only now, since the route may keep the body in memory until it
        // responds.
        drop(reservation);
        let mut response = match shared_outcome.outcome() {
            BodyOutcome::Complete => return response,
            BodyOutcome::TooLarge => self.too_large(),
            BodyOutcome::TimedOut => {
                error_response(StatusCode::REQUEST_TIMEOUT, "the request body timed out")
            }
            BodyOutcome::OverBudget => {
                let message = "the server's memory limit for request bodies is reached; try again in a few seconds";
                error_response(StatusCode::SERVICE_UNAVAILABLE, message)
            }
        };
        close_after(&mut response, version);
        response
    }

    fn too_large(&self) -> Response {
        let message =
            format!("the request body is larger than {} bytes", self.limits.max_body_bytes);
        error_response(StatusCode::PAYLOAD_TOO_LARGE, message)
    }
}

/// Closes an HTTP/1 connection after this response. HTTP/2 has no `Connection` header: only the stream of the request
/// ends.
fn close_after(response: &mut Response, version: Version) {
    if version < Version::HTTP_2 {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
}
