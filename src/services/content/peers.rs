//! Requests to the other schedulers, and to the leader through this scheduler's own API.

use crate::error::{ContentError, Result};
use http::{Method, StatusCode};
use mesoform_api::{Call, Route};
use mesoform_errors::cause;
use reqwest::{RequestBuilder, Response};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest pause in an answer. A peer is silent while it copies a blob.
const READ_TIMEOUT: Duration = Duration::from_secs(600);
/// For an answer that needs no work.
pub(crate) const QUICK_TIMEOUT: Duration = Duration::from_secs(5);
const LEADER_TIMEOUT: Duration = Duration::from_secs(50);

#[derive(Debug)]
pub(crate) struct Peers {
    client: reqwest::Client,
    pub own: String,
    pub others: Vec<String>,
}

impl Peers {
    pub fn new(tls: &rustls::ClientConfig, own: String, others: Vec<String>) -> Result<Self> {
        let client =
            mesoform_client::builder(tls, CONNECT_TIMEOUT).read_timeout(READ_TIMEOUT).build();
        Ok(Self { client: client.map_err(|error| failure(&own, &error))?, own, others })
    }

    pub fn request(&self, method: Method, address: &str, target: &str) -> RequestBuilder {
        self.client.request(method, format!("https://{address}{target}"))
    }

    pub async fn ask_leader<R: Route<Response: DeserializeOwned>>(
        &self,
        call: Call<R>,
    ) -> Result<R::Response> {
        let request = self.request(call.method, &self.own, &call.target).timeout(LEADER_TIMEOUT);
        read_json(&self.own, call.body.iter().fold(request, RequestBuilder::json)).await
    }
}

/// `None` for the status 404.
pub(crate) async fn send(address: &str, request: RequestBuilder) -> Result<Option<Response>> {
    let response = request.send().await.map_err(|error| failure(address, &error))?;
    match response.status() {
        StatusCode::NOT_FOUND => Ok(None),
        status if status.is_success() => Ok(Some(response)),
        status => {
            let body: Value = response.json().await.unwrap_or_default();
            let cause = body["message"].as_str().map_or_else(|| status.to_string(), str::to_owned);
            Err(ContentError::Peer { address: address.to_owned(), cause })
        }
    }
}

/// An empty answer is read as `null`.
pub(crate) async fn read_json<T: DeserializeOwned>(
    address: &str,
    request: RequestBuilder,
) -> Result<T> {
    let cause = "it lacks the content, or has an earlier version".to_owned();
    let response = send(address, request)
        .await?
        .ok_or(ContentError::Peer { address: address.to_owned(), cause })?;
    let body = response.bytes().await.map_err(|error| failure(address, &error))?;
    serde_json::from_slice(if body.is_empty() { b"null" } else { &body })
        .map_err(|error| failure(address, &error))
}

pub(crate) fn failure(address: &str, error: &(dyn std::error::Error + 'static)) -> ContentError {
    ContentError::Peer { address: address.to_owned(), cause: cause(error) }
}
