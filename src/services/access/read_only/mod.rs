//! What a read-only token sees: the routes in `routes`, and of their responses the fields in
//! `fields`. A new route or a new field of apps stays hidden until it is added there. The routes
//! below `/mesoform/` have their permission in `mesoform_api::routes`.

mod events;
mod fields;
mod routes;

pub use fields::hide_secrets;

use crate::refusal::refuse;
use axum::body::{Body, to_bytes};
use axum::extract::{Query, Request};
use axum::middleware::Next;
use axum::response::Response;
use http::{Method, StatusCode, header};
use mesoform_http::error_response;
use routes::Visibility;

/// Maximum size of a response or an event that is filtered, in bytes.
const MAX_BYTES: usize = 256 << 20;

/// Mesos' operator API, which also reads with POST. Its handlers limit read-only tokens by the type of the call.
pub const OPERATOR_PATHS: [&str; 5] =
    ["/api/v1", "/api/v1/", "/api/v1/operator", "/master/api/v1", "/slave(1)/api/v1"];

pub(crate) async fn serve(token: &str, mut request: Request, next: Next) -> Response {
    let may_not = |what: &str| {
        format!("the token `{token}` is read-only and may not {what}; use a token with full access")
    };
    if OPERATOR_PATHS.contains(&request.uri().path()) {
        return next.run(request).await;
    }
    if !request.method().is_safe() {
        return refuse(request, &may_not("change anything or run commands")).await;
    }
    let query = Query::<Vec<(String, String)>>::try_from_uri(request.uri());
    let query = query.map(|query| query.0).unwrap_or_default();
    if let Some((name, _)) = query.iter().find(|it| fields::is_secret_filter(&it.0, &it.1)) {
        return refuse(request, &may_not(&format!("filter by `{name}`"))).await;
    }
    match routes::visibility(request.uri().path()) {
        None => refuse(request, &may_not("read this path")).await,
        Some(Visibility::Whole) => next.run(request).await,
        Some(Visibility::Filtered) => {
            request.headers_mut().remove(header::ACCEPT_ENCODING);
            // The answer to HEAD would have the length of the hidden values. The HTTP server removes the body.
            if request.method() == Method::HEAD {
                *request.method_mut() = Method::GET;
            }
            let response = next.run(request).await;
            filter(response).await.unwrap_or_else(|| {
                error_response(StatusCode::FORBIDDEN, may_not("read this response"))
            })
        }
    }
}

/// `None` if the format of the body is unknown.
async fn filter(response: Response) -> Option<Response> {
    let (mut parts, body) = response.into_parts();
    let content_type = parts.headers.get(header::CONTENT_TYPE).map(|value| value.as_bytes());
    let has_type = |name: &str| content_type.is_some_and(|t| t.starts_with(name.as_bytes()));
    let body = if has_type("text/event-stream") {
        events::filter(body)
    } else if has_type("text/plain") {
        // Messages of masters, and the addresses of tasks.
        body
    } else {
        let bytes = match to_bytes(body, MAX_BYTES).await {
            Ok(bytes) if bytes.is_empty() => {
                return Some(Response::from_parts(parts, Body::empty()));
            }
            Ok(bytes) => bytes,
            Err(error) => {
                let message = format!("the response is incomplete ({error}); try again");
                return Some(error_response(StatusCode::BAD_GATEWAY, message));
            }
        };
        tokio::task::spawn_blocking(move || fields::filter(&bytes)).await.ok()??.into()
    };
    parts.headers.remove(header::CONTENT_LENGTH);
    Some(Response::from_parts(parts, body))
}
