//! Asks all load balancers at once.

use super::reply::{self, ErrorResponse, HandlerResult};
use crate::feed::EndpointFeed;
use axum::body::{Body, to_bytes};
use futures::future::join_all;
use mesoform_api::monitoring::{Certificate, CertificateList};
use mesoform_api::routes::{ListCertificates, RouteId};
use mesoform_errors::cause;
use mesoform_gateway::client;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(4);
const MAX_METRICS_BYTES: usize = 32 << 20;

pub struct BalancerClient(reqwest::Client);

pub struct Answers<T> {
    pub received: Vec<T>,
    /// One for each balancer without an answer.
    pub notices: Vec<String>,
}

impl BalancerClient {
    /// `tls` contains this scheduler's certificate, and must accept only balancers as servers.
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn new(tls: &rustls::ClientConfig) -> reqwest::Result<Self> {
        mesoform_client::builder(tls, client::CONNECT_TIMEOUT).timeout(TIMEOUT).build().map(Self)
    }

    pub async fn list_certificates(&self, feed: &EndpointFeed) -> HandlerResult {
        let path = RouteId::ListCertificates.info().path;
        let Answers { received, notices } =
            self.ask_all::<Vec<Certificate>>(feed, "certificates", path, &()).await?;
        Ok(reply::answer(
            ListCertificates,
            CertificateList { certificates: received.concat(), notices },
        ))
    }

    /// `subject` names the data in the notices, as a plural.
    pub async fn ask_all<T: DeserializeOwned>(
        &self,
        feed: &EndpointFeed,
        subject: &str,
        path: &str,
        query: &(impl Serialize + Sync),
    ) -> Result<Answers<T>, ErrorResponse> {
        let apis = feed.balancer_apis().await;
        let apis =
            apis.ok_or_else(|| ErrorResponse::unavailable("no scheduler leads at the moment"))?;
        if apis.is_empty() {
            let message = "the cluster has no load balancer; set mesoform_domain, or add hosts to the group balancers";
            return Err(ErrorResponse::not_found(message));
        }
        let calls = apis.values().map(|address| self.ask(address.as_deref(), path, query));
        let mut answers = Answers { received: Vec::new(), notices: Vec::new() };
        for (host, answer) in apis.keys().zip(join_all(calls).await) {
            match answer {
                Ok(answer) => answers.received.push(answer),
                Err(cause) => answers.notices.push(format!(
                    "the {subject} at the load balancer on {host} are missing: {cause}"
                )),
            }
        }
        Ok(answers)
    }

    /// The host of each balancer that answers, and its metrics.
    pub async fn metrics(&self, feed: &EndpointFeed) -> Vec<(String, String)> {
        let read = |(host, address): (String, Option<String>)| async move {
            let response = self.0.get(client::url(&address?, "/metrics").ok()?).send().await;
            let body = Body::from_stream(response.ok()?.error_for_status().ok()?.bytes_stream());
            Some((
                host,
                String::from_utf8(to_bytes(body, MAX_METRICS_BYTES).await.ok()?.into()).ok()?,
            ))
        };
        let apis = feed.balancer_apis().await.unwrap_or_default();
        join_all(apis.into_iter().map(read)).await.into_iter().flatten().collect()
    }

    async fn ask<T: DeserializeOwned>(
        &self,
        address: Option<&str>,
        path: &str,
        query: &impl Serialize,
    ) -> Result<T, String> {
        let address =
            address.ok_or("it does not report to the scheduler, or has an older version")?;
        let url = client::url(address, path).map_err(|error| error.message)?;
        let response = self.0.post(url).json(query).send().await;
        let response = response
            .and_then(reqwest::Response::error_for_status)
            .map_err(|error| cause(&error))?;
        client::read_json(Body::from_stream(response.bytes_stream())).await
    }
}
