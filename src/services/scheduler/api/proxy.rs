use super::reply::ErrorResponse;
use super::request::ApiRequest;
use super::role::{Candidate, ElectedLeader, Term};
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http::header::{AUTHORIZATION, CONNECTION, CONTENT_LENGTH, EXPECT, HOST, ORIGIN};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use mesoform_errors::cause;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A header that lists the schedulers that have forwarded a request.
const VIA: HeaderName = HeaderName::from_static("x-marathon-via");
/// A header with the term of the leader to which a change was forwarded. The network may deliver a request long after
/// the forwarding scheduler has given up on it. In a later term, the request could overwrite newer changes.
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
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for the leader's response headers. The leader's own timeout for the key-value store is
/// shorter.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(45);
/// Timeout for a ping. The leader answers pings within milliseconds, even under load.
const PING_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval of keep-alive probes, which detect that the leader's host has failed while it sends
/// a response.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// Forwards requests to the leading scheduler.
///
/// Requests use TLS with this scheduler's certificate, and are only sent to a server with a
/// scheduler's certificate. Ports that serve plain HTTP to old clients accept TLS, too (see
/// `mesoform_http::HttpServer`). So no password is forwarded, and no other process at the
/// leader's address is trusted.
#[derive(Debug, Clone)]
pub struct Proxy {
    client: reqwest::Client,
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
    /// `tls` contains this scheduler's certificate, and must accept only schedulers as servers.
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn new(tls: &Arc<rustls::ClientConfig>) -> Result<Self, reqwest::Error> {
        let client = reqwest::Client::builder()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            .tcp_keepalive(KEEP_ALIVE_INTERVAL)
            .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
            .http2_keep_alive_timeout(CONNECT_TIMEOUT)
            .tls_backend_preconfigured(rustls::ClientConfig::clone(tls))
            .build()?;
        Ok(Self { client, outage: Arc::default() })
    }

    /// Whether `leader` answers a ping.
    pub async fn ping(&self, leader: &Candidate) -> bool {
        let ping = self.client.get(format!("https://{}/ping", leader.http));
        ping.timeout(PING_TIMEOUT).send().await.is_ok()
    }

    /// Forwards a request to `leader`. Returns the leader's response, or a gateway error if it is
    /// unknown whether the leader carried out the request.
    ///
    /// # Errors
    /// The leader could not be reached, did not answer a read, does not lead in its term, or has sent the request back to
    /// this scheduler. Nothing was changed, so the request may be sent to the next leader.
    pub async fn forward(
        &self,
        own_candidate: &Candidate,
        leader: &ElectedLeader,
        api_request: &ApiRequest,
    ) -> Result<Response, ErrorResponse> {
        match tokio::time::timeout(RESPONSE_TIMEOUT, self.send(own_candidate, leader, api_request))
            .await
        {
            Ok(sent) => sent,
            Err(_) => no_answer(StatusCode::GATEWAY_TIMEOUT, &leader.candidate, api_request),
        }
    }

    /// The response to a request whose leader was replaced before it answered.
    pub fn unknown_outcome(leader: &Candidate) -> Response {
        gateway_error(StatusCode::BAD_GATEWAY, leader, UNKNOWN_OUTCOME).into_response()
    }

    /// The only term in which a forwarded change may be made. `None` for reads, and for requests of clients and of older
    /// schedulers.
    pub fn required_term(api_request: &ApiRequest) -> Option<Term> {
        api_request.headers.get(TERM)?.to_str().ok()?.parse().ok()
    }

    /// The response to a forwarded change if this scheduler does not lead in the required term.
    pub fn wrong_term(term: Term) -> Response {
        let message =
            format!("this scheduler is not the leader of term {term}; nothing was changed");
        ErrorResponse::new(StatusCode::MISDIRECTED_REQUEST, message).into_response()
    }

    async fn send(
        &self,
        own_candidate: &Candidate,
        ElectedLeader { candidate: leader, term }: &ElectedLeader,
        api_request: &ApiRequest,
    ) -> Result<Response, ErrorResponse> {
        if api_request
            .headers
            .get_all(VIA)
            .iter()
            .any(|via| via.as_bytes() == own_candidate.http.as_bytes())
        {
            let message = "Detected proxying loop.";
            return Err(ErrorResponse::new(StatusCode::BAD_GATEWAY, message));
        }
        let path = api_request.uri.path_and_query().map_or("/", |path| path.as_str());
        let url = format!("https://{}{path}", leader.http);
        let mut headers = forwarded_headers(&api_request.headers, own_candidate);
        if !api_request.is_read() {
            headers.insert(TERM, HeaderValue::from(*term));
        }
        let request = self.client.request(api_request.method.clone(), url).headers(headers);
        let upstream = match request.body(api_request.body.clone()).send().await {
            Ok(upstream) => upstream,
            Err(error) => {
                let is_first_failure = self.outage.count_failure();
                if is_first_failure {
                    let (leader, cause) = (&leader.http, cause(&error));
                    tracing::warn!(
                        leader,
                        cause,
                        "requests cannot be forwarded to the leading scheduler"
                    );
                }
                if error.is_connect() {
                    return Err(gateway_error(StatusCode::BAD_GATEWAY, leader, UNREACHABLE));
                }
                return no_answer(StatusCode::BAD_GATEWAY, leader, api_request);
            }
        };
        if let Some(failures) = self.outage.end() {
            tracing::info!(leader = leader.http, failures, "requests are forwarded again");
        }
        if upstream.status() == StatusCode::MISDIRECTED_REQUEST {
            return Err(gateway_error(StatusCode::SERVICE_UNAVAILABLE, leader, NOT_LEADING));
        }
        let mut response = Response::new(Body::empty());
        *response.status_mut() = upstream.status();
        *response.headers_mut() = end_to_end(upstream.headers());
        *response.body_mut() = Body::from_stream(upstream.bytes_stream());
        Ok(response)
    }
}

/// Values for the parameter `problem` of [`gateway_error`].
const UNREACHABLE: &str =
    "cannot be reached, so that nothing was changed; try again in a few seconds";
const NOT_LEADING: &str =
    "was replaced or is not ready, so that nothing was changed; try again in a few seconds";
const NO_ANSWER: &str = "did not answer; try again in a few seconds";
const UNKNOWN_OUTCOME: &str = "did not answer, so that it is unknown whether a change was made; check this \
                       before you repeat the request";

/// The result of a request that the leader has received, but not answered.
fn no_answer(
    status: StatusCode,
    leader: &Candidate,
    api_request: &ApiRequest,
) -> Result<Response, ErrorResponse> {
    match api_request.is_read() {
        true => Err(gateway_error(status, leader, NO_ANSWER)),
        false => Ok(gateway_error(status, leader, UNKNOWN_OUTCOME).into_response()),
    }
}

fn gateway_error(status: StatusCode, leader: &Candidate, problem: &str) -> ErrorResponse {
    ErrorResponse::new(status, format!("the leading scheduler at {} {problem}", leader.http))
}

/// The headers for the leader. The certificate authenticates the request, so passwords are not
/// forwarded. This scheduler has already checked `Origin`, and received the body that `Expect`
/// announces.
fn forwarded_headers(headers: &HeaderMap, own_candidate: &Candidate) -> HeaderMap {
    let mut forwarded = end_to_end(headers);
    for name in [HOST, ORIGIN, CONTENT_LENGTH, AUTHORIZATION, EXPECT] {
        forwarded.remove(name);
    }
    if let Ok(via) = HeaderValue::from_str(&own_candidate.http) {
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
        let own_candidate = Candidate { host: "h1".into(), http: "h1:8080".into(), scheme: None };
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
        let forwarded = forwarded_headers(&headers, &own_candidate);
        let names: Vec<&str> = forwarded.keys().map(HeaderName::as_str).collect();
        assert_eq!(names, ["accept", "x-marathon-via"]);
        assert_eq!(forwarded.get_all(VIA).iter().count(), 2);
    }
}
