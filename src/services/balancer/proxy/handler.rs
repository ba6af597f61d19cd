//! Routes a request, and applies the options of its app.

use super::forward::forward;
use super::headers::{self, Exchange, Sender};
use super::refusal::{Refusal, text_response};
use super::request_body::discard;
use super::response_body::ResponseBody;
use super::{Client, PortKind};
use crate::routing::{Backend, Lookup};
use http::header::{CONNECTION, LOCATION, STRICT_TRANSPORT_SECURITY};
use http::request::Parts;
use http::{HeaderValue, Method, Request, Response, StatusCode, Version};
use hyper::body::Incoming;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

const CHALLENGE_PATH: &str = "/.well-known/acme-challenge/";
/// Half a year, as in marathon-lb.
const HSTS: &str = "max-age=15768000";

pub(super) async fn respond(
    client: &Arc<Client>,
    request: Request<Incoming>,
) -> Response<ResponseBody> {
    let (mut head, body) = request.into_parts();
    let is_http2 = head.version == Version::HTTP_2;
    let is_grpc = is_http2 && Exchange::of(&head) == Exchange::Grpc;
    client.uses_http2.store(is_http2, Relaxed);
    client.note_progress();
    let mut response = match (find_backend(client, &mut head), answer_challenge(client, &head)) {
        (_, Some(answer)) => answer,
        (Ok(backend), None) => respond_for_app(client, &backend, head, body).await,
        (Err(refusal), None) => {
            client.state.totals.unrouted_requests.add(1);
            discard(body, &head);
            refusal.into_response()
        }
    };
    if is_grpc && let Some(refusal) = response.extensions().get::<Refusal>() {
        return refusal.into_grpc_response();
    }
    if client.state.is_stopping()
        && !is_http2
        && response.status() != StatusCode::SWITCHING_PROTOCOLS
    {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// Other tokens go to the app, which may order certificates itself.
fn answer_challenge(client: &Client, head: &Parts) -> Option<Response<ResponseBody>> {
    let token = head.uri.path().strip_prefix(CHALLENGE_PATH)?;
    Some(text_response(StatusCode::OK, client.state.challenges.answer(token)?))
}

fn find_backend(client: &Client, head: &mut Parts) -> Result<Arc<Backend>, Refusal> {
    if head.method == Method::CONNECT {
        return Err(Refusal::Connect);
    }
    headers::validate(head, client.state.limits.head_size)?;
    let router = client.state.router.load();
    let router = router.as_ref().ok_or(Refusal::NoTable)?;
    if client.kind == PortKind::Service {
        let (_, backend) = router.service_port(client.port).ok_or(Refusal::UnknownHost)?;
        return Ok(backend.clone());
    }
    let host = headers::host_name(&head.headers).ok_or(Refusal::BadHost)?;
    match router.find(&host, head.uri.path()) {
        Lookup::Found(backend) => Ok(backend.clone()),
        Lookup::UnknownHost => Err(Refusal::UnknownHost),
        Lookup::UnknownPath => Err(Refusal::UnknownPath),
        Lookup::AmbiguousPath => Err(Refusal::BadPath),
    }
}

async fn respond_for_app(
    client: &Arc<Client>,
    backend: &Backend,
    head: Parts,
    body: Incoming,
) -> Response<ResponseBody> {
    let began = Instant::now();
    let sender = Sender::of(client, &head.headers);
    let options = &backend.options;
    let response = if !backend.admits(sender.address) {
        discard(body, &head);
        Err(Refusal::Forbidden)
    } else if options.redirect_to_https && !sender.uses_tls && client.kind != PortKind::Service {
        discard(body, &head);
        redirect_to_https(&head, client.state.https_port)
    } else {
        forward(client, backend, sender, head, body).await
    };
    let mut response = response.unwrap_or_else(Refusal::into_response);
    if options.hsts && sender.uses_tls {
        response
            .headers_mut()
            .entry(STRICT_TRANSPORT_SECURITY)
            .or_insert(HeaderValue::from_static(HSTS));
    }
    backend.metrics.record(response.status(), began.elapsed());
    response
}

fn redirect_to_https(head: &Parts, port: Option<u16>) -> Result<Response<ResponseBody>, Refusal> {
    let host = headers::host_name(&head.headers).ok_or(Refusal::BadHost)?;
    let port = port.filter(|port| *port != 443).map(|port| format!(":{port}")).unwrap_or_default();
    let target = head.uri.path_and_query().map(|target| target.as_str());
    let url =
        format!("https://{host}{port}{}", target.filter(|t| t.starts_with('/')).unwrap_or("/"));
    // After 301, clients repeat a POST as a GET.
    let status = match head.method {
        Method::GET | Method::HEAD => StatusCode::MOVED_PERMANENTLY,
        _ => StatusCode::PERMANENT_REDIRECT,
    };
    let location = HeaderValue::try_from(&url).map_err(|_| Refusal::BadPath)?;
    let mut response = text_response(status, format!("{url}\n"));
    response.headers_mut().insert(LOCATION, location);
    Ok(response)
}
