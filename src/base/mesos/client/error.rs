use crate::recordio::RecordIoError;
use std::time::Duration;
use thiserror::Error;

/// Why a subscription or a call failed.
#[derive(Debug, Error)]
pub enum ClientError {
    #[error("the list of masters is empty; add at least one as host:port")]
    NoMasters,
    #[error("'{text}' is not the address of a master: {cause}; write host:port or a URL")]
    Address { text: String, cause: String },
    #[error("cannot create the HTTP client: {cause}")]
    Setup { cause: String },
    #[error("cannot connect to {master}: {cause}")]
    Unreachable { master: String, cause: String },
    #[error("{master} did not answer within {} s", after.as_secs())]
    Timeout { master: String, after: Duration },
    #[error("{master} redirects to '{location}', which is invalid: {cause}")]
    Redirect { master: String, location: String, cause: &'static str },
    #[error("{master} answered {status}: {body}")]
    Refused { master: String, status: u16, body: String },
    #[error("{master} sent an invalid event: {cause}")]
    Stream { master: String, cause: String },
    #[error("{master} sent an invalid event stream: {source}")]
    RecordIo { master: String, source: RecordIoError },
    #[error(
        "{master} closed the event stream{}",
        cause.as_ref().map(|cause| format!(": {cause}")).unwrap_or_default()
    )]
    Ended { master: String, cause: Option<String> },
    #[error("{master} sent no heartbeat for {} s", after.as_secs())]
    Heartbeats { master: String, after: Duration },
    #[error("cannot encode the call as JSON: {cause}")]
    Encode { cause: String },
    #[error("the subscription has no framework id yet; wait for SUBSCRIBED")]
    NotSubscribed,
}

impl ClientError {
    /// Whether the leading master has rejected the request, so trying other masters is useless.
    pub fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused { status, .. } if (400..500).contains(status))
    }

    /// Whether the connection failed or the request timed out.
    pub fn is_unreachable(&self) -> bool {
        matches!(self, Self::Unreachable { .. } | Self::Timeout { .. })
    }

    /// The status of the master's response, if there was one.
    pub fn status(&self) -> Option<u16> {
        match self {
            Self::Refused { status, .. } => Some(*status),
            _ => None,
        }
    }
}
