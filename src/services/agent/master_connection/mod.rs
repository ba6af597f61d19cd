//! Finds the leading master, registers the agent, and reconnects when the connection ends.

mod error;
mod post;
mod session;

pub use error::ConnectionError;

use crate::condition::HostCondition;
use crate::event::Event;
use mesoform_backoff::Backoff;
use mesoform_errors::cause;
use mesoform_mesos::agent_protocol::{
    CONNECT_TIMEOUT, Fenced, PROBE_INTERVAL, PROBE_TIMEOUT, Pong, Report, SUBSCRIBE_PATH, Subscribe,
};
use reqwest::{Client, Response, StatusCode, Url, header};
use rustls::ClientConfig;
use session::Session;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

/// Time limit for a master's response to a request.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum length of a master's error message, in characters.
const MAX_MESSAGE_CHARS: usize = 1000;
/// Maximum number of redirects between masters.
const MAX_REDIRECTS: usize = 4;

/// Messages to the master.
#[derive(Debug, Clone, PartialEq)]
pub enum Outgoing {
    Report(Report),
    Pong(Pong),
    /// Closes the connection: the master no longer leads, or uses another quorum (the key-value
    /// store).
    Disconnect,
    /// Closes the connection, since the master has a wrong view of the agent's reservations.
    RegisterAgain,
}

/// Whether the agent is registered with a master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConnectionState {
    /// The agent is not registered. `last_error`: why the last attempt failed.
    Searching {
        last_error: Option<String>,
    },
    /// The master rejects this agent, since the agent has accepted messages from a master of
    /// another quorum or from a newer leader.
    Fenced {
        message: String,
    },
    Registered {
        master: String,
    },
}

/// Keeps the agent registered with the leading master.
pub struct MasterConnection {
    masters: Vec<Url>,
    tls: Arc<ClientConfig>,
    events: mpsc::Sender<Event>,
    outgoing: mpsc::Receiver<Outgoing>,
    state: watch::Sender<ConnectionState>,
    /// The agent registers again when the attributes of this condition change.
    condition: watch::Receiver<HostCondition>,
    /// Attempts to register that failed since the last registration.
    failures: u32,
    /// Number of attempts that have failed with another error since the last
    /// [`ConnectionError::Fenced`].
    attempts_since_fenced: usize,
}

impl MasterConnection {
    /// Creates a connection to `masters` (`host:port`).
    pub fn new(
        masters: &[String],
        tls: Arc<ClientConfig>,
        events: mpsc::Sender<Event>,
        outgoing: mpsc::Receiver<Outgoing>,
        state: watch::Sender<ConnectionState>,
        condition: watch::Receiver<HostCondition>,
    ) -> Result<Self, ConnectionError> {
        let url = |master: &String| {
            let url = format!("https://{master}{SUBSCRIBE_PATH}");
            url.parse().map_err(|_| ConnectionError::Address { address: master.clone() })
        };
        let masters = masters.iter().map(url).collect::<Result<_, _>>()?;
        let (failures, attempts_since_fenced) = (0, 0);
        Ok(Self {
            masters,
            tls,
            events,
            outgoing,
            state,
            condition,
            failures,
            attempts_since_fenced,
        })
    }

    pub async fn run(mut self, shutdown: CancellationToken) {
        tokio::select! {
            () = shutdown.cancelled() => {}
            () = self.keep_registered() => {}
        }
    }

    async fn keep_registered(&mut self) {
        let mut backoff = Backoff::from_millis(100, 5000);
        loop {
            // The agents do not all ask the same master first.
            let first = rand::random_range(0..self.masters.len().max(1));
            for n in 0..self.masters.len() {
                let master = self.masters[(first + n) % self.masters.len()].clone();
                match self.run_session(master).await {
                    // The agent was registered, so the leader has probably just changed: retry soon.
                    Ok(()) => {
                        backoff.reset();
                        break;
                    }
                    Err(error) => self.record_failure(&error),
                }
            }
            tokio::time::sleep(backoff.next_with_jitter()).await;
        }
    }

    /// Registers with `master`, or the leader that it redirects to, and then exchanges messages until the connection
    /// ends. `Ok`: the agent was registered.
    async fn run_session(&mut self, master: Url) -> Result<(), ConnectionError> {
        // A new client for each attempt, so that no open connection to a dead master is reused.
        let client = self.client()?;
        let mut subscribe = self.subscribe_request().await?;
        let condition = self.condition.borrow().clone();
        subscribe.info = condition.add_to(&subscribe.info);
        let attributes = condition.attributes();
        let (url, response) = subscribe_at(&client, master, &subscribe).await?;
        // Discard messages that were meant for the previous session.
        while self.outgoing.try_recv().is_ok() {}
        let mut session = Session::new(&client, &url, &self.events, &self.state, self.failures);
        let changed = self.condition.wait_for(|condition| condition.attributes() != attributes);
        let ended = tokio::select! {
            ended = session.run(response, &mut self.outgoing) => ended,
            Ok(_) = changed => ConnectionError::ConditionChanged,
        };
        let registered = session.is_registered();
        let _ = self.events.send(Event::Disconnected).await;
        tracing::info!(master = %url.authority(), why = %ended, "the connection ended");
        let searching = ConnectionState::Searching { last_error: Some(ended.to_string()) };
        self.state.send_replace(searching);
        if registered {
            self.failures = 0;
            return Ok(());
        }
        Err(ended)
    }

    fn client(&self) -> Result<Client, ConnectionError> {
        let client = mesoform_client::builder(&self.tls, CONNECT_TIMEOUT)
            .https_only(true)
            .tcp_nodelay(true)
            .tcp_keepalive(PROBE_INTERVAL)
            .http2_keep_alive_interval(PROBE_INTERVAL)
            .http2_keep_alive_timeout(PROBE_TIMEOUT)
            .build();
        client.map_err(|e| ConnectionError::Client { cause: cause(&e) })
    }

    async fn subscribe_request(&self) -> Result<Subscribe, ConnectionError> {
        let (reply, subscription) = oneshot::channel();
        let _ = self.events.send(Event::BuildSubscribeRequest(reply)).await;
        subscription.await.map_err(|_| ConnectionError::AgentStopping)
    }

    /// Records a failed attempt. Logs only the first of consecutive failures, and each change of
    /// the state to `Fenced`. The next registration logs the number of failures.
    fn record_failure(&mut self, error: &ConnectionError) {
        let last_error = error.to_string();
        self.failures = self.failures.saturating_add(1);
        let is_first = self.failures == 1;
        let is_fenced = matches!(error, ConnectionError::Fenced { .. });
        self.attempts_since_fenced =
            if is_fenced { 0 } else { self.attempts_since_fenced.saturating_add(1) };
        // The agent tries all masters in turn, beginning with a random one. If the leader comes first in one round and
        // last in the next, this many attempts at other masters lie in between.
        let max_attempts_between = 2 * self.masters.len().saturating_sub(1);
        let was_fenced_recently = self.attempts_since_fenced <= max_attempts_between;
        self.state.send_if_modified(|state| {
            let new = match error {
                ConnectionError::Fenced { .. } => {
                    ConnectionState::Fenced { message: last_error.clone() }
                }
                // Other masters may be unreachable while the leader refuses the agent.
                _ if was_fenced_recently && matches!(state, ConnectionState::Fenced { .. }) => {
                    return false;
                }
                _ => ConnectionState::Searching { last_error: Some(last_error.clone()) },
            };
            let changed = *state != new;
            if is_first || changed && matches!(new, ConnectionState::Fenced { .. }) {
                tracing::warn!("{last_error}; retrying until a master accepts this agent");
            }
            if changed {
                *state = new;
            }
            changed
        });
    }
}

/// Follows redirects to the leading master, and returns its URL and the response.
async fn subscribe_at(
    client: &Client,
    mut url: Url,
    subscribe: &Subscribe,
) -> Result<(Url, Response), ConnectionError> {
    for _ in 0..MAX_REDIRECTS {
        let master = url.authority().to_owned();
        let sent = client.post(url.clone()).json(subscribe).send();
        let response = tokio::time::timeout(RESPONSE_TIMEOUT, sent).await;
        let response = response.map_err(|_| ConnectionError::Timeout { master: master.clone() })?;
        let response = response.map_err(|e| ConnectionError::Unreachable {
            master: master.clone(),
            cause: cause(&e),
        })?;
        match response.status() {
            StatusCode::OK => return Ok((url, response)),
            StatusCode::TEMPORARY_REDIRECT => url = location(&url, &response)?,
            StatusCode::SERVICE_UNAVAILABLE => return Err(ConnectionError::NoLeader { master }),
            status => return Err(rejection_error(master, status, response).await),
        }
    }
    Err(ConnectionError::RedirectLoop { master: url.authority().to_owned() })
}

/// The URL to which the master at `from` redirects.
fn location(from: &Url, response: &Response) -> Result<Url, ConnectionError> {
    let location = response.headers().get(header::LOCATION).and_then(|value| value.to_str().ok());
    let master = from.authority().to_owned();
    let to = location.and_then(|location| from.join(location).ok());
    // Masters only redirect to each other's port for agents, which always uses TLS.
    let to = to.filter(|to| to.scheme() == "https" && to.has_host());
    to.ok_or(ConnectionError::InvalidRedirect { master })
}

/// The error if `master` rejects this agent.
async fn rejection_error(
    master: String,
    status: StatusCode,
    response: Response,
) -> ConnectionError {
    let message = tokio::time::timeout(RESPONSE_TIMEOUT, response.text()).await;
    let message: String = message.ok().and_then(Result::ok).unwrap_or_default();
    if let (StatusCode::CONFLICT, Ok(fenced)) = (status, serde_json::from_str::<Fenced>(&message)) {
        let message = fenced.message.chars().take(MAX_MESSAGE_CHARS).collect();
        return ConnectionError::Fenced { master, message };
    }
    ConnectionError::Refused {
        master,
        status,
        message: message.chars().take(MAX_MESSAGE_CHARS).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Settings for a client that connects to no server.
    pub(super) fn unused_tls() -> ClientConfig {
        let provider = mesoform_tls::provider();
        let tls = ClientConfig::builder_with_provider(provider);
        let tls = tls.with_safe_default_protocol_versions().unwrap();
        tls.with_root_certificates(rustls::RootCertStore::empty()).with_no_client_auth()
    }

    #[test]
    fn an_unreachable_master_does_not_hide_that_the_leader_refuses_the_agent() {
        let tls = Arc::new(unused_tls());
        let (state, mut seen) = watch::channel(ConnectionState::Searching { last_error: None });
        let (events, outgoing) = (mpsc::channel(1).0, mpsc::channel(1).1);
        let condition = watch::channel(HostCondition::default()).1;
        let masters = ["m1:1", "m2:1"].map(str::to_owned);
        let mut connection =
            MasterConnection::new(&masters, tls, events, outgoing, state, condition).unwrap();
        let fenced = ConnectionError::Fenced { master: "m1:1".into(), message: "no".into() };
        let unreachable =
            ConnectionError::Unreachable { master: "m2:1".into(), cause: "refused".into() };

        connection.record_failure(&unreachable);
        connection.record_failure(&fenced);
        assert!(matches!(*seen.borrow_and_update(), ConnectionState::Fenced { .. }));
        // In each round, the agent may begin with a different master.
        for error in [&unreachable, &unreachable, &fenced, &fenced, &unreachable] {
            connection.record_failure(error);
            assert!(
                !seen.has_changed().unwrap(),
                "the state stays `Fenced`, so nothing is logged again"
            );
        }
        for _ in 0..2 {
            connection.record_failure(&unreachable);
        }
        assert!(matches!(*seen.borrow(), ConnectionState::Searching { .. }));
    }
}
