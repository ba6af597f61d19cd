//! The client of a cluster's API, for all commands that use it.
//!
//! | file | job |
//! |---|---|
//! | `cluster.rs`, `url.rs` | find the schedulers, from an inventory, a data folder or `--url` |
//! | `access.rs` | which servers to trust, and which credentials to send |
//! | `connector.rs` | connect to the scheduler that answers first, directly or through `tunnel.rs` |
//! | this file | send requests, and repeat those without an effect while schedulers fail |

mod access;
mod cluster;
mod connector;
mod error;
mod events;
mod race;
mod tunnel;
mod url;

#[cfg(test)]
mod tests;

pub use cluster::is_cluster_of_folder;
pub use error::ErrorResponse;
pub use events::EventStream;

use crate::cli::ApiOptions;
use anyhow::{Context as _, anyhow};
use axum::body::{Body, Bytes, to_bytes};
use axum::http::{HeaderValue, Method, Request, Response, StatusCode, header};
use connector::Connector;
use hyper_util::rt::TokioIo;
use mesoform_api::{Call, Route};
use mesoform_cluster::RunError;
use mesoform_transport::ByteStream;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// A connection to a port in the cluster.
pub type Stream = Box<dyn ByteStream>;

/// Time limit for the headers of a response. A scheduler waits up to 45 s for its leader.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// The same for a read, after which another scheduler is asked.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit for a body of JSON.
const BODY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a request is repeated. This covers an election after the leader's host has failed.
const RETRY_PERIOD: Duration = Duration::from_secs(15);
const RETRY_DELAY: Duration = Duration::from_millis(300);
const MAX_BODY_BYTES: usize = 256 << 20;

/// Sends requests to any scheduler of a cluster. Clones share their connections.
#[derive(Clone)]
pub struct ApiClient(Arc<Connector>, Arc<Doubt>);

/// What a terminal is asked before the first change.
type Doubt = tokio::sync::Mutex<Option<String>>;

impl ApiClient {
    /// Finds the cluster and its credentials. The first request connects to it.
    ///
    /// # Errors
    /// There is no cluster, or its inventory, CA or token cannot be read.
    pub async fn new(options: &ApiOptions) -> anyhow::Result<Self> {
        let doubt = if options.names_cluster() { None } else { super::find_cluster::doubt() };
        Ok(Self(Arc::new(Connector::new(cluster::find(options).await?)), Arc::new(doubt.into())))
    }

    /// The name of the cluster, or its URL.
    pub fn cluster(&self) -> &str {
        &self.0.cluster.name
    }

    /// The folder of `mesoform_secrets`, if an inventory names one.
    pub fn secrets_folder(&self) -> Option<&std::path::Path> {
        self.0.cluster.secrets.as_deref()
    }

    /// The folder with the keys of the cluster, if an inventory chose it.
    pub fn state_folder(&self) -> Option<&std::path::Path> {
        self.0.cluster.state_folder.as_deref()
    }

    /// The inventories that were read to find the cluster.
    pub fn inventories(&self) -> &[String] {
        &self.0.cluster.inventories
    }

    /// Whether requests go through SSH.
    pub async fn uses_ssh(&self) -> anyhow::Result<bool> {
        self.get::<Value>("/v2/leader").await?;
        Ok(self.0.uses_ssh())
    }

    /// The options that select this cluster, each after a space, for commands in messages.
    pub fn options(&self) -> &str {
        &self.0.cluster.options
    }

    /// Calls one of mesoform's own routes. A change takes effect at most once.
    ///
    /// # Errors
    /// Same as [`Self::get`].
    pub async fn ask<R>(&self, call: Call<R>) -> anyhow::Result<R::Response>
    where
        R: Route<Response: DeserializeOwned>,
    {
        match call.method == Method::GET {
            true => self.get(&call.target).await,
            false => self.call(call.method, &call.target, call.body.as_ref()).await,
        }
    }

    /// Reads JSON.
    ///
    /// # Errors
    /// No scheduler answers, or the answer is an [`ErrorResponse`].
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        read_json(self.open(path).await?).await
    }

    /// Asks what `call` would change.
    pub async fn dry_run<R>(&self, call: Call<R>) -> anyhow::Result<R::Response>
    where
        R: Route<Response: DeserializeOwned>,
    {
        let Call { method, target, body, .. } = call.with("dryRun", true);
        let build = || json_request(method.clone(), &target, body.as_ref());
        read_json(self.read(build, RESPONSE_TIMEOUT).await?).await
    }

    /// Sends a change. Repeats it only if the scheduler answers that it had no effect. An empty answer is read as `null`.
    ///
    /// # Errors
    /// Same as [`Self::get`].
    pub async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> anyhow::Result<T> {
        self.begin_change().await?;
        let deadline = Instant::now() + RETRY_PERIOD;
        loop {
            let response = self.send(json_request(method.clone(), path, body)?).await?;
            if !asks_for_repetition(&response) || Instant::now() >= deadline {
                return read_json(self.check_status(response).await?).await;
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// Names the cluster, and makes sure that it is the one that the user means.
    pub async fn begin_change(&self) -> anyhow::Result<()> {
        let mut doubt = self.1.lock().await;
        if let Some(doubt) = doubt.as_deref() {
            cluster::confirm_local(doubt).await?;
        }
        *doubt = None;
        super::find_cluster::announce_change(self.cluster());
        Ok(())
    }

    /// Returns the body of a `GET`, which may stream for any time.
    ///
    /// # Errors
    /// Same as [`Self::get`].
    pub async fn open(&self, path: &str) -> anyhow::Result<Body> {
        self.read(|| json_request(Method::GET, path, None), READ_TIMEOUT).await
    }

    /// Subscribes to server-sent events.
    ///
    /// # Errors
    /// Same as [`Self::get`].
    pub async fn events(&self, path: &str) -> anyhow::Result<EventStream> {
        let request = || Request::get(path).header(header::ACCEPT, "text/event-stream");
        let build = || Ok(request().body(Body::empty())?);
        Ok(EventStream::new(self.read(build, READ_TIMEOUT).await?))
    }

    /// Sends a `POST` that switches the connection to `protocol`.
    ///
    /// # Errors
    /// Same as [`Self::get`].
    pub async fn upgrade(&self, path: &str, protocol: &str) -> anyhow::Result<Stream> {
        self.upgrade_with(path, None, protocol).await
    }

    /// Same as [`Self::upgrade`], with a body.
    pub async fn upgrade_with(
        &self,
        path: &str,
        body: Option<&Value>,
        protocol: &str,
    ) -> anyhow::Result<Stream> {
        let mut request = json_request(Method::POST, path, body)?;
        request.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
        request.headers_mut().insert(header::UPGRADE, protocol.parse()?);
        let response = self.send(request).await?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            return Err(ErrorResponse::read(response, &self.0.cluster).await.into());
        }
        let upgraded = hyper::upgrade::on(response).await.context("the upgrade failed")?;
        Ok(Box::new(TokioIo::new(upgraded)))
    }

    /// Sends a request whose URI is only a path and a query, with the credentials. Returns a
    /// response with any status.
    ///
    /// # Errors
    /// No scheduler can be reached, or the connection was lost.
    pub async fn send(&self, request: Request<Body>) -> anyhow::Result<Response<Body>> {
        let is_read = request.method().is_safe();
        self.0.send(request, RESPONSE_TIMEOUT).await?.map_err(|cause| {
            let advice = if is_read { "" } else { "; it is unknown whether a change was made" };
            RunError::Unreachable(format!("{cause}{advice}")).into()
        })
    }

    /// Repeats a request without effects until a scheduler with a leader answers it.
    async fn read(
        &self,
        build: impl Fn() -> anyhow::Result<Request<Body>>,
        limit: Duration,
    ) -> anyhow::Result<Body> {
        let deadline = Instant::now() + RETRY_PERIOD;
        loop {
            let cause = match self.0.send(build()?, limit).await? {
                Ok(response) if is_temporary(response.status()) => {
                    ErrorResponse::read(response, &self.0.cluster).await.message
                }
                Ok(response) => return self.check_status(response).await,
                Err(cause) => cause,
            };
            if Instant::now() >= deadline {
                return Err(RunError::Unreachable(cause).into());
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// The body of a successful response.
    ///
    /// # Errors
    /// An [`ErrorResponse`].
    pub async fn check_status(&self, response: Response<Body>) -> anyhow::Result<Body> {
        match response.status().is_success() {
            true => Ok(response.into_body()),
            false => Err(ErrorResponse::read(response, &self.0.cluster).await.into()),
        }
    }
}

/// Encodes a value for the query of a URL.
pub fn query_value(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

/// Whether another scheduler, or the same one after an election, may answer.
fn is_temporary(status: StatusCode) -> bool {
    use StatusCode as S;
    [S::BAD_GATEWAY, S::SERVICE_UNAVAILABLE, S::GATEWAY_TIMEOUT].contains(&status)
}

/// A scheduler sends this header only if the request has changed nothing.
fn asks_for_repetition(response: &Response<Body>) -> bool {
    response.status() == StatusCode::SERVICE_UNAVAILABLE
        && response.headers().contains_key(header::RETRY_AFTER)
}

fn json_request(method: Method, path: &str, body: Option<&Value>) -> anyhow::Result<Request<Body>> {
    let json = HeaderValue::from_static("application/json");
    let request = Request::builder().method(method).uri(path).header(header::ACCEPT, &json);
    Ok(match body {
        Some(body) => request.header(header::CONTENT_TYPE, json).body(body.to_string().into())?,
        None => request.body(Body::empty())?,
    })
}

async fn read_body(body: Body) -> anyhow::Result<Bytes> {
    let cause = match timeout(BODY_TIMEOUT, to_bytes(body, MAX_BODY_BYTES)).await {
        Ok(Ok(bytes)) => return Ok(bytes),
        Ok(Err(error)) => mesoform_errors::cause(&error),
        Err(_) => "timed out".to_owned(),
    };
    Err(RunError::Unreachable(format!("the scheduler's answer is incomplete: {cause}")).into())
}

async fn read_json<T: DeserializeOwned>(body: Body) -> anyhow::Result<T> {
    let bytes = read_body(body).await?;
    let json: &[u8] = if bytes.is_empty() { b"null" } else { &bytes };
    serde_json::from_slice(json)
        .map_err(|error| anyhow!("the answer is not that of a mesoform scheduler: {error}"))
}
