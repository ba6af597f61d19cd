use crate::commands::certificate_request;
use anyhow::{Context as _, bail};
use mesoform_apply::JoiningHost;
use mesoform_identity::{JOIN_PATH, JoinRequest, JoinResponse, Role, pinned_client_config};
use reqwest::StatusCode;
use std::time::Duration;

/// Request timeout per server.
const TIMEOUT: Duration = Duration::from_secs(60);
/// In bytes. A response with five certificates and their CA certificate is about 8 KiB long.
const MAX_RESPONSE_SIZE: usize = 256 << 10;
/// Maximum number of characters of an error message.
const MAX_MESSAGE: usize = 400;

/// Sends requests to join a cluster. Accepts only servers with a certificate of the cluster's root
/// CA.
pub struct EnrolmentClient(reqwest::Client);

/// The answer of a server.
pub enum EnrolmentAnswer {
    Joined(Box<JoinResponse>),
    /// The request is valid, but the host has to wait. Contains the reason.
    Wait(String),
}

impl EnrolmentClient {
    /// If the boot document (user data) lacks the host's settings, the server sends them and thus
    /// decides what the host runs. Such a host trusts only the operator's server (`mesoform
    /// serve`). Other hosts also trust the masters.
    pub fn new(host: &JoiningHost) -> anyhow::Result<Self> {
        let roles: &[Role] = match host.document_lacks_settings() {
            true => &[Role::Enroller],
            false => &[Role::Enroller, Role::Master],
        };
        let (ca_pem, pin, cluster) = (host.ca_pem(), host.pin(), host.cluster());
        let tls = pinned_client_config(ca_pem, pin, cluster, roles, &[b"http/1.1"])?;
        certificate_request::client(&tls, TIMEOUT).map(Self)
    }

    /// Tries the servers in order, and returns the first successful response.
    pub async fn join(
        &self,
        endpoints: &[String],
        request: &JoinRequest,
    ) -> anyhow::Result<EnrolmentAnswer> {
        let body = serde_json::to_string(request)?;
        let mut causes = Vec::new();
        for endpoint in endpoints {
            match self.join_through(endpoint, body.clone()).await {
                Ok(answer) => return Ok(answer),
                Err(error) => causes.push(format!("{endpoint}: {error:#}")),
            }
        }
        if causes.is_empty() {
            bail!("there is no server to ask");
        }
        bail!("{}", causes.join("; "))
    }

    async fn join_through(&self, endpoint: &str, body: String) -> anyhow::Result<EnrolmentAnswer> {
        let url = format!("{}{JOIN_PATH}", endpoint.trim_end_matches('/'));
        let (status, bytes) =
            certificate_request::post(&self.0, &url, body, MAX_RESPONSE_SIZE).await?;
        let text = || String::from_utf8_lossy(&bytes).chars().take(MAX_MESSAGE).collect::<String>();
        match status {
            StatusCode::ACCEPTED => Ok(EnrolmentAnswer::Wait(text())),
            status if status.is_success() => {
                let answer = serde_json::from_slice(&bytes);
                Ok(EnrolmentAnswer::Joined(answer.context("the response is invalid")?))
            }
            status => bail!("{status}: {}", text()),
        }
    }
}
