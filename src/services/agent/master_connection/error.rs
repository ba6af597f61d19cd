use reqwest::StatusCode;
use std::time::Duration;
use thiserror::Error;

/// Why the agent is not connected to a leading master.
#[derive(Debug, Error)]
pub enum ConnectionError {
    #[error("'{address}' is not host:port; correct it under `masters` in the settings")]
    Address { address: String },
    #[error("cannot create the HTTP client: {cause}")]
    Client { cause: String },
    #[error("the master {master} cannot be reached: {cause}")]
    Unreachable { master: String, cause: String },
    #[error("the master {master} does not respond")]
    Timeout { master: String },
    #[error("no master leads at the moment, according to {master}")]
    NoLeader { master: String },
    #[error("the masters redirect in a loop; the last one was {master}")]
    RedirectLoop { master: String },
    #[error("the master {master} sent an invalid redirect")]
    InvalidRedirect { master: String },
    /// The master does not accept the registration, for example because the host name is not that of the certificate.
    #[error("the master {master} rejects this agent ({status}): {message}")]
    Refused { master: String, status: StatusCode, message: String },
    /// The agent would refuse the master's messages, since the agent has accepted messages from a
    /// newer leader, or from masters that use another quorum (the key-value store).
    #[error("the master {master} rejects this agent: {message}")]
    Fenced { master: String, message: String },
    #[error("the master closed the connection")]
    StreamEnded,
    #[error("the connection failed: {cause}")]
    StreamBroke { cause: String },
    #[error("the master sent nothing for {0:?}")]
    NoPing(Duration),
    #[error("the master sent an invalid message: {cause}")]
    InvalidMessage { cause: String },
    #[error("the master's first message was not a registration")]
    NotRegistered,
    #[error("the master requires this agent to register again")]
    RegisterAgain,
    #[error("the agent could not apply operations on reservations, and registers again")]
    OperationsFailed,
    #[error("the master does not accept status reports: {cause}")]
    Report { cause: String },
    #[error("the kinds of tasks that this host can start have changed")]
    ConditionChanged,
    #[error("the master does not lead any more")]
    Deposed,
    #[error("the agent is stopping")]
    AgentStopping,
}
