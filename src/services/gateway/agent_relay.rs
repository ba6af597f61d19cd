//! Relays reads to agents. Tasks write the files, and may even have taken over their agent. So no response of an agent
//! may run as a page of this origin, redirect the browser, or set a cookie.

use crate::client;
use crate::error::ApiError;
use crate::gateway::Gateway;
use axum::body::Body;
use axum::response::Response;
use http::header::{
    CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_SECURITY_POLICY, CONTENT_TYPE,
    WARNING, X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderMap, HeaderValue, StatusCode};
use mesoform_api::Route as _;
use mesoform_api::routes::{BrowseFiles, DownloadFile, ReadFile, ShowEngine, ShowStatistics};
use mesoform_errors::cause;

pub const STATISTICS: &str = "/monitor/statistics";
const DOWNLOAD: &str = "/files/download";
/// The only routes that are relayed. Each ends with the agent's path.
pub const ROUTES: [&str; 5] =
    [ShowEngine::PATH, BrowseFiles::PATH, ReadFile::PATH, DownloadFile::PATH, ShowStatistics::PATH];

/// Sends `GET path?query` to the agent `id`, without any header of the client.
pub async fn relay(
    gateway: &Gateway,
    id: &str,
    path: &str,
    query: Option<&str>,
) -> Result<Response, ApiError> {
    let agent = gateway.agents().find(id).await?;
    let failed =
        |problem: String| ApiError::bad_gateway(format!("the agent on {} {problem}", agent.host));
    let Some(address) = &agent.address else {
        return Err(failed("is not connected to the master".to_owned()));
    };
    let url = client::url(address, &format!("{path}?{}", query.unwrap_or_default()))?;
    let sent = gateway.agent_client.get(url).send().await;
    let upstream = sent.map_err(|error| failed(format!("cannot be reached: {}", cause(&error))))?;
    let status = upstream.status();
    // With status 401, a browser would discard its password for this origin.
    if status.is_informational() || status.is_redirection() || status == StatusCode::UNAUTHORIZED {
        return Err(failed(format!("has answered with status {status}")));
    }
    let headers = safe_headers(upstream.headers(), path == DOWNLOAD && status.is_success());
    let mut response = Response::new(Body::from_stream(upstream.bytes_stream()));
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    Ok(response)
}

fn safe_headers(upstream: &HeaderMap, is_file: bool) -> HeaderMap {
    let content_type = match upstream.get(CONTENT_TYPE) {
        _ if is_file => "application/octet-stream",
        Some(json) if json == "application/json" => "application/json",
        _ => "text/plain; charset=utf-8",
    };
    let mut headers = HeaderMap::new();
    for (name, value) in [
        (CONTENT_TYPE, content_type),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (CONTENT_SECURITY_POLICY, "default-src 'none'; sandbox"),
        (CACHE_CONTROL, "no-store"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    for name in [CONTENT_LENGTH, WARNING] {
        if let Some(value) = upstream.get(&name) {
            headers.insert(name, value.clone());
        }
    }
    if is_file {
        let named = upstream.get(CONTENT_DISPOSITION);
        let named = named.filter(|value| value.as_bytes().starts_with(b"attachment;")).cloned();
        headers
            .insert(CONTENT_DISPOSITION, named.unwrap_or(HeaderValue::from_static("attachment")));
    }
    headers
}
