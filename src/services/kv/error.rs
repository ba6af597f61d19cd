use crate::limits::{MAX_KEY_BYTES, MAX_KEYS, MAX_OPEN_REQUESTS, MAX_TOTAL_BYTES, MAX_VALUE_BYTES};
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use mesoform_coordination::CoordinationError;
use thiserror::Error;

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KvError {
    #[error("the key is missing; send the request to /v1/kv/KEY")]
    MissingKey,
    #[error("the key has {0} bytes; the limit is {MAX_KEY_BYTES}")]
    KeyTooLong(usize),
    #[error("the value has {0} bytes; the limit is {MAX_VALUE_BYTES}")]
    ValueTooLarge(usize),
    #[error("the parameter `{name}` {cause}")]
    Parameter { name: String, cause: &'static str },
    #[error("this certificate or read-only token does not open the key-value store; {NEW_TOKEN}")]
    NoAccess,
    #[error("the token opens only the keys that begin with {0:?}")]
    OutsidePrefix(String),
    #[error("the token was revoked or has expired")]
    Revoked,
    #[error(
        "the key-value store is full: it holds {MAX_KEYS} keys and {} MiB; delete keys first",
        MAX_TOTAL_BYTES >> 20
    )]
    Full,
    #[error("too many {what}; try again in {seconds} s")]
    AboveRate { what: &'static str, seconds: u64 },
    #[error(
        "too many requests are open, of at most {MAX_OPEN_REQUESTS} for a token; watch a prefix \
         with `recurse` in place of many keys"
    )]
    TooManyOpen,
    #[error("nothing was changed: {0}")]
    Unavailable(String),
    #[error("the change may or may not have been made; read the key to find out: {0}")]
    UnknownOutcome(String),
}

const NEW_TOKEN: &str = "`mesoform token create NAME --access kv` creates a token for it";

impl From<CoordinationError> for KvError {
    fn from(error: CoordinationError) -> Self {
        Self::Unavailable(error.to_string())
    }
}

/// Like Consul's errors, these are plain text.
impl IntoResponse for KvError {
    fn into_response(self) -> Response {
        let status = match self {
            Self::MissingKey | Self::KeyTooLong(_) | Self::Parameter { .. } => {
                StatusCode::BAD_REQUEST
            }
            Self::NoAccess | Self::OutsidePrefix(_) | Self::Revoked => StatusCode::FORBIDDEN,
            Self::ValueTooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
            Self::AboveRate { .. } | Self::TooManyOpen => StatusCode::TOO_MANY_REQUESTS,
            Self::Full => StatusCode::INSUFFICIENT_STORAGE,
            Self::Unavailable(_) | Self::UnknownOutcome(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        let mut response = (status, self.to_string()).into_response();
        if let Self::AboveRate { seconds, .. } = self {
            response.headers_mut().insert(header::RETRY_AFTER, seconds.into());
        }
        response
    }
}
