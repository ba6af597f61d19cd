//! A client of the scheduler API: the subscription of a framework, and its calls.
//!
//! [`SchedulerClient::subscribe`] finds the leading master (the others redirect to it) and returns
//! a [`Subscription`]. When the subscription ends, it yields [`ClientEvent::Disconnected`] once.
//! The caller decides when to subscribe again.

mod call_sender;
mod connector;
mod error;
mod options;
mod subscription;
#[cfg(test)]
mod tests;

pub use call_sender::CallSender;
pub use error::ClientError;
pub use options::ClientOptions;
pub use subscription::{ClientEvent, Subscription};

use crate::FrameworkInfo;
use crate::scheduler::Call;
use connector::Connector;
use std::time::Duration;

/// The path of the scheduler API.
pub const SCHEDULER_PATH: &str = "/api/v1/scheduler";
/// The header that identifies the subscription to which a call belongs.
pub const STREAM_ID: &str = "Mesos-Stream-Id";
/// The header for [`ClientOptions::quorum`]. Mesos has no such header.
pub const QUORUM: &str = "Mesoform-Quorum";
/// With this header in its response to SUBSCRIBE, a master accepts a JSON list of calls in one request. Mesos and
/// version 0.2 do not.
pub const CALL_LISTS: &str = "Mesoform-Call-Lists";
/// The most calls in such a list.
pub const MAX_LISTED_CALLS: usize = 256;

/// Time limit for a TCP connection. It is short because a host that is down never answers, and the
/// next master is tried only after this time.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit for a response, or for the start of the event stream.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// A client for a set of masters.
#[derive(Debug, Clone)]
pub struct SchedulerClient {
    connector: Connector,
}

impl SchedulerClient {
    /// Creates a client. It sends nothing yet.
    /// # Errors
    /// There are no masters, an address is invalid, or the TLS configuration is unusable.
    pub fn new(options: ClientOptions) -> Result<Self, ClientError> {
        Ok(Self { connector: Connector::new(options)? })
    }

    /// Subscribes the framework at the leading master. Tries the masters in sequence until the
    /// leader accepts or rejects the framework. The first event of the subscription is SUBSCRIBED.
    /// # Errors
    /// No master could be reached, no master is the leader, or the leader rejected the framework.
    /// With several masters, the error comes from the last master that responded.
    pub async fn subscribe(&self, framework: FrameworkInfo) -> Result<Subscription, ClientError> {
        let call = bytes::Bytes::from(connector::encode(&Call::subscribe(framework))?);
        let mut failure = None;
        for master in self.connector.masters() {
            match self.connector.post(master, call.clone(), None).await {
                Ok(reply) => return Subscription::new(self.connector.clone(), reply),
                Err(error) if error.is_refusal() => return Err(error),
                // An error response is more informative than a later master's timeout.
                Err(error) if error.is_unreachable() && failure.is_some() => {}
                Err(error) => failure = Some(error),
            }
        }
        Err(failure.unwrap_or(ClientError::NoMasters))
    }
}
