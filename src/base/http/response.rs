use axum::response::{IntoResponse, Response};
use http::{HeaderValue, StatusCode, header};

/// An error response with the body `{"message": "…"}`.
pub fn error_response(status: StatusCode, message: impl AsRef<str>) -> Response {
    (status, axum::Json(serde_json::json!({ "message": message.as_ref() }))).into_response()
}

/// A response with status 401 that asks for Basic credentials.
pub(crate) fn unauthorized(message: &str) -> Response {
    let mut reply = error_response(StatusCode::UNAUTHORIZED, message);
    let challenge = HeaderValue::from_static("Basic realm=\"mesoform\"");
    reply.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
    reply
}
