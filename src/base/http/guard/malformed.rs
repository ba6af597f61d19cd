//! Rejects malformed requests, and those that a reverse proxy may interpret differently (request
//! smuggling).

use crate::response::error_response;
use axum::response::{IntoResponse, Response};
use http::request::Parts;
use http::{HeaderValue, Method, StatusCode, Version, header};

/// The maximum length of path and query, in bytes.
const MAX_TARGET: usize = 16 << 10;
/// The maximum length of the names and values of all headers. hyper may read beyond the limit of its buffer.
const MAX_HEADER_BYTES: usize = 64 << 10;
/// All methods that any route supports.
const METHODS: &str = "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS";

/// The response to a malformed request, or to `OPTIONS *`, which is about the whole server; `None`
/// for other requests.
pub(super) fn reject_malformed(parts: &Parts) -> Option<Response> {
    if parts.method == Method::CONNECT || parts.method == Method::TRACE {
        let message = format!("the method {} is not supported", parts.method);
        return Some(with_allow(error_response(StatusCode::METHOD_NOT_ALLOWED, message)));
    }
    if parts.version == Version::HTTP_11 && parts.headers.get_all(header::HOST).iter().count() != 1
    {
        let message = "a request must have exactly one Host header";
        return Some(error_response(StatusCode::BAD_REQUEST, message));
    }
    let target = parts.uri.path_and_query().map_or("", |target| target.as_str());
    if target.len() > MAX_TARGET {
        let message = format!("path and query are longer than {MAX_TARGET} bytes");
        return Some(error_response(StatusCode::URI_TOO_LONG, message));
    }
    let sizes = parts.headers.iter().map(|(name, value)| name.as_str().len() + value.len());
    if sizes.sum::<usize>() > MAX_HEADER_BYTES {
        let message = format!("the headers are longer than {MAX_HEADER_BYTES} bytes");
        return Some(error_response(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, message));
    }
    match target.chars().next() {
        Some('/') => None,
        Some('*') if parts.method == Method::OPTIONS => {
            Some(with_allow(StatusCode::NO_CONTENT.into_response()))
        }
        _ => Some(error_response(StatusCode::BAD_REQUEST, "the path must begin with a slash")),
    }
}

fn with_allow(mut response: Response) -> Response {
    response.headers_mut().insert(header::ALLOW, HeaderValue::from_static(METHODS));
    response
}

/// Whether the connection must be closed after this request. With `Transfer-Encoding`, the request
/// may also have had a `Content-Length`, which hyper has removed. A reverse proxy may have used the
/// `Content-Length`, and may take the rest of the body for another request (RFC 9112, 6.1).
pub(super) fn must_close(parts: &Parts) -> bool {
    parts.version < Version::HTTP_2 && parts.headers.contains_key(header::TRANSFER_ENCODING)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Request;

    fn status(request: http::request::Builder) -> Option<StatusCode> {
        let (parts, ()) = request.body(()).unwrap().into_parts();
        reject_malformed(&parts).map(|response| response.status())
    }

    #[test]
    fn valid_requests_pass() {
        let get = |path: &str| Request::get(path).header("host", "h");
        assert_eq!(status(get("/v2/apps//x?force=true")), None);
        assert_eq!(status(get("http://h:8080/v2/apps")), None);
        assert_eq!(status(get("/%ff/%2F/%00")), None);
        assert_eq!(status(Request::get("/").version(Version::HTTP_10)), None);
        assert_eq!(status(Request::get("https://h/").version(Version::HTTP_2)), None);
    }

    #[test]
    fn malformed_requests_are_refused() {
        let with = |method: &str, path: &str| {
            status(Request::builder().method(method).uri(path).header("host", "h"))
        };
        assert_eq!(status(Request::get("/")), Some(StatusCode::BAD_REQUEST));
        let two = Request::get("/").header("host", "a").header("host", "a");
        assert_eq!(status(two), Some(StatusCode::BAD_REQUEST));
        assert_eq!(with("CONNECT", "h:80"), Some(StatusCode::METHOD_NOT_ALLOWED));
        assert_eq!(with("TRACE", "/"), Some(StatusCode::METHOD_NOT_ALLOWED));
        assert_eq!(with("OPTIONS", "*"), Some(StatusCode::NO_CONTENT));
        assert_eq!(with("GET", "*"), Some(StatusCode::BAD_REQUEST));
        let long = format!("/{}", "a".repeat(MAX_TARGET));
        assert_eq!(with("GET", &long), Some(StatusCode::URI_TOO_LONG));
    }
}
