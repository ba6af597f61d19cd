//! Answers the requests on the web UI's origin.

use super::links::{InstancePort, Links};
use super::{guard, random_secret};
use crate::commands::api::{ApiClient, Stream};
use axum::Json;
use axum::body::Body;
use axum::extract::Query;
use axum::http::uri::Authority;
use axum::http::{HeaderName, HeaderValue, Request, StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Redirect, Response};
use mesoform_http::error_response;
use mesoform_streams::upgrade::TCP_PROTOCOL;
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The browser's headers that reach the cluster. Its cookies belong to other servers on this machine.
const REQUEST_HEADERS: [HeaderName; 6] = [
    header::ACCEPT,
    header::ACCEPT_ENCODING,
    header::CONTENT_TYPE,
    header::IF_NONE_MATCH,
    header::RANGE,
    header::USER_AGENT,
];
/// The cluster's headers that do not reach the browser.
const DROPPED_HEADERS: [HeaderName; 4] =
    [header::CONNECTION, header::TRANSFER_ENCODING, header::SET_COOKIE, header::WWW_AUTHENTICATE];
/// For responses without these headers. A file from a sandbox must not run scripts in the UI's origin.
const DEFAULT_HEADERS: [(HeaderName, &str); 3] = [
    (header::CONTENT_SECURITY_POLICY, "default-src 'none'; frame-ancestors 'none'"),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "same-origin"),
];

pub struct Proxy {
    client: ApiClient,
    /// The secret start of all paths, with its leading slash.
    prefix: String,
    /// A path that redirects to the UI once. It is for the browser's command line, which all users see.
    ticket: String,
    is_ticket_used: AtomicBool,
    links: Mutex<Links>,
}

impl Proxy {
    pub fn new(client: ApiClient) -> Self {
        Self {
            client,
            prefix: format!("/{}", random_secret()),
            ticket: format!("/open/{}", random_secret()),
            is_ticket_used: AtomicBool::new(false),
            links: Mutex::default(),
        }
    }

    pub fn start_path(&self) -> String {
        format!("{}/ui/", self.prefix)
    }

    pub fn ticket_path(&self) -> &str {
        &self.ticket
    }

    /// Connects to an instance, if the request with this head is for a link. The instance gets only
    /// what the browser sends.
    pub async fn connect_link(&self, head: &[u8]) -> Option<anyhow::Result<Stream>> {
        let target = self.links().target_of(head)?;
        Some(self.client.upgrade(&target.connect_path(), TCP_PROTOCOL).await)
    }

    pub async fn answer(&self, request: Request<Body>) -> Response {
        let mut response = self.route(request).await;
        for (name, value) in DEFAULT_HEADERS {
            response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
        }
        response
    }

    async fn route(&self, request: Request<Body>) -> Response {
        let host = match guard::check(request.headers()) {
            Ok(host) => host,
            Err(message) => return error_response(StatusCode::FORBIDDEN, message),
        };
        let target = request.uri().path_and_query().map_or("", |target| target.as_str());
        if target == self.ticket && !self.is_ticket_used.swap(true, Ordering::Relaxed) {
            return Redirect::to(&self.start_path()).into_response();
        }
        let rest = target.strip_prefix(&self.prefix).filter(|rest| rest.starts_with('/'));
        let Some(uri) = rest.and_then(|rest| rest.parse::<Uri>().ok()) else {
            let message =
                "use the whole address that `mesoform ui` has printed; it changes with each start";
            return error_response(StatusCode::FORBIDDEN, message);
        };
        match uri.path() {
            "/mesoform/proxy" => Json(json!({ "links": true })).into_response(),
            "/mesoform/proxy/open" => self.open_link(&uri, &host),
            _ => self.forward(uri, request).await,
        }
    }

    fn open_link(&self, uri: &Uri, own_host: &Authority) -> Response {
        let Ok(Query(target)) = Query::<InstancePort>::try_from_uri(uri) else {
            return error_response(StatusCode::BAD_REQUEST, "a link needs `task` and `port`");
        };
        let (host, port) = (self.links().host_for(target), own_host.port_u16().unwrap_or(80));
        Redirect::to(&format!("http://{host}:{port}/")).into_response()
    }

    async fn forward(&self, uri: Uri, request: Request<Body>) -> Response {
        let (parts, body) = request.into_parts();
        let mut request = Request::new(body);
        (*request.method_mut(), *request.uri_mut()) = (parts.method, uri);
        for (name, value) in parts.headers.iter().filter(|(name, _)| REQUEST_HEADERS.contains(name))
        {
            request.headers_mut().append(name, value.clone());
        }
        match self.client.send(request).await {
            Ok(mut response) => {
                for name in DROPPED_HEADERS {
                    response.headers_mut().remove(name);
                }
                response
            }
            Err(error) => error_response(StatusCode::BAD_GATEWAY, format!("{error:#}")),
        }
    }

    fn links(&self) -> MutexGuard<'_, Links> {
        self.links.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
