//! Routes a request, and applies the options of its app.

use super::client::OpenRequest;
use super::forward::forward;
use super::headers::{self, Exchange, Sender};
use super::refusal::{Refusal, text_response};
use super::request_body::RequestBody;
use super::response_body::{LoggedBody, ResponseBody};
use super::sticky::Session;
use super::{Client, PortKind, login, redirect, rewrite, tunnel};
use crate::routing::{Backend, Miss, Route};
use http::header::{CONNECTION, HOST, STRICT_TRANSPORT_SECURITY};
use http::request::Parts;
use http::{HeaderValue, Method, Request, Response, StatusCode, Version};
use hyper::body::Incoming;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const CHALLENGE_PATH: &str = "/.well-known/acme-challenge/";
const HEALTH_PATH: &str = "/.well-known/mesoform-health";
/// Half a year, as in marathon-lb.
const HSTS: &str = "max-age=15768000";
const HIDDEN: &str = "The app is private, or this port of it is not exposed.";

/// Notes the request and its body at once, since `client_stream` depends on that. The steps borrow
/// the request, since each `async fn` would keep a copy, and large futures miss the CPU's cache.
pub(super) fn respond(
    client: &Arc<Client>,
    request: Request<Incoming>,
) -> impl Future<Output = Result<Response<LoggedBody>, Infallible>> + use<> {
    let (mut head, body) = request.into_parts();
    client.uses_http2.store(head.version == Version::HTTP_2, Relaxed);
    let (body, request) = (RequestBody::new(body, &head, client), Box::new(client.open_request()));
    async move { Ok(respond_and_record(request, &mut head, body).await) }
}

async fn respond_and_record(
    mut request: Box<OpenRequest>,
    head: &mut Parts,
    body: RequestBody,
) -> Response<LoggedBody> {
    let (is_http2, is_head) = (head.version == Version::HTTP_2, head.method == Method::HEAD);
    let is_grpc = is_http2 && Exchange::of(head) == Exchange::Grpc;
    let (sender, upload) = (Sender::of(&request.client, &head.headers), body.upload());
    let validity = validate(&mut request, head);
    let host = head.headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    request.entry.set_request(head.method.as_str(), host, head.uri.path());
    request.entry.client = sender.address;

    let mut is_hidden = false;
    let mut response = if let Some(answer) = answer_own_path(&mut request, head).await {
        answer
    } else {
        match validity.and_then(|()| find_route(&mut request, head, sender, &mut is_hidden)) {
            Ok(route) => respond_for_app(&mut request, &route, sender, head, body).await,
            Err(refusal) => {
                request.client.state.totals.unrouted_requests.add(1);
                refusal.into_response()
            }
        }
    };
    let (status, entry) = (response.status(), &mut request.entry);
    (entry.status, entry.cause, entry.has_failed) =
        (Some(status.as_u16()), None, status.is_server_error());
    if let Some(refusal) = response.extensions().get::<Refusal>().copied() {
        refusal.record(entry);
        entry.cause = is_hidden.then(|| HIDDEN.into()).or(entry.cause.take());
        if is_grpc {
            response = refusal.into_grpc_response();
        }
    }
    // hyper drops the body of such an answer only for HTTP/1.
    if is_http2
        && is_head
        && let ResponseBody::Text(text) = response.body_mut()
    {
        *text = None;
    }
    if let ResponseBody::Upgrade(upgrade) = response.body_mut()
        && let Some(upgrade) = upgrade.take()
    {
        tunnel::spawn_upgraded(*upgrade, *request);
        return response.map(|body| LoggedBody::new(body, None));
    }
    // The rest of a refused body is read only for a while, so the connection may have to end.
    let refuses_body = status.as_u16() >= 300 && upload.is_some_and(|upload| !upload.is_complete());
    if !is_http2 && (refuses_body || request.client.state.is_stopping()) {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    if is_grpc {
        headers::note_grpc_failure(response.headers(), &mut request.entry);
    }
    response.map(|body| LoggedBody::new(body, Some(request)))
}

fn validate(request: &mut OpenRequest, head: &mut Parts) -> Result<(), Refusal> {
    if head.method == Method::CONNECT {
        return Err(Refusal::Connect);
    }
    headers::validate(head, request.client.state.limits.head_size)?;
    request.count_as_stream()
}

/// Challenges with other tokens go to the app, which may order certificates itself.
async fn answer_own_path(
    request: &mut OpenRequest,
    head: &Parts,
) -> Option<Response<ResponseBody>> {
    let (client, path) = (&request.client, head.uri.path());
    if path == HEALTH_PATH && client.kind != PortKind::Service {
        let (status, text) = Box::pin(client.state.check_health()).await;
        // Checks come every second, and would fill the log.
        request.is_logged = !status.is_success();
        return Some(text_response(status, text));
    }
    let answer = client.state.challenges.answer(path.strip_prefix(CHALLENGE_PATH)?)?;
    Some(text_response(StatusCode::OK, answer))
}

fn find_route(
    request: &mut OpenRequest,
    head: &Parts,
    sender: Sender,
    is_hidden: &mut bool,
) -> Result<Route, Refusal> {
    let client = &request.client;
    let router = client.state.router.load();
    let router = router.as_ref().ok_or(Refusal::NoTable)?;
    let has_session = |Backend { options, pool, .. }: &Backend| {
        client.private_connections.member_in(pool, sender.address).is_some()
            || options.sticky && Session::of(&head.headers).member_in(pool).is_some()
    };
    if client.kind == PortKind::Service {
        return router
            .find_port(client.port, sender.address, has_session)
            .ok_or(Refusal::UnknownHost);
    }
    let may_lack_host = head.version == Version::HTTP_10 && !head.headers.contains_key(HOST);
    let host = headers::host_name(&head.headers).or(may_lack_host.then(|| "".into()));
    // `OPTIONS *` is for the whole site.
    let path = Some(head.uri.path()).filter(|path| *path != "*").unwrap_or("/");
    let found = router.find(&host.ok_or(Refusal::BadHost)?, path, sender.address, has_session);
    found.map_err(|miss| match miss {
        Miss::UnknownHost if may_lack_host => Refusal::BadHost,
        Miss::UnknownHost => Refusal::UnknownHost,
        Miss::UnknownPath => Refusal::UnknownPath,
        Miss::AmbiguousPath => Refusal::BadPath,
        Miss::Hidden(app) => {
            (request.entry.app, *is_hidden) = (Some(app), true);
            Refusal::UnknownHost
        }
    })
}

async fn respond_for_app(
    request: &mut OpenRequest,
    route: &Route,
    sender: Sender,
    head: &mut Parts,
    body: RequestBody,
) -> Response<ResponseBody> {
    let Backend { app, options, metrics, .. } = &*route.backend;
    request.entry.app = Some(app.clone());
    let response = match admit(&request.client, &route.backend, sender, head).await {
        Ok(None) => forward(request, route, sender, head, body).await,
        Ok(Some(redirect)) => Ok(redirect),
        Err(refusal) => Err(refusal),
    };
    // Simple servers answer an unknown method with 501, which is the client's mistake.
    let is_error =
        |status: StatusCode| status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED;
    if response.as_ref().is_ok_and(|it| is_error(it.status())) {
        metrics.own_errors.add(1);
    }
    let mut response = response.unwrap_or_else(|refusal| login::with_challenge(refusal, options));
    rewrite::apply(&options.response_headers, response.headers_mut());
    if options.hsts && sender.uses_tls {
        let entry = response.headers_mut().entry(STRICT_TRANSPORT_SECURITY);
        entry.or_insert(HeaderValue::from_static(HSTS));
    }
    let wait = *request.entry.wait.insert(request.entry.began.elapsed());
    metrics.record(response.status(), wait);
    response
}

/// Returns a redirect, if the request is not for an instance. It comes before the password, so that
/// clients do not send that without TLS.
async fn admit(
    client: &Client,
    backend: &Backend,
    sender: Sender,
    head: &Parts,
) -> Result<Option<Response<ResponseBody>>, Refusal> {
    if !backend.admits(sender.address) {
        return Err(Refusal::Forbidden);
    }
    if let Some(redirect) = redirect::of(client, &backend.options, sender, head)? {
        return Ok(Some(redirect));
    }
    login::check(client, backend, sender, &head.headers).await.map(|()| None)
}
