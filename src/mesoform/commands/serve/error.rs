use axum::http::StatusCode;
use mesoform_identity::{IdentityError, JoinRefusal};
use std::net::IpAddr;
use std::path::PathBuf;
use thiserror::Error;

/// Why a host cannot join.
#[derive(Debug, Error)]
pub enum EnrolmentError {
    #[error(transparent)]
    Refusal(#[from] JoinRefusal),
    #[error("this host is not allowed to get the secret file {0:?}")]
    Secret(String),
    #[error("the inventory already has a host {0:?}; use another name")]
    HostExists(String),
    #[error(
        "the host name {0:?} is not valid; use letters, digits and -, but not the name of a group"
    )]
    InvalidName(String),
    #[error(
        "this host cannot join as a master, since the cluster already has masters; add it with `mesoform up`"
    )]
    MastersExist,
    #[error("the host reports the address {reported}, but its request comes from {from}")]
    AddressMismatch { reported: IpAddr, from: IpAddr },
    #[error(
        "the address of {host} is {known} in the inventory, but its request comes from {from}; \
         correct the inventory or the address of the host"
    )]
    AddressChanged { host: String, known: String, from: IpAddr },
    #[error(
        "the host {0:?} was removed from the inventory; add it again, or switch this machine \
        off"
    )]
    HostRemoved(String),
    #[error("the inventory has errors: {0}")]
    Inventory(String),
    #[error("the request cannot be processed: {0}")]
    Internal(IdentityError),
    #[error("the request cannot be processed: {}: {cause}", path.display())]
    TokensFile { path: PathBuf, cause: String },
}

impl EnrolmentError {
    pub fn status(&self) -> StatusCode {
        match self {
            Self::Refusal(JoinRefusal::Request(_) | JoinRefusal::NoRequests) => {
                StatusCode::BAD_REQUEST
            }
            Self::Refusal(JoinRefusal::TooManyTokens)
            | Self::Inventory(_)
            | Self::Internal(_)
            | Self::TokensFile { .. } => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::FORBIDDEN,
        }
    }
}
