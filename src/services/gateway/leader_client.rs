use crate::client::{PROTOCOLS, read_json};
use crate::election::{Election, Leader};
use crate::error::{ApiError, GatewayError};
use crate::forwarding::{Destination, Forwarded, until};
use crate::proxy::{Proxy, ProxyRequest};
use axum::response::Response;
use http::StatusCode;
use mesoform_identity::{Identity, Role};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// How long requests wait for a leader. After a leader has resigned, the next one is elected within this time.
const LEADER_WAIT: Duration = Duration::from_secs(2);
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
        let locate = |election: &Election| -> Destination<Infallible> {
            election.leader.clone().map_or(Destination::Unknown, Destination::Remote)
        };
        let (own, election) = (&self.own_address, self.election.clone());
        match self.proxy.forward_to_leader(own, request, election, locate, LEADER_WAIT).await {
            Forwarded::Answered(response) => Ok(response),
            Forwarded::NoLeader => Err(self.no_leader()),
            Forwarded::Failed(error) => Err(error),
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
        until(&mut self.election.clone(), |election| election.leader.as_ref() != known).await;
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
