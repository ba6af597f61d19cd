//! Sends claims to the leading master.

use crate::OverlayError;
use mesoform_errors::cause;
use mesoform_identity::{Identity, Role};
use mesoform_subnets::{CLAIM_PATH, CLAIM_WAIT, Claim, Leases};
use reqwest::{Client, StatusCode};
use std::time::Duration;

/// Time limit for a connection, and interval of the pings that detect a master whose host has failed.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for a response, in addition to the time that the master waits for a change.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

pub struct Masters {
    client: Client,
    /// `host:port` of each master. The first one has answered last.
    addresses: Vec<String>,
}

impl Masters {
    pub fn new(addresses: &[String], identity: &Identity) -> Result<Self, OverlayError> {
        let tls = identity.client_config_to(&[Role::Master], &[b"h2", b"http/1.1"])?;
        let client = mesoform_client::builder(&tls, CONNECT_TIMEOUT)
            .https_only(true)
            .http2_keep_alive_interval(CONNECT_TIMEOUT)
            .http2_keep_alive_timeout(CONNECT_TIMEOUT)
            .timeout(CLAIM_WAIT + RESPONSE_TIMEOUT)
            .build()
            .map_err(|e| OverlayError::Client { cause: cause(&e) })?;
        Ok(Self { client, addresses: addresses.to_vec() })
    }

    /// Tries each master once. `None`: the digest in `claim` is current.
    pub async fn claim(&mut self, claim: &Claim) -> Result<Option<Leases>, ClaimError> {
        let mut error = ClaimError::NoLeader("no master leads".into());
        for _ in 0..self.addresses.len() {
            let master = &self.addresses[0];
            match self.post(master, claim).await {
                Ok(Reply::Leases(leases)) => return Ok(leases),
                Ok(Reply::Refused(message)) => return Err(ClaimError::Refused(message)),
                Ok(Reply::NotLeader) => {}
                Err(cause) => error = ClaimError::NoLeader(format!("{master}: {cause}")),
            }
            self.addresses.rotate_left(1);
        }
        Err(error)
    }

    async fn post(&self, master: &str, claim: &Claim) -> Result<Reply, String> {
        let sent = self.client.post(format!("https://{master}{CLAIM_PATH}")).json(claim).send();
        let response = sent.await.map_err(|e| cause(&e))?;
        Ok(match response.status() {
            StatusCode::OK => Reply::Leases(Some(response.json().await.map_err(|e| cause(&e))?)),
            StatusCode::NO_CONTENT => Reply::Leases(None),
            StatusCode::TEMPORARY_REDIRECT => Reply::NotLeader,
            StatusCode::CONFLICT => Reply::Refused(response.text().await.map_err(|e| cause(&e))?),
            status => {
                let text = response.text().await.unwrap_or_default();
                return Err(format!("{status} {}", text.lines().next().unwrap_or_default()));
            }
        })
    }
}

enum Reply {
    Leases(Option<Leases>),
    Refused(String),
    NotLeader,
}

/// Why a claim has failed, as a message for operators.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClaimError {
    /// The network continues with the last leases.
    NoLeader(String),
    /// This host has no valid subnet.
    Refused(String),
}
