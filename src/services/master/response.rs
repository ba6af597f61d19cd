use crate::leader_lookup::{ApiPort, Route};
use axum::response::{IntoResponse, Response};
use http::{StatusCode, Uri, header};

/// The result of a part of a request handler. The error is the response.
pub type HandlerResult<T> = Result<T, Box<Response>>;

/// A plain text response, as in Mesos.
pub fn text(status: StatusCode, message: impl Into<String>) -> Response {
    let message: String = message.into();
    if message.is_empty() {
        return status.into_response();
    }
    (status, [(header::CONTENT_TYPE, "text/plain; charset=utf-8")], message).into_response()
}

/// Status 307 with the leading master's URL.
pub fn redirect(location: &str) -> Response {
    (StatusCode::TEMPORARY_REDIRECT, [(header::LOCATION, location)]).into_response()
}

/// The response of a master that does not lead: a redirect to the same path at the leader.
pub fn redirect_to_leader(route: &Route, port: ApiPort, uri: &Uri) -> Response {
    match route {
        Route::Remote(leader) => {
            let path = uri.path_and_query().map_or("", |path| path.as_str());
            redirect(&format!("{}{path}", port.base_url(&leader.candidate)))
        }
        _ => text(StatusCode::SERVICE_UNAVAILABLE, "No leader elected"),
    }
}
