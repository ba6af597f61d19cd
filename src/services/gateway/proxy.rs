use crate::client;
use crate::election::Leader;
use crate::error::ApiError;
use axum::body::{Body, Bytes};
use axum::response::{IntoResponse, Response};
use http::header::{AUTHORIZATION, CONNECTION, CONTENT_LENGTH, EXPECT, HOST, ORIGIN, UPGRADE};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use mesoform_errors::cause;
use mesoform_identity::Role;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A header that lists the services that have forwarded a request.
const VIA: HeaderName = HeaderName::from_static("x-marathon-via");
/// A header with the term of the leader to which a change was forwarded. The network may deliver a request long after
/// the forwarding service has given up on it. In a later term, the request could overwrite newer changes.
const TERM: HeaderName = HeaderName::from_static("x-mesoform-term");
/// Headers that belong to a single connection, which a proxy must not forward.
const HOP_BY_HOP: [&str; 7] = [
    "keep-alive",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];
/// Timeout for the leader's response headers. The leader's own timeout for the key-value store is
/// shorter.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(45);
/// Interval of the pings of HTTP/2, which detect that a leader hangs while it sends a response.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// Timeout for a ping. The leader answers pings within milliseconds, even under load.
const PING_TIMEOUT: Duration = Duration::from_secs(1);

/// A request that can be sent more than once.
#[derive(Debug, Clone, Default)]
pub struct ProxyRequest {
    pub method: Method,
    pub uri: Uri,
    pub headers: HeaderMap,
    pub body: Bytes,
    /// Set if the client asks to switch to another protocol.
    pub upgrade: Option<OnUpgrade>,
}

impl ProxyRequest {
    pub(crate) fn is_read(&self) -> bool {
        matches!(self.method, Method::GET | Method::HEAD)
    }

    /// Whether another service has forwarded this request.
    pub(crate) fn is_forwarded(&self) -> bool {
        self.headers.contains_key(VIA)
    }
}

/// Forwards requests to the leading scheduler, or to the leading master.
///
/// Requests use TLS with this service's certificate, and are only sent to a server whose certificate has the leader's
/// role. So no password is forwarded, and no other process at the leader's address is trusted.
#[derive(Debug, Clone)]
pub struct Proxy {
    client: reqwest::Client,
    /// For requests that switch to another protocol.
    session_client: reqwest::Client,
    /// The role of the leader.
    role: Role,
    outage: Arc<Outage>,
}

/// Counts the requests that could not be forwarded since the last success. The log gets the first
/// failure, and the number of failures once forwarding works again.
#[derive(Debug, Default)]
struct Outage(AtomicU64);

impl Outage {
    /// Counts a failure. Returns whether it is the first one.
    fn count_failure(&self) -> bool {
        self.0.fetch_add(1, Ordering::Relaxed) == 0
    }

    /// Ends the outage. Returns the number of failures, if there were any.
    fn end(&self) -> Option<u64> {
        // This runs for each forwarded request, so avoid the atomic write if there is no outage.
        if self.0.load(Ordering::Relaxed) == 0 {
            return None;
        }
        Some(self.0.swap(0, Ordering::Relaxed)).filter(|failures| *failures > 0)
    }
}

impl Proxy {
    /// `tls` contains this service's certificate, and must accept only servers with `role`.
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn new(role: Role, tls: &rustls::ClientConfig) -> Result<Self, reqwest::Error> {
        let client = mesoform_client::builder(tls, client::CONNECT_TIMEOUT)
            .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
            .http2_keep_alive_timeout(client::CONNECT_TIMEOUT);
        let session_client =
            mesoform_client::session_builder(tls, client::CONNECT_TIMEOUT).build()?;
        Ok(Self { client: client.build()?, session_client, role, outage: Arc::default() })
    }

    pub(crate) fn client(&self) -> &reqwest::Client {
        &self.client
    }

    pub(crate) fn role(&self) -> Role {
        self.role
    }

    /// Whether the service at `address` answers a ping.
    pub async fn ping(&self, address: &str) -> bool {
        let ping = self.client.get(format!("https://{address}/ping"));
        ping.timeout(PING_TIMEOUT).send().await.is_ok()
    }

    /// Forwards a request to `leader`. Returns the leader's response, whose body is streamed, or a gateway error if it
    /// is unknown whether the leader carried out the request.
    ///
    /// # Errors
    /// The leader could not be reached, did not answer a read, does not lead in its term, or has sent the request back to
    /// `own_address`. Nothing was changed, so the request may be sent to the next leader.
    pub(crate) async fn forward(
        &self,
        own_address: &str,
        leader: &Leader,
        request: &ProxyRequest,
    ) -> Result<Response, ApiError> {
        let sent = self.send(own_address, leader, request);
        match tokio::time::timeout(RESPONSE_TIMEOUT, sent).await {
            Ok(sent) => sent,
            Err(_) => self.no_answer(StatusCode::GATEWAY_TIMEOUT, leader, request),
        }
    }

    /// The response to a change whose leader was replaced before it answered.
    pub(crate) fn unknown_outcome(&self, leader: &Leader) -> Response {
        self.error(StatusCode::BAD_GATEWAY, leader, UNKNOWN_OUTCOME).into_response()
    }

    /// The only term in which a forwarded change may be made. `None` for reads, and for requests of clients and of older
    /// schedulers.
    pub fn required_term(headers: &HeaderMap) -> Option<i64> {
        headers.get(TERM)?.to_str().ok()?.parse().ok()
    }

    async fn send(
        &self,
        own_address: &str,
        leader: &Leader,
        request: &ProxyRequest,
    ) -> Result<Response, ApiError> {
        if request.headers.get_all(VIA).iter().any(|via| via.as_bytes() == own_address.as_bytes()) {
            return Err(ApiError::bad_gateway("Detected proxying loop."));
        }
        let target = request.uri.path_and_query().map_or("/", |target| target.as_str());
        let url = match client::url(&leader.address, target) {
            Ok(url) => url,
            Err(error) => return Ok(error.into_response()),
        };
        let mut headers = forwarded_headers(&request.headers, own_address);
        if !request.is_read() {
            headers.insert(TERM, HeaderValue::from(leader.term));
        }
        // Reads skip the check of `Origin`, so any web page could open a WebSocket with `GET`.
        let upgrade = request.upgrade.clone().filter(|_| !request.method.is_safe());
        if upgrade.is_some() {
            copy_upgrade_headers(&request.headers, &mut headers);
        }
        let client = if upgrade.is_some() { &self.session_client } else { &self.client };
        let sent = client.request(request.method.clone(), url).headers(headers);
        let upstream = match sent.body(request.body.clone()).send().await {
            Ok(upstream) => upstream,
            Err(error) => {
                let is_first_failure = self.outage.count_failure();
                if is_first_failure {
                    let (role, leader, cause) = (self.role, &leader.address, cause(&error));
                    tracing::warn!(
                        leader,
                        cause,
                        "requests cannot be forwarded to the leading {role}"
                    );
                }
                if error.is_connect() {
                    return Err(self.error(StatusCode::BAD_GATEWAY, leader, UNREACHABLE));
                }
                return self.no_answer(StatusCode::BAD_GATEWAY, leader, request);
            }
        };
        if let Some(failures) = self.outage.end() {
            tracing::info!(leader = leader.address, failures, "requests are forwarded again");
        }
        if upstream.status() == StatusCode::MISDIRECTED_REQUEST {
            return Err(self.error(StatusCode::SERVICE_UNAVAILABLE, leader, NOT_LEADING));
        }
        let mut response = Response::new(Body::empty());
        *response.status_mut() = upstream.status();
        *response.headers_mut() = end_to_end(upstream.headers());
        match upgrade.filter(|_| upstream.status() == StatusCode::SWITCHING_PROTOCOLS) {
            Some(client) => {
                copy_upgrade_headers(upstream.headers(), response.headers_mut());
                tokio::spawn(join_connections(client, upstream));
            }
            None => *response.body_mut() = Body::from_stream(upstream.bytes_stream()),
        }
        Ok(response)
    }

    /// The result of a request that the leader has received, but not answered.
    fn no_answer(
        &self,
        status: StatusCode,
        leader: &Leader,
        request: &ProxyRequest,
    ) -> Result<Response, ApiError> {
        match request.is_read() {
            true => Err(self.error(status, leader, NO_ANSWER)),
            false => Ok(self.error(status, leader, UNKNOWN_OUTCOME).into_response()),
        }
    }

    fn error(&self, status: StatusCode, leader: &Leader, problem: &str) -> ApiError {
        ApiError::new(status, format!("the leading {} at {} {problem}", self.role, leader.address))
    }
}

/// Values for the parameter `problem` of [`Proxy::error`].
const UNREACHABLE: &str =
    "cannot be reached, so that nothing was changed; try again in a few seconds";
const NOT_LEADING: &str =
    "was replaced or is not ready, so that nothing was changed; try again in a few seconds";
const NO_ANSWER: &str = "did not answer; try again in a few seconds";
const UNKNOWN_OUTCOME: &str = "did not answer, so that it is unknown whether a change was made; check this \
                       before you repeat the request";

fn copy_upgrade_headers(from: &HeaderMap, to: &mut HeaderMap) {
    if let Some(protocol) = from.get(UPGRADE) {
        to.insert(UPGRADE, protocol.clone());
        to.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    }
}

/// Copies bytes in both directions after an upgrade. The leader limits the number and the idle time of such
/// connections, and keep-alive probes detect a failed host.
async fn join_connections(client: OnUpgrade, leader: reqwest::Response) {
    let (Ok(client), Ok(mut leader)) = tokio::join!(client, leader.upgrade()) else { return };
    if let Err(error) = tokio::io::copy_bidirectional(&mut TokioIo::new(client), &mut leader).await
    {
        tracing::debug!(%error, "a forwarded connection has failed");
    }
}

/// The headers for the leader. The certificate authenticates the request, so passwords are not
/// forwarded. This service has already checked `Origin`, and received the body that `Expect`
/// announces.
fn forwarded_headers(headers: &HeaderMap, own_address: &str) -> HeaderMap {
    let mut forwarded = end_to_end(headers);
    for name in [HOST, ORIGIN, CONTENT_LENGTH, AUTHORIZATION, EXPECT] {
        forwarded.remove(name);
    }
    if let Ok(via) = HeaderValue::from_str(own_address) {
        forwarded.append(VIA, via);
    }
    forwarded
}

/// Removes the hop-by-hop headers.
fn end_to_end(headers: &HeaderMap) -> HeaderMap {
    let mut kept = headers.clone();
    let connection_options =
        headers.get_all(CONNECTION).iter().filter_map(|value| value.to_str().ok());
    for name in connection_options.flat_map(|value| value.split(',')).chain(HOP_BY_HOP) {
        kept.remove(name.trim());
    }
    kept.remove(CONNECTION);
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_start_and_end_of_an_outage_are_logged() {
        let outage = Outage::default();
        assert_eq!(outage.end(), None);
        for _ in 0..2 {
            let are_first = [(); 3].map(|()| outage.count_failure());
            assert_eq!(are_first, [true, false, false]);
            assert_eq!([outage.end(), outage.end()], [Some(3), None]);
        }
    }

    #[test]
    fn connection_headers_are_not_forwarded() {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("host", "h1"),
            ("connection", "close, X-Once"),
            ("x-once", "1"),
            ("authorization", "Basic eDp5"),
            ("transfer-encoding", "chunked"),
            ("expect", "100-continue"),
            ("accept", "text/plain"),
            ("x-marathon-via", "h9:8080"),
        ] {
            headers.append(name.parse::<HeaderName>().unwrap(), HeaderValue::from_static(value));
        }
        let forwarded = forwarded_headers(&headers, "h1:8080");
        let names: Vec<&str> = forwarded.keys().map(HeaderName::as_str).collect();
        assert_eq!(names, ["accept", "x-marathon-via"]);
        assert_eq!(forwarded.get_all(VIA).iter().count(), 2);
    }
}
