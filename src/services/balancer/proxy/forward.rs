//! Sends a request to an instance. It is repeated only if no instance has received it, or if it is
//! idempotent and has no body.

use super::attempts::Attempts;
use super::headers::{self, Exchange, Sender};
use super::refusal::Refusal;
use super::request_body::{BodyLimits, RequestBody, Upload, discard};
use super::response_body::{ForwardedBody, ResponseBody};
use super::sticky::Session;
use super::upstream::{Reuse, Upstream};
use super::{Client, hold, tunnel};
use crate::metrics::InFlight;
use crate::routing::{Backend, Lease, Preference};
use http::header::{HOST, TRANSFER_ENCODING};
use http::request::Parts;
use http::uri::{PathAndQuery, Scheme};
use http::{HeaderValue, Request, Response, StatusCode, Uri, Version};
use hyper::body::{Body as _, Incoming};
use hyper::upgrade::OnUpgrade;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// Limit for the instances that receive one request, which may be the cause of their failure.
const MAX_DELIVERIES: usize = 3;
/// A body of up to this size fits into the receive buffer of an instance that does not read.
const SMALL_BODY: u64 = 32 << 10;

pub(super) async fn forward(
    client: &Arc<Client>,
    backend: &Backend,
    sender: Sender,
    mut head: Parts,
    body: Incoming,
) -> Result<Response<ResponseBody>, Refusal> {
    let (limits, options) = (&client.state.limits, &backend.options);
    let exchange = Exchange::of(&head);
    let (timeout, body_limits) = match exchange {
        Exchange::Grpc => (options.timeout.unwrap_or(limits.stream_pause), None),
        Exchange::Http1 | Exchange::Upgrade => {
            let size = options.max_body.unwrap_or(limits.body_size);
            (
                options.timeout.unwrap_or(limits.response),
                Some(BodyLimits { size, pause: limits.body_pause }),
            )
        }
    };
    if let Some(BodyLimits { size, .. }) = body_limits
        && body.size_hint().lower() > size
    {
        discard(body, &head);
        return Err(Refusal::LargeBody(size));
    }
    let in_flight =
        InFlight::begin(&backend.metrics, limits.connections).ok_or(Refusal::Overloaded)?;
    // The margin lets the time-outs that give an answer come first.
    let open_request = client.open_request(timeout + limits.connect);
    if let Err(refusal) = hold::await_instance(client, backend).await {
        discard(body, &head);
        return Err(refusal);
    }
    let session = options.sticky.then(|| Session::of(&head.headers));
    let preference = Preference {
        balance: options.balance,
        client: sender.address,
        session: session.as_ref().and_then(|session| session.member_in(&backend.pool)),
    };
    let client_upgrade =
        head.extensions.remove::<OnUpgrade>().filter(|_| exchange == Exchange::Upgrade);
    let reuse = reuse(&head, &body, exchange);
    prepare(&mut head, &body, client, exchange)?;
    let (body, upload) = RequestBody::new(body, client, body_limits);
    let delivery = Delivery { client, reuse, timeout, upload };
    let attempts = Attempts::new(client, backend, preference);
    let (mut response, lease, upstream) =
        delivery.run(attempts, Request::from_parts(head, body)).await?;

    let is_upgrade = response.status() == StatusCode::SWITCHING_PROTOCOLS;
    // An instance's HTTP/1.0 must not end the connection of the client.
    *response.version_mut() = Version::HTTP_11;
    headers::prepare_response(response.headers_mut(), is_upgrade);
    if let Some(session) = session {
        session.bind_to(lease.member().id, &backend.pool, sender.uses_tls, response.headers_mut());
    }
    client.note_progress();
    if is_upgrade {
        let upgrades =
            (client_upgrade.ok_or(Refusal::BadResponse)?, hyper::upgrade::on(&mut response));
        let max_pause = tunnel::max_pause(client, backend);
        tunnel::spawn_upgraded(upgrades, max_pause, (lease, in_flight, open_request));
        return Ok(response.map(|_| ResponseBody::Text(None)));
    }
    Ok(response.map(|body| {
        ResponseBody::Forwarded(ForwardedBody::new(body, upstream, lease, in_flight, open_request))
    }))
}

fn reuse(head: &Parts, body: &Incoming, exchange: Exchange) -> Reuse {
    match (exchange, body.size_hint().exact()) {
        (Exchange::Grpc, _) => Reuse::Http2,
        (Exchange::Http1, Some(0)) if head.method.is_idempotent() => Reuse::Any,
        (Exchange::Http1, Some(..=SMALL_BODY)) => Reuse::Recent,
        (Exchange::Http1 | Exchange::Upgrade, _) => Reuse::Never,
    }
}

/// Turns the head of a client's request into that for an instance.
fn prepare(
    head: &mut Parts,
    body: &Incoming,
    client: &Client,
    exchange: Exchange,
) -> Result<(), Refusal> {
    headers::prepare_request(head, client, exchange);
    let target = || head.uri.path_and_query().cloned().unwrap_or(PathAndQuery::from_static("/"));
    if exchange == Exchange::Grpc {
        let host = head.headers.remove(HOST).ok_or(Refusal::BadHost)?;
        let uri = Uri::builder().scheme(Scheme::HTTP).authority(host.as_bytes());
        head.uri = uri.path_and_query(target()).build().map_err(|_| Refusal::BadHost)?;
        return Ok(());
    }
    if head.uri.authority().is_some() {
        head.uri = target().into();
    }
    head.version = Version::HTTP_11;
    // Only HTTP/1.0 on a service port comes without.
    head.headers.entry(HOST).or_insert(HeaderValue::from_static("localhost"));
    // Without the header, hyper would drop the body of a GET.
    if body.size_hint().exact().is_none() {
        head.headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
    }
    Ok(())
}

struct Delivery<'a> {
    client: &'a Client,
    reuse: Reuse,
    timeout: Duration,
    /// `None`: the request has no body.
    upload: Option<Arc<Upload>>,
}

impl Delivery<'_> {
    async fn run(
        mut self,
        mut attempts: Attempts<'_>,
        mut request: Request<RequestBody>,
    ) -> Result<(Response<Incoming>, Lease, Upstream), Refusal> {
        let is_repeatable = self.upload.is_none() && request.method().is_idempotent();
        let mut deliveries = 0;
        loop {
            let lease = attempts.next().await?;
            let member = lease.member();
            let pooled = Upstream::from_pool(member, self.reuse);
            let was_pooled = pooled.is_some();
            let connect = || {
                Box::pin(Upstream::connect(member, self.reuse, self.client.state.limits.connect))
            };
            let mut upstream = match pooled {
                Some(upstream) => upstream,
                None => match connect().await {
                    Ok(upstream) => upstream,
                    Err(error) => {
                        attempts.eject(member, error);
                        continue;
                    }
                },
            };
            let copy = is_repeatable.then(|| copy_of(&request));
            let mut error = match self.within_timeout(upstream.send(request)).await? {
                Ok(response) => {
                    member.record_success();
                    return Ok((response, lease, upstream));
                }
                Err(error) => error,
            };
            if let Some(refusal) = self.upload.as_ref().and_then(|upload| upload.failure()) {
                return Err(refusal);
            }
            let (unsent, is_malformed) = (error.take_message(), error.error().is_parse());
            // Docker's proxy accepts and closes connections while the container does not listen.
            if unsent.is_none() && !was_pooled && !member.may_be_starting() {
                deliveries += 1;
            }
            let may_repeat = !is_malformed && deliveries < MAX_DELIVERIES;
            request = unsent.or(copy.filter(|_| may_repeat)).ok_or(Refusal::BadResponse)?;
            if was_pooled {
                // The instance may only have closed an idle connection.
                self.reuse = self.reuse.with_new_connection();
            } else {
                attempts.skip(member, Refusal::BadResponse);
            }
        }
    }

    /// The time counts from the last part of the request's body.
    async fn within_timeout<T>(&self, response: impl Future<Output = T>) -> Result<T, Refusal> {
        let (mut response, mut deadline) = (pin!(response), Instant::now() + self.timeout);
        loop {
            if let Ok(response) = timeout_at(deadline, &mut response).await {
                return Ok(response);
            }
            let extended = self.upload.as_ref().map(|upload| upload.last_progress() + self.timeout);
            deadline =
                extended.filter(|new| *new > deadline).ok_or(Refusal::Timeout(self.timeout))?;
        }
    }
}

fn copy_of(request: &Request<RequestBody>) -> Request<RequestBody> {
    let mut copy = Request::new(RequestBody::default());
    *copy.method_mut() = request.method().clone();
    *copy.uri_mut() = request.uri().clone();
    *copy.version_mut() = request.version();
    *copy.headers_mut() = request.headers().clone();
    copy
}
