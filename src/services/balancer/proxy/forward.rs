//! Sends a request to an instance. It is repeated only if no instance has received it, or if it is
//! idempotent and has no body.

use super::attempts::Attempts;
use super::client::OpenRequest;
use super::headers::{self, Exchange, Sender};
use super::idle::{self, Reuse};
use super::refusal::Refusal;
use super::request_body::{BodyLimits, RequestBody, Upload, pass_expectation_on};
use super::response_body::ResponseBody;
use super::sticky::Session;
use super::tunnel::{self, Upgrade};
use super::upstream::{Loan, Protocol, Upstream};
use super::{Client, hold, rewrite};
use crate::access_log::Entry;
use crate::metrics::InFlight;
use crate::routing::{Backend, Member, Preference, Route};
use http::header::{AUTHORIZATION, HOST, TRANSFER_ENCODING, WWW_AUTHENTICATE};
use http::request::Parts;
use http::uri::{PathAndQuery, Scheme};
use http::{HeaderValue, Request, Response, StatusCode, Uri, Version};
use hyper::body::{Body as _, Incoming};
use hyper::upgrade::OnUpgrade;
use mesoform_endpoints::routes::RouteOptions;
use std::io;
use std::mem::take;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// Limit for the instances that receive one request, which may be the cause of their failure.
const MAX_DELIVERIES: usize = 3;
/// A body of up to this size fits into the receive buffer of an instance that does not read.
const SMALL_BODY: u64 = 32 << 10;

pub(super) async fn forward(
    OpenRequest { client, entry, .. }: &mut OpenRequest,
    route: &Route,
    sender: Sender,
    head: &mut Parts,
    mut body: RequestBody,
) -> Result<Response<ResponseBody>, Refusal> {
    let (limits, Backend { options, pool, metrics, .. }) = (&client.state.limits, &*route.backend);
    let exchange = Exchange::of(head);
    let timeout = match exchange {
        Exchange::Grpc => options.timeout.unwrap_or(limits.stream_pause),
        Exchange::Http1 | Exchange::Upgrade => {
            body.limit(BodyLimits {
                size: options.max_body.unwrap_or(limits.body_size),
                pause: limits.body_pause,
            })?;
            options.timeout.unwrap_or(limits.response)
        }
    };
    let in_flight = InFlight::begin(metrics, limits.connections).ok_or(Refusal::Overloaded)?;
    // The margin lets the time-outs that give an answer come first.
    client.allow_pause(timeout + limits.connect);
    hold::await_instance(client, &route.backend).await?;
    let session = options.sticky.then(|| Session::of(&head.headers));
    let logged_in_at = client.private_connections.member_in(pool, sender.address);
    let preference = Preference {
        balance: options.balance,
        client: sender.address,
        session: logged_in_at.or_else(|| session.as_ref()?.member_in(pool)),
    };
    let client_upgrade =
        head.extensions.remove::<OnUpgrade>().filter(|_| exchange == Exchange::Upgrade);
    let host = options
        .location_prefix
        .as_ref()
        .and_then(|_| Some(headers::host_name(&head.headers)?.into_owned()));
    let mut delivery = Delivery::new(client, sender, head, &body, exchange, timeout);
    prepare(head, &body, client, sender, options, exchange)?;
    let mut attempts = Attempts::new(client, route, preference);
    let (mut response, connection) = delivery.run(&mut attempts, head, body, entry).await?;

    let is_upgrade = response.status() == StatusCode::SWITCHING_PROTOCOLS;
    // An instance's HTTP/1.0 must not end the connection of the client.
    *response.version_mut() = Version::HTTP_11;
    headers::prepare_response(response.headers_mut(), is_upgrade);
    if let Some(prefix) = &options.location_prefix {
        rewrite::prefix_locations(response.headers_mut(), prefix, &host.unwrap_or_default());
    }
    if let Some(session) = session {
        session.bind_to(
            connection.lease.member().id,
            pool,
            sender.uses_tls,
            response.headers_mut(),
        );
    }
    client.note_progress();
    if is_upgrade {
        let upgrade = Upgrade {
            client: client_upgrade.ok_or(Refusal::BadResponse)?,
            instance: hyper::upgrade::on(&mut response),
            max_pause: tunnel::max_pause(client, &route.backend),
            _guards: (connection.lease, in_flight),
        };
        return Ok(response.map(|_| ResponseBody::Upgrade(Some(Box::new(upgrade)))));
    }
    Ok(response.map(|body| ResponseBody::Forwarded { body, connection, _in_flight: in_flight }))
}

/// Turns the head of a client's request into that for an instance.
fn prepare(
    head: &mut Parts,
    body: &RequestBody,
    client: &Client,
    sender: Sender,
    options: &RouteOptions,
    exchange: Exchange,
) -> Result<(), Refusal> {
    headers::prepare_request(head, client, sender, exchange);
    if let Some(prefix) = &options.request_prefix {
        rewrite::remove_prefix(head, prefix);
    }
    rewrite::apply_to_request(&options.request_headers, &mut head.headers);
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
    // Only HTTP/1.0 comes without.
    head.headers.entry(HOST).or_insert(HeaderValue::from_static("localhost"));
    // Without the header, hyper would drop the body of a GET.
    if body.size_hint().exact().is_none() {
        head.headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
    }
    Ok(())
}

struct Delivery<'a> {
    client: &'a Client,
    sender: IpAddr,
    protocol: Protocol,
    reuse: Reuse,
    is_repeatable: bool,
    may_fill_window: bool,
    /// The request logs its connection in.
    is_private: bool,
    timeout: Duration,
    /// `None`: the request has no body.
    upload: Option<Arc<Upload>>,
}

/// Where a connection comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Private,
    Idle,
    New,
}

impl<'a> Delivery<'a> {
    fn new(
        client: &'a Client,
        sender: Sender,
        head: &Parts,
        body: &RequestBody,
        exchange: Exchange,
        timeout: Duration,
    ) -> Self {
        let upload = body.upload();
        let is_repeatable = upload.is_none() && head.method.is_idempotent();
        let is_large = body.size_hint().exact().is_none_or(|size| size > SMALL_BODY);
        let (protocol, reuse, may_fill_window) = match exchange {
            // HTTP/2 has its own flow control, and announces the end of a connection.
            Exchange::Grpc => (Protocol::Http2, Reuse::Any, false),
            Exchange::Upgrade => (Protocol::Upgrade, Reuse::Never, true),
            Exchange::Http1 if is_repeatable => (Protocol::Http1, Reuse::Any, false),
            Exchange::Http1 => (Protocol::Http1, Reuse::Recent, is_large),
        };
        let is_private = headers::binds_connection(&head.headers, &AUTHORIZATION);
        Self {
            client,
            sender: sender.address,
            protocol,
            reuse,
            is_repeatable,
            may_fill_window,
            is_private,
            timeout,
            upload,
        }
    }

    async fn run(
        &mut self,
        attempts: &mut Attempts<'_>,
        head: &mut Parts,
        mut body: RequestBody,
        entry: &mut Entry,
    ) -> Result<(Response<Incoming>, Loan), Refusal> {
        let mut deliveries = 0;
        loop {
            let lease = attempts.next().await?;
            let member = entry.member.insert(lease.member().clone());
            let (mut upstream, origin) =
                match self.connection_to(member, attempts.may_be_held()).await {
                    Ok(found) => found,
                    Err(error) => {
                        attempts.eject(member, &error);
                        continue;
                    }
                };
            member.record_request();
            let response = upstream.send(self.request(head, take(&mut body)), self.may_fill_window);
            let mut error = match self.within_timeout(pin!(response)).await? {
                Ok(response) => {
                    member.record_success();
                    let is_private = self.is_private
                        || origin == Origin::Private
                        || headers::binds_connection(response.headers(), &WWW_AUTHENTICATE);
                    // An instance that answers without the body may take that for the next request.
                    let is_early = self.protocol != Protocol::Http2
                        && self.upload.as_ref().is_some_and(|it| !it.is_complete());
                    let upstream = (!is_early || is_private).then_some(upstream);
                    return Ok((
                        response,
                        Loan { upstream, lease, upload: self.upload.take(), is_private },
                    ));
                }
                Err(error) => error,
            };
            if let Some(refusal) = self.upload.as_ref().and_then(|upload| upload.failure()) {
                return Err(refusal);
            }
            let (unsent, is_malformed) = (error.take_message(), error.error().is_parse());
            // Docker's proxy accepts and closes connections while the container does not listen.
            if unsent.is_none() && origin == Origin::New && !member.may_be_starting() {
                deliveries += 1;
            }
            match unsent {
                Some(request) => (*head, body) = request.into_parts(),
                None if self.is_repeatable && !is_malformed && deliveries < MAX_DELIVERIES => {}
                None => return Err(Refusal::BadResponse),
            }
            match origin {
                Origin::New => attempts.skip(member, Refusal::BadResponse),
                // The instance may only have closed an idle connection.
                Origin::Private | Origin::Idle => self.reuse = Reuse::Never,
            }
        }
    }

    /// Leaves the headers in `head` only if they may be needed again.
    fn request(&self, head: &mut Parts, body: RequestBody) -> Request<RequestBody> {
        let mut request = Request::new(body);
        *request.method_mut() = head.method.clone();
        *request.uri_mut() = head.uri.clone();
        *request.version_mut() = head.version;
        *request.headers_mut() =
            if self.is_repeatable { head.headers.clone() } else { take(&mut head.headers) };
        pass_expectation_on(&mut request);
        request
    }

    async fn connection_to(
        &self,
        member: &Arc<Member>,
        may_be_held: bool,
    ) -> io::Result<(Upstream, Origin)> {
        if let Some(private) =
            self.client.private_connections.take(member, self.sender, self.protocol)
            && let Some(upstream) = Box::pin(private.when_ready()).await
        {
            return Ok((upstream, Origin::Private));
        }
        if let Some(upstream) = idle::take(member, self.protocol, self.reuse) {
            return Ok((upstream, Origin::Idle));
        }
        let new =
            Upstream::connect(member, self.protocol, self.client.state.limits.connect, may_be_held);
        Ok((Box::pin(new).await?, Origin::New))
    }

    /// The time counts from the last part of the request's body.
    async fn within_timeout<T>(
        &self,
        mut response: Pin<&mut impl Future<Output = T>>,
    ) -> Result<T, Refusal> {
        let mut deadline = Instant::now() + self.timeout;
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
