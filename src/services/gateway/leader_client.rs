use crate::client::{PROTOCOLS, read_json};
use crate::election::{Election, Leader};
use crate::error::{ApiError, GatewayError};
use crate::proxy::{Proxy, ProxyRequest};
use axum::response::Response;
use http::StatusCode;
use mesoform_identity::{Identity, Role};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// How long requests wait for a leader. After a leader has resigned, the next one is elected within this time.
const LEADER_WAIT: Duration = Duration::from_secs(2);
/// The pause before the same leader is asked again. It may still be loading its records.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How long a deposed leader may take to finish its responses.
const DEPOSED_GRACE_PERIOD: Duration = Duration::from_secs(1);
/// Time limit for a read of the gateway itself, with the wait for a leader.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends requests to the current leader of the masters or of the schedulers.
#[derive(Debug, Clone)]
pub struct LeaderClient {
    pub proxy: Proxy,
    pub election: watch::Receiver<Election>,
    /// `host:port` of this service's public API.
    own_address: String,
}

#[derive(Deserialize)]
struct ErrorBody {
    message: String,
}

impl LeaderClient {
    pub fn new(
        role: Role,
        election: watch::Receiver<Election>,
        identity: &Identity,
        own_address: &str,
    ) -> Result<Self, GatewayError> {
        let tls = identity.client_config_to(&[role], PROTOCOLS)?;
        Ok(Self { proxy: Proxy::new(role, &tls)?, election, own_address: own_address.to_owned() })
    }

    pub fn leader(&self) -> Option<Leader> {
        self.election.borrow().leader.clone()
    }

    /// The leader's response. A request that had no effect is sent again, also to the next leader.
    pub async fn forward(&self, request: &ProxyRequest) -> Result<Response, ApiError> {
        let deadline = Instant::now() + LEADER_WAIT;
        loop {
            let Some(leader) = self.leader() else {
                let elected = timeout_at(deadline, self.wait_until_replaced(None)).await;
                elected.map_err(|_| self.no_leader())?;
                continue;
            };
            // If the leader's host crashes, the TCP connection is not closed, so also watch the election.
            let deposed = async {
                self.wait_until_replaced(Some(&leader)).await;
                sleep(DEPOSED_GRACE_PERIOD).await;
            };
            let forwarded = tokio::select! {
                forwarded = self.proxy.forward(&self.own_address, &leader, request) => forwarded,
                () = deposed => match request.is_read() {
                    true => continue,
                    false => Ok(self.proxy.unknown_outcome(&leader)),
                },
            };
            let is_replaced = self.leader().is_some_and(|current| current != leader);
            if forwarded.is_ok() || (Instant::now() >= deadline && !is_replaced) {
                return forwarded;
            }
            let _ = timeout(RETRY_DELAY, self.wait_until_replaced(Some(&leader))).await;
        }
    }

    /// Sends `GET target` to the leader. An error response of the leader becomes the error.
    pub async fn get(&self, target: &str) -> Result<Response, ApiError> {
        let invalid = |error| ApiError::bad_request(format!("the request is not valid: {error}"));
        let uri = target.parse::<http::Uri>().map_err(invalid)?;
        let response = self.forward(&ProxyRequest { uri, ..ProxyRequest::default() }).await?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        Err(match read_json::<ErrorBody>(response.into_body()).await {
            Ok(body) => ApiError::new(status, body.message),
            Err(_) => self.bad_answer(&format!(
                "status {status}; if it runs an older version, upgrade it with `mesoform up`"
            )),
        })
    }

    pub async fn get_json<T: DeserializeOwned>(&self, target: &str) -> Result<T, ApiError> {
        let read = async {
            let body = self.get(target).await?.into_body();
            read_json(body).await.map_err(|cause| self.bad_answer(&cause))
        };
        let no_answer =
            |_| self.bad_answer(&format!("no answer within {} s", READ_TIMEOUT.as_secs()));
        timeout(READ_TIMEOUT, read).await.map_err(no_answer)?
    }

    /// Waits until the leader is another one than `known`.
    pub async fn wait_until_replaced(&self, known: Option<&Leader>) {
        let mut election = self.election.clone();
        let is_closed =
            election.wait_for(|election| election.leader.as_ref() != known).await.is_err();
        if is_closed {
            std::future::pending().await
        }
    }

    fn no_leader(&self) -> ApiError {
        let role = self.proxy.role();
        let message = format!(
            "no {role} leads at the moment, so that nothing was changed; try again in a few seconds, or run \
             `mesoform status`"
        );
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }

    fn bad_answer(&self, cause: &str) -> ApiError {
        ApiError::bad_gateway(format!("the leading {} cannot be read: {cause}", self.proxy.role()))
    }
}
