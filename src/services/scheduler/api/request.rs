use super::reply::ErrorResponse;
use crate::core::{Consent, RequestSource};
use crate::model::{AppDefinition, AppId, Timestamp};
use axum::extract::{ConnectInfo, Query, Request};
use bytes::Bytes;
use http::{HeaderMap, Method, StatusCode, Uri};
use hyper::upgrade::OnUpgrade;
use mesoform_http::AcceptHeader;
use percent_encoding::percent_decode_str;
use serde_json::Value;
use std::net::{IpAddr, SocketAddr};

/// A request with its parsed path and query.
#[derive(Debug, Clone)]
pub struct ApiRequest {
    pub method: Method,
    pub uri: Uri,
    pub headers: HeaderMap,
    /// The segments of the path, without empty ones from doubled or trailing slashes.
    pub path: Vec<String>,
    query: Vec<(String, String)>,
    pub body: Bytes,
    /// The address of the client, or of the scheduler that has forwarded the request. `None` only
    /// in tests.
    pub remote: Option<IpAddr>,
    /// Set if the client asks to switch to another protocol.
    pub upgrade: Option<OnUpgrade>,
    /// For the checks of a change. The leader sets it.
    pub store: Option<std::sync::Arc<mesoform_content::Store>>,
}

impl ApiRequest {
    /// Reads the whole body.
    pub async fn of(request: Request) -> Result<Self, ErrorResponse> {
        let (parts, body) = request.into_parts();
        // The HTTP server limits the size, and rejects larger bodies itself.
        let body = axum::body::to_bytes(body, usize::MAX).await.map_err(|error| {
            let message = format!("the body could not be read: {error}");
            ErrorResponse::new(StatusCode::BAD_REQUEST, message)
        })?;
        let decoded = percent_decode_str(parts.uri.path()).decode_utf8_lossy().into_owned();
        let path = decoded.split('/').filter(|p| !p.is_empty()).map(str::to_owned).collect();
        let query = Query::<Vec<(String, String)>>::try_from_uri(&parts.uri);
        let remote = parts.extensions.get::<ConnectInfo<SocketAddr>>();
        Ok(Self {
            method: parts.method,
            uri: parts.uri,
            headers: parts.headers,
            path,
            query: query.map(|q| q.0).unwrap_or_default(),
            body,
            remote: remote.map(|ConnectInfo(address)| address.ip()),
            upgrade: parts.extensions.get().cloned(),
            store: None,
        })
    }

    pub fn source(&self) -> RequestSource {
        let author = self
            .headers
            .get(mesoform_access::AUTHOR)
            .map(|name| String::from_utf8_lossy(name.as_bytes()).into_owned());
        let consent = Consent {
            is_own_route: self.path.first().is_some_and(|first| first == "mesoform"),
            wants_refusal: self.param("risks") == Some("refuse"),
            allowed: self.params("allow").map(str::to_owned).collect(),
        };
        RequestSource { client: self.remote, path: self.uri.path().to_owned(), author, consent }
    }

    pub fn time(&self, name: &str) -> Result<Option<Timestamp>, ErrorResponse> {
        self.param(name).map(str::parse).transpose().map_err(|_| {
            let message = format!("{name}: must be a time such as 2026-03-01T14:30:00Z");
            ErrorResponse::new(StatusCode::BAD_REQUEST, message)
        })
    }

    /// The segments of the path, for pattern matching.
    pub fn parts(&self) -> Vec<&str> {
        self.path.iter().map(String::as_str).collect()
    }

    /// Whether the route includes `definition`. Marathon's routes for apps leave out pods, but
    /// `/mesoform/apps` does not.
    pub fn includes(&self, definition: &AppDefinition) -> bool {
        definition.is_app() || self.path.first().is_some_and(|first| first == "mesoform")
    }

    pub fn is_read(&self) -> bool {
        matches!(self.method, Method::GET | Method::HEAD)
    }

    /// The first value of the query parameter `name`.
    pub fn param(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// All values of the query parameter `name`.
    pub fn params<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.query.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// Whether a query parameter is `true` in any case (Python clients send `True`), or has no
    /// value. Returns `default` if the parameter is missing.
    pub fn flag_or(&self, name: &str, default: bool) -> bool {
        let is_true = |value: &str| value.is_empty() || value.eq_ignore_ascii_case("true");
        self.param(name).map_or(default, is_true)
    }

    /// Whether the client prefers plain text to JSON.
    pub fn wants_text(&self) -> bool {
        AcceptHeader::of(&self.headers).prefers("text/plain", "application/json")
    }

    /// Parses the body as JSON.
    pub fn json(&self) -> Result<Value, ErrorResponse> {
        serde_json::from_slice(&self.body).map_err(|e| ErrorResponse::bad_json(&e))
    }
}

/// Parses path segments as an app id.
pub fn app_id(parts: &[&str]) -> Result<AppId, ErrorResponse> {
    // No app can have an invalid id, so the response is the one for an unknown app.
    let path = parts.join("/");
    AppId::parse(&path)
        .map_err(|_| ErrorResponse::not_found(format!("App '/{path}' does not exist")))
}
