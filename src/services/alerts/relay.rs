//! Lets another scheduler call a receiver that the leader cannot reach.

use crate::receiver::{Failure, Receiver};
use crate::tracker::Alert;
use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Kind, Problem, ReceiverStatus};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Takes a [`RelayRequest`] from another scheduler.
pub const RELAY_PATH: &str = "/mesoform/problems/relay";
/// Longer than the other scheduler's own call.
const TIMEOUT: Duration = Duration::from_secs(12);

#[derive(Debug, Clone)]
pub struct Sender {
    pub cluster: String,
    /// With the certificate of this scheduler.
    pub client: reqwest::Client,
    /// `host:port` of the other schedulers.
    pub peers: Vec<String>,
}

/// It has no URL, so that a scheduler calls only the receivers in its own copy of the secrets.
#[derive(Debug, Serialize, Deserialize)]
pub struct RelayRequest {
    receiver: String,
    alerts: Vec<Alert>,
}

impl Sender {
    /// Sends a made-up problem, or a heartbeat.
    pub async fn test(&self, receiver: &Receiver) -> ReceiverStatus {
        let problem =
            Problem::new(Kind::Test, "", "this is a test of notifications", "nothing to do");
        let alert = Alert::new(problem, Timestamp::now());
        let error = self.send(receiver, &[alert]).await.err().map(|failure| failure.cause);
        ReceiverStatus { name: receiver.name(), error }
    }

    /// The error is that of this scheduler's own call.
    pub(crate) async fn send(&self, receiver: &Receiver, alerts: &[Alert]) -> Result<(), Failure> {
        let failure = match receiver.send(&self.cluster, alerts).await {
            Err(failure) if failure.is_unreachable => failure,
            result => return result,
        };
        let request = RelayRequest { receiver: receiver.id(), alerts: alerts.to_vec() };
        for peer in &self.peers {
            let call = self.client.post(format!("https://{peer}{RELAY_PATH}")).json(&request);
            let response = call.timeout(TIMEOUT).send().await;
            if response.is_ok_and(|response| response.status().is_success()) {
                let (receiver, cause) = (receiver.name(), failure.cause);
                tracing::warn!(receiver, cause, peer, "another scheduler has sent a notification");
                return Ok(());
            }
        }
        Err(failure)
    }
}

impl RelayRequest {
    /// # Errors
    /// None of `receivers` is meant, or the call fails.
    pub async fn send(self, cluster: &str, receivers: &[Receiver]) -> Result<(), String> {
        let receiver = receivers.iter().find(|receiver| receiver.id() == self.receiver);
        let receiver = receiver.ok_or("this scheduler does not know the receiver")?;
        receiver.send(cluster, &self.alerts).await.map_err(|failure| failure.cause)
    }
}
