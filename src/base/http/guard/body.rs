use axum::body::Body;
use http::header;
use http::request::Parts;
use http_body_util::{BodyExt, Limited};
use std::time::Duration;

/// Limits for reading the body of a rejected request: bytes and time.
const MAX_DISCARDED: usize = 16 << 20;
const DISCARD_TIMEOUT: Duration = Duration::from_secs(1);

/// The value of the `Content-Length` header.
pub(super) fn content_length(parts: &Parts) -> Option<u64> {
    parts.headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Reads and discards the body of a rejected request, within limits. Otherwise the connection would
/// be reset, and many clients would report the reset instead of the response.
pub(super) async fn discard_body(parts: &Parts, body: Body) {
    // A client that sent `Expect: 100-continue` has not sent its body yet.
    if parts.headers.contains_key(header::EXPECT) {
        return;
    }
    let limited_body = Limited::new(body, MAX_DISCARDED);
    // If the body exceeds one of the limits, the connection is reset.
    drop(tokio::time::timeout(DISCARD_TIMEOUT, drain(limited_body)).await);
}

async fn drain(mut body: Limited<Body>) {
    while let Some(Ok(_)) = body.frame().await {}
}
