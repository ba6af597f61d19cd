use super::cause::{cause, is_from_api};
use super::remedy::{self, Remedies};
use super::retries::{AttemptFailure, Retries};
use crate::ProviderError;
use jiff::Timestamp;
use mesoform_download::{ClientSettings, Proxies, cause as cause_of};
use mesoform_identity::Secret;
use reqwest::header::{ACCEPT, CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Method, Response, StatusCode, Url};
use serde_json::Value;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a response, in bytes. A page of 100 machines has less than 2 MiB.
const MAX_RESPONSE: usize = 32 << 20;

/// The address of an API, and the credentials for it.
#[derive(Debug, Clone)]
pub struct Endpoint {
    /// The name of the provider in messages.
    pub service: &'static str,
    /// Without a slash at the end.
    pub url: String,
    /// The header for the token, and the prefix of its value.
    pub header: (&'static str, &'static str),
    pub token: Secret,
    /// The environment variable for the token, for messages.
    pub variable: &'static str,
    pub remedies: Remedies,
}

/// A client for one provider's API.
pub struct Client {
    http: reqwest::Client,
    endpoint: Endpoint,
    retries: Retries,
}

/// A request.
pub(crate) struct Call<'a> {
    pub method: Method,
    pub path: &'a str,
    pub query: &'a [(&'a str, &'a str)],
    pub body: Option<&'a Value>,
    /// Whether the request can be repeated after a lost response.
    pub idempotent: bool,
}

impl<'a> Call<'a> {
    pub fn get(path: &'a str, query: &'a [(&'a str, &'a str)]) -> Self {
        Self { method: Method::GET, path, query, body: None, idempotent: true }
    }

    /// A POST request, which is not repeated after a lost response, since it may create or start
    /// something. `body` is `None` for routes that take no parameters.
    pub fn post(path: &'a str, body: Option<&'a Value>) -> Self {
        Self { method: Method::POST, path, query: &[], body, idempotent: false }
    }

    pub fn put(path: &'a str, body: &'a Value) -> Self {
        Self { method: Method::PUT, path, query: &[], body: Some(body), idempotent: true }
    }

    pub fn delete(path: &'a str) -> Self {
        Self { method: Method::DELETE, path, query: &[], body: None, idempotent: true }
    }

    pub fn name(&self) -> String {
        format!("{} {}", self.method, self.path)
    }
}

/// Why an attempt failed, and the error to return if no further attempt follows.
type FailedAttempt = (AttemptFailure, ProviderError);

impl Client {
    /// # Errors
    /// The token has characters that a header cannot contain, or the URL of a proxy is invalid.
    pub fn new(endpoint: Endpoint, retries: Retries) -> Result<Self, String> {
        let (name, prefix) = endpoint.header;
        let value = HeaderValue::from_str(&format!("{prefix}{}", endpoint.token.expose()));
        let mut value =
            value.map_err(|_| "the token contains characters that are not allowed".to_owned())?;
        value.set_sensitive(true);
        let headers = HeaderMap::from_iter([
            (HeaderName::from_static(name), value),
            (ACCEPT, HeaderValue::from_static("application/json")),
        ]);
        let settings = ClientSettings {
            connect_timeout: CONNECT_TIMEOUT,
            // Following a redirect could send the token to another server.
            follows_redirects: false,
            ..ClientSettings::new(Proxies::of_this_process(), retries.timeout)
        };
        let http =
            settings.build(|client| client.default_headers(headers).timeout(retries.timeout));
        let http = http.map_err(|error| error.to_string())?;
        Ok(Self { http, endpoint, retries })
    }

    pub(crate) fn service(&self) -> &'static str {
        self.endpoint.service
    }

    /// Sends a request, and repeats it after temporary errors if this is safe. Returns the JSON of the response, or null
    /// if it has no body, or if the response to a successful order cannot be read.
    pub(crate) async fn call(&self, call: Call<'_>) -> Result<Value, ProviderError> {
        let mut attempt = 1;
        loop {
            let (failure, error) = match self.attempt(&call).await {
                Ok(result) => return result,
                Err(failed) => failed,
            };
            attempt += 1;
            match self.retries.pause(failure, call.idempotent, attempt) {
                Some(pause) => tokio::time::sleep(pause).await,
                None => return Err(error),
            }
        }
    }

    /// An error for a successful response that cannot be used.
    pub(crate) fn malformed(&self, request: &str, cause: &str) -> ProviderError {
        let (service, request, cause) = (self.service(), request.to_owned(), cause.to_owned());
        ProviderError::Malformed { service, request, cause }
    }

    /// Wraps an error that came after the provider had accepted a request, which must not be sent again.
    pub(crate) fn unconfirmed(&self, error: &ProviderError) -> ProviderError {
        let (service, request, cause) =
            (self.service(), "the request".to_owned(), error.to_string());
        ProviderError::Lost { service, request, cause }
    }

    /// Converts an error that came after the provider had accepted other machines of the same order.
    pub(crate) fn incomplete(&self, error: ProviderError) -> ProviderError {
        let (cause, remedy) = match error {
            ProviderError::Lost { .. } => return error,
            ProviderError::Refused { status, cause, remedy, .. } => {
                (format!("{cause} (HTTP {status})"), remedy)
            }
            error => (error.to_string(), None),
        };
        ProviderError::NotCreated { service: self.service(), cause, remedy }
    }

    /// What the operator can do about an error that the provider reports after it has accepted a request.
    pub(crate) fn remedy(&self, cause: &str) -> Option<&'static str> {
        remedy::for_cause(self.endpoint.remedies, cause)
    }

    /// Sends the request once. The outer error is a failure after which a retry may succeed. The
    /// inner result is final.
    async fn attempt(
        &self,
        call: &Call<'_>,
    ) -> Result<Result<Value, ProviderError>, FailedAttempt> {
        let request = self.http.request(call.method.clone(), self.url(call));
        let request = match call.body {
            Some(body) => request.json(body),
            // Servers may require `Content-Length`, and hyper omits it for an empty body.
            None if call.method == Method::POST => request.header(CONTENT_LENGTH, "0"),
            None => request,
        };
        let response = request.send().await.map_err(|error| self.send_error(call, &error))?;
        let (status, headers) = (response.status(), response.headers().clone());
        let body =
            body(response).await.map_err(|cause| (AttemptFailure::Lost, self.lost(call, cause)))?;
        if !status.is_success() {
            let cause = cause(status, self.without_token(&body).as_bytes());
            // The API answers 503 if it has no free hardware. Other 5xx can come from a proxy, and the API may still carry
            // out the request.
            let is_refused = status == StatusCode::SERVICE_UNAVAILABLE && is_from_api(&body);
            let now = Timestamp::now();
            return match AttemptFailure::of_response(status.as_u16(), &headers, &cause, now) {
                Some(AttemptFailure::ServerError) if !call.idempotent && !is_refused => {
                    let cause = format!("{cause} (HTTP {})", status.as_u16());
                    Err((AttemptFailure::ServerError, self.lost(call, cause)))
                }
                Some(failure) => Err((failure, self.refusal(call, status, cause))),
                None => Ok(Err(self.refusal(call, status, cause))),
            };
        }
        if body.iter().all(u8::is_ascii_whitespace) {
            return Ok(Ok(Value::Null));
        }
        Ok(match serde_json::from_slice(&body) {
            // Ignore an unreadable response: the provider has carried out the request, which must
            // not be repeated.
            Err(_) if !call.idempotent => Ok(Value::Null),
            read => read.map_err(|error| self.malformed(&call.name(), &error.to_string())),
        })
    }

    /// Redacts the token, since an error from the API or a proxy may repeat the request's headers.
    fn without_token(&self, body: &[u8]) -> String {
        let text = String::from_utf8_lossy(body);
        match self.endpoint.token.expose() {
            "" => text.into_owned(),
            token => text.replace(token, "(token)"),
        }
    }

    fn url(&self, call: &Call<'_>) -> String {
        let url = format!("{}{}", self.endpoint.url, call.path);
        // Without parameters, the parsed URL would end with `?`.
        match Url::parse_with_params(&url, call.query) {
            Ok(with_query) if !call.query.is_empty() => with_query.to_string(),
            _ => url,
        }
    }

    fn send_error(&self, call: &Call<'_>, error: &reqwest::Error) -> FailedAttempt {
        if !error.is_connect() {
            return (AttemptFailure::Lost, self.lost(call, cause_of(error)));
        }
        let (service, url) = (self.service(), self.endpoint.url.clone());
        (
            AttemptFailure::NotSent,
            ProviderError::Unreachable { service, url, cause: cause_of(error) },
        )
    }

    fn lost(&self, call: &Call<'_>, cause: String) -> ProviderError {
        let service = self.service();
        // A request that only reads has changed nothing.
        if call.method == Method::GET {
            return ProviderError::Unreachable { service, url: self.endpoint.url.clone(), cause };
        }
        ProviderError::Lost { service, request: call.name(), cause }
    }

    fn refusal(&self, call: &Call<'_>, status: StatusCode, cause: String) -> ProviderError {
        let (service, variable) = (self.service(), self.endpoint.variable);
        let status = status.as_u16();
        // Ignore the matched remedy for a rate limit (429), whose message may look like a quota
        // error.
        let known = remedy::for_cause(self.endpoint.remedies, &cause).filter(|_| status != 429);
        match (status, known) {
            (401, _) | (403, None) => ProviderError::Token { service, status, cause, variable },
            (_, known) => {
                let remedy = known.or_else(|| remedy::for_status(status, call.path));
                ProviderError::Refused { service, request: call.name(), status, cause, remedy }
            }
        }
    }
}

async fn body(mut response: Response) -> Result<Vec<u8>, String> {
    let mut body = Vec::new();
    while let Some(piece) = response.chunk().await.map_err(|error| cause_of(&error))? {
        body.extend_from_slice(&piece);
        if body.len() > MAX_RESPONSE {
            return Err(format!("its response has more than {MAX_RESPONSE} bytes"));
        }
    }
    Ok(body)
}
