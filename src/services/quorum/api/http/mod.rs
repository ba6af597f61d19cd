//! The HTTP endpoints that etcd serves on its client port in addition to gRPC, for load balancers
//! and monitoring.

mod health;
mod metrics;

use super::{API_VERSION, Api};
use crate::etcd_errors::reword_decode_error;
use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use serde_json::json;
use tonic::{Code, Status};

impl Api {
    /// Adds the HTTP endpoints to the gRPC routes.
    pub(super) fn with_http_endpoints(&self, grpc: Router) -> Router {
        let paths = Router::new()
            .route("/health", get(health::health))
            .route("/metrics", get(metrics::metrics))
            .route("/version", get(version))
            .with_state(self.clone());
        grpc.layer(from_fn(refuse_cross_origin_and_reword_errors))
            .merge(paths)
            .fallback(unknown_path)
    }
}

async fn version() -> Response {
    Json(json!({"etcdserver": API_VERSION, "etcdcluster": API_VERSION})).into_response()
}

/// Refuses cross-origin requests of browsers, and replaces tonic's own errors by etcd's.
async fn refuse_cross_origin_and_reword_errors(request: Request, next: Next) -> Response {
    // A browser may have the operator's certificate, and tonic does not check the request's content
    // type, so any web page could otherwise make gRPC calls as the operator.
    let (method, uri, headers) = (request.method(), request.uri(), request.headers());
    if let Some(refusal) = mesoform_http::refuse_cross_origin(method, uri, headers) {
        return refusal;
    }
    let path = request.uri().path().to_owned();
    let response = next.run(request).await;
    match Status::from_header_map(response.headers()) {
        Some(status) if status.code() != Code::Ok => {
            describe_unknown_method(&path, reword_decode_error(status))
                .into_http::<Body>()
                .into_response()
        }
        _ => response,
    }
}

/// Adds the name of an unknown method to tonic's error, which has no message.
fn describe_unknown_method(path: &str, status: Status) -> Status {
    let is_unnamed = status.code() == Code::Unimplemented && status.message().is_empty();
    match path.trim_start_matches('/').split_once('/') {
        Some((service, method)) if is_unnamed => {
            Status::unimplemented(format!("unknown method {method} for service {service}"))
        }
        _ => status,
    }
}

/// Answers requests for unknown paths. The response to a gRPC call has the HTTP status 200, and the error in
/// its headers.
async fn unknown_path(request: Request) -> Response {
    let content_type = request.headers().get("content-type");
    if !content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc")) {
        return (StatusCode::NOT_FOUND, "404 page not found\n").into_response();
    }
    let path = request.uri().path();
    if path == "/etcdserverpb.Auth/Authenticate" {
        // After this error an etcd client that has a password continues without authentication.
        let message = "etcdserver: authentication is not enabled";
        return Status::failed_precondition(message).into_http::<Body>().into_response();
    }
    let status = match path.trim_start_matches('/').split_once('/') {
        Some((service, _)) => Status::unimplemented(format!("unknown service {service}")),
        // The status code that grpc-go returns in etcd 3.5.0.
        None => Status::resource_exhausted(format!("malformed method name: \"{path}\"")),
    };
    status.into_http::<Body>().into_response()
}
