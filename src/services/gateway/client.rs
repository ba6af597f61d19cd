//! The HTTP clients for other services of the cluster.

use crate::error::ApiError;
use axum::body::{Body, to_bytes};
use http::uri::Authority;
use mesoform_errors::cause;
use reqwest::Url;
use serde::de::DeserializeOwned;
use std::time::Duration;

/// HTTP/1.1 uses one connection per concurrent request. On a shared connection, a slow client would delay all others.
pub const PROTOCOLS: &[&[u8]] = &[b"http/1.1"];
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum size of a response that is parsed, in bytes.
const MAX_JSON_BYTES: usize = 8 << 20;

/// The URL of `target` (path and query) at `address` (`host:port`). It always has the scheme `https`: ports that serve
/// plain HTTP to old clients accept TLS, too.
///
/// # Errors
/// The URL would name another host or path. A URL resolves `..` and turns `\` into `/`, so the other service would
/// serve a path that the checks of this service have not seen.
pub fn url(address: &str, target: &str) -> Result<Url, ApiError> {
    let invalid = || ApiError::bad_gateway(format!("{address:?} is not a valid address"));
    if address.contains('@') || address.parse::<Authority>().is_err() {
        return Err(invalid());
    }
    let path = target.split('?').next().unwrap_or_default().to_ascii_lowercase();
    let is_dots = |segment: &str| matches!(segment.replace("%2e", ".").as_str(), "." | "..");
    if path.contains('\\') || path.split('/').any(is_dots) {
        let message = "the path must not contain a backslash, or the segments `.` and `..`";
        return Err(ApiError::bad_request(message));
    }
    Url::parse(&format!("https://{address}{target}")).map_err(|_| invalid())
}

/// Parses the body of a response. The error is the cause.
pub async fn read_json<T: DeserializeOwned>(body: Body) -> Result<T, String> {
    let bytes = to_bytes(body, MAX_JSON_BYTES).await.map_err(|error| cause(&error))?;
    serde_json::from_slice(&bytes).map_err(|error| format!("unexpected JSON: {error}"))
}

/// Reads JSON from a service within `limit`. The error is the cause.
pub async fn get_json<T: DeserializeOwned>(
    client: &reqwest::Client,
    address: &str,
    target: &str,
    limit: Duration,
) -> Result<T, String> {
    let url = url(address, target).map_err(|error| error.message)?;
    let read = async {
        let response = client.get(url).send().await.map_err(|error| cause(&error))?;
        if !response.status().is_success() {
            return Err(format!("status {}", response.status()));
        }
        read_json(Body::from_stream(response.bytes_stream())).await
    };
    let no_answer = |_| format!("no answer within {} s", limit.as_secs_f64());
    tokio::time::timeout(limit, read).await.map_err(no_answer)?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_name_the_given_host_and_path() {
        for target in ["/v2/apps//a.b/./../x", "/v2/%2E%2e/x", "/v2/.%2e", "/v2\\x"] {
            assert_eq!(url("h1:8080", target).unwrap_err().status, 400, "{target}");
        }
        for address in ["h1:5051/x", "h1?", "h1#", "user@h1:5051", "h1 h2", ""] {
            assert_eq!(url(address, "/health").unwrap_err().status, 502, "{address}");
        }
        let target = "/v2/apps//web.instance-1./app?path=/a/../b";
        let expected = format!("https://[::1]:8080{target}");
        assert_eq!(url("[::1]:8080", target).unwrap().as_str(), expected);
    }
}
